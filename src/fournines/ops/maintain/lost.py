"""Forces quorum without controllers that are dead and will not return soon.

After all controllers lose power at once, the database and the brokers wait for every member, since any of them may have
the latest writes. Only an operator can decide to continue without a dead one.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.hosts import Power
from fournines.model import cells
from fournines.model.cloud import Cloud, Placement
from fournines.model.steps import Command
from fournines.ops.facts import health_problems, summarize_problems
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.parallel import parallel
from fournines.services import service_as
from fournines.services.protocols import QuorumBased, Replicated

_PING = Command(awaits="a response", argv=("true",), timeout=30)
"""Not a full inspection: that can time out on a booting host, and all hosts boot after a power outage."""


def force_quorum(site: Site, lost: Sequence[str]) -> tuple[str, ...]:
    """Force quorum without these hosts and wait for recovery. Returns the remaining members. Idempotent.

    Raises NinesError when refused, with nothing changed, or when the recovery times out.
    """
    began = time.monotonic()
    site.observer(Event("start", "look", "checking which members are reachable"))
    services = site.cloud.services
    # The quorums of other cells are not concerned, and may be down themselves.
    concerned = {host.cell for host in site.cloud.hosts if host.name in lost} or {None}
    quorums = [name for name in _forcible(site.cloud) if cells.cell_of(name) in concerned]
    commands = {
        name: command for name in quorums if (command := service_as(site.cloud, name, QuorumBased).force_quorum(lost))
    }
    left = _survivors(site, [services[name] for name in commands], lost)
    site.observer(Event("done", "look", f"remaining: {', '.join(left)}", seconds=time.monotonic() - began))
    for name, command in commands.items():
        for host in (each.name for each in services[name].hosts if each.name in left):
            site.observer(Event("start", name, f"forcing quorum without {', '.join(lost)}", host=host))
            begun = time.monotonic()
            site.run(host, command)
            site.observer(Event("done", name, "quorum forced", host=host, seconds=time.monotonic() - begun))

    awaited = {"", *commands, *(name for name, each in services.items() if each.strategy.disk)}

    def pending() -> str:
        found = health_problems(site.look(left), site.cloud)
        return summarize_problems([each for each in found if each.host in left and each.service in awaited])

    site.wait("recover", ANSWER_S, pending, "see nines status and nines logs HOST; then run it again")
    return left


def voters(cloud: Cloud) -> tuple[str, ...]:
    """The hosts that are members of a quorum which can be forced."""
    services = [cloud.services[name] for name in _forcible(cloud)]
    return tuple(dict.fromkeys(host.name for placement in services for host in placement.hosts))


def _forcible(cloud: Cloud) -> list[str]:
    quorums = (name for name, each in cloud.services.items() if each.strategy.alive == "majority")
    return [name for name in quorums if service_as(cloud, name, QuorumBased).force_quorum(())]


def _survivors(site: Site, members: Collection[Placement], lost: Sequence[str]) -> tuple[str, ...]:
    """The remaining members. Raises NinesError if forcing quorum is unsafe or impossible."""
    hosts = tuple(dict.fromkeys(host.name for placement in members for host in placement.hosts))
    if non_members := [host for host in lost if host not in hosts]:
        predicate = "is not a quorum member" if len(non_members) == 1 else "are not quorum members"
        raise NinesError(
            f"{', '.join(non_members)} {predicate}",
            f"quorum members: {', '.join(hosts)}",
            code="LOST-NOT-A-MEMBER",
        )
    left = tuple(host for host in hosts if host not in lost)
    errors = _ping_errors(site, hosts)
    _refuse_if_on(site, {host: errors[host] for host in lost})
    if unreachable := [host for host in left if errors[host]]:
        raise NinesError(
            f"also unreachable: {', '.join(unreachable)} ({errors[unreachable[0]]})",
            "power it on, or declare it lost too: otherwise split-brain is possible",
            code="LOST-PEER-UNREACHABLE",
        )
    for placement in members:
        own = [host.name for host in placement.hosts]
        if len({*own} & {*lost}) > service_as(site.cloud, placement.name, Replicated).spread(site.cloud).spare:
            raise NinesError(
                f"without {', '.join(lost)}, {placement.name} has no majority of {', '.join(own)}",
                "repair one of them, or remove the dead hosts from the cloud file",
                code="LOST-NO-MAJORITY",
            )
    return left


def refuse_if_on(site: Site, lost: Sequence[str]) -> None:
    """Raises NinesError if one of these hosts runs a command, or its BMC reports On."""
    _refuse_if_on(site, _ping_errors(site, lost))


def _refuse_if_on(site: Site, errors: Mapping[str, str]) -> None:
    if alive := [host for host, why in errors.items() if not why]:
        raise NinesError(
            f"{alive[0]} is on and reachable: refusing to declare it lost",
            f"see nines status; if it cannot be repaired: nines ssh {alive[0]} -- poweroff",
            code="LOST-HOST-REACHABLE",
        )
    if powered := [*_powered_on(site, [*errors])]:
        # The host may be running, and partitioned from this machine only.
        raise NinesError(
            f"{powered[0]} is on, although unreachable: refusing to declare it lost",
            f"cut its power at the BMC (nines power off {powered[0]} --force) or the PDU, then run it again",
            code="LOST-HOST-POWERED-ON",
        )


def _ping_errors(site: Site, hosts: Sequence[str]) -> dict[str, str]:
    return dict(zip(hosts, parallel(partial(_ping_error, site), hosts), strict=True))


def _ping_error(site: Site, host: str) -> str:
    """Why the host is unreachable; empty if it is reachable."""
    try:
        site.run(host, _PING)
    except HostError as error:
        return error.message
    return ""


def _powered_on(site: Site, lost: Sequence[str]) -> Iterator[str]:
    """The hosts whose BMC reports On. A BMC may have died with its host."""
    for name in lost:
        host = site.fleet[name]
        try:
            if isinstance(host, Power) and host.power() == "on":
                yield name
        except HostError as error:
            site.note("look", f"power state unknown: {error.message}", name)
