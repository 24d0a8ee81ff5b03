"""Services whose daemons Pacemaker runs through our agents: their resources, units, health and admission to hosts.

A service only describes its daemons (`serving`). Its strategy decides whether Pacemaker runs them, as clones
or on one host. Its units change after it has declared them, as for overrides.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fournines.model.cloud import Cloud, Host
from fournines.model.managed import Managed
from fournines.model.ports import Serving
from fournines.model.resources import Directory, Resource, Unit
from fournines.model.steps import Check, Command, Http, Step
from fournines.services import Service, service_as
from fournines.services.pacemaker import agents
from fournines.services.protocols import PacemakerManaged

_ADMITTED = 'crm_attribute --quiet --node "$1" --name "$2" --query'


def daemons(cloud: Cloud, service: Service) -> tuple[str, ...]:
    """The service's units that Pacemaker runs, without `.service`."""
    moved = (unit.removesuffix(".service") for unit in moved_units(cloud, service.name))
    return (*(each.name for each in _supervised(cloud, service)), *moved)


def moved_units(cloud: Cloud, name: str) -> tuple[str, ...]:
    """The active/backup units of a service that Pacemaker does not run as a whole."""
    service = service_as(cloud, name, PacemakerManaged)
    return service.moved if cloud.services[name].strategy.moves and not service.supervised(cloud) else ()


def _supervised(cloud: Cloud, service: Service) -> Iterable[Serving]:
    own = PacemakerManaged.of(service)
    return own.serving(cloud) if own.supervised(cloud) else ()


def moves(cloud: Cloud, service: str) -> bool:
    """Whether all the service's daemons run on one host at a time."""
    return service_as(cloud, service, PacemakerManaged).supervised(cloud) and cloud.services[service].strategy.moves


def host_name(cloud: Cloud, service: str, host: Host) -> str:
    """The name under which the service's daemons register. Those that move keep one name."""
    return cloud.name if moves(cloud, service) else host.name


def resources(cloud: Cloud, service: Service) -> tuple[Managed, ...]:
    """The service's Pacemaker resources."""
    if own := tuple(PacemakerManaged.of(service).managed(cloud)):
        return own
    members = [agents.primitive(each.name) for each in _supervised(cloud, service)]
    needs = (need.target for need in cloud.services[service.name].needs if need.target in cloud.services)
    after = tuple(name for name in needs if members and cloud.services[name].strategy.disk)
    if not cloud.services[service.name].strategy.moves:
        # A clone's failure would otherwise stop it on its host for a minute, although no other host can take over.
        members = [replace(each, meta={"migration-threshold": "INFINITY"}) for each in members]
        return tuple(Managed(name=f"{each.name}-clone", members=(each,), kind="clone", after=after) for each in members)
    # Not a group, whose members would start one by one and restart together.
    return tuple(
        Managed(name=each.name, members=(each,), kind="primitive", beside=members[0].name if at else "", after=after)
        for at, each in enumerate(members)
    )


def applied(cloud: Cloud, service: Service, host: Host, declared: Iterable[Resource]) -> list[Resource]:
    """A member's resources, with its daemons handed to Pacemaker. Where one runs, a change restarts it in place."""
    units = {f"{name}.service" for name in daemons(cloud, service)}
    changed = [
        replace(each, enabled=False, running=None, managed=True)
        if isinstance(each, Unit) and each.name in units
        else each
        for each in declared
    ]
    own = [agents.file(each, host.management) for each in _supervised(cloud, service)]
    return [*changed, Directory(path=agents.FOLDER), *own] if own else changed


def health(cloud: Cloud, service: Service, host: Host) -> Check | None:
    """The member's health check. Under Pacemaker a standby member is healthy while the active one is."""
    own = service.health(cloud, host)
    if not PacemakerManaged.of(service).supervised(cloud):
        return own
    placement = cloud.services[service.name]
    wanted: dict[str, object] = {
        "host": host.name,
        "units": daemons(cloud, service),
        "everywhere": not placement.strategy.moves,
    }
    if isinstance(own, Http):
        wanted |= {"url": own.url, "status": own.status}
    elif isinstance(own, Command):
        # The database and the broker are reached at their own address, from any member.
        wanted |= {"argv": own.argv, "stdin": own.stdin, "remote": placement.strategy.disk}
    return Command.python(
        "managed_health.py",
        awaits=f"Pacemaker to run {service.name}, and {own.awaits if own else 'its daemons to start'}",
        timeout=15,
        batch=True,
        request=wanted,
    )


def attribute(service: str) -> str:
    """The node attribute that admits a service's resources to a host."""
    return f"deployed-{service}"


def admit(cloud: Cloud, service: Service) -> Iterable[Step]:
    """The steps that let Pacemaker start the service. They must be the last of its steps with `when="before"`."""
    for host in cloud.services[service.name].hosts if PacemakerManaged.of(service).supervised(cloud) else ():
        words = (host.name, attribute(service.name))
        yield Step(
            name=f"hand {service.name} to Pacemaker",
            host=host.name,
            when="before",
            done=Command.shell(_ADMITTED, "sh", *words, awaits=f"Pacemaker to accept {service.name}"),
            run=Command(argv=("crm_attribute", "--node", host.name, "--name", words[1], "--update", "1"), timeout=60),
        )


def withdraw(host: str, services: Iterable[str]) -> Command:
    """A command that makes Pacemaker stop these services on a host, until the next `apply` admits them again."""
    script = 'for name; do crm_attribute --node "$0" --name "$name" --delete; done; crm_resource --wait --timeout 300s'
    return Command(argv=("sh", "-ec", script, host, *map(attribute, services)), timeout=330)
