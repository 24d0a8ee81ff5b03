"""From a cloud and the service catalogue to stages: what must be so on every host, and in which order."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import replace

from fournines.deploy import base, firewall
from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Host, Placement
from fournines.model.resources import File, Leftovers, Package, Resource, Unit
from fournines.model.steps import HostPart, Stage
from fournines.services import Service, catalogue
from fournines.services.tls import authority_file
from fournines.state import Vault

LAST = "leftovers"


def stages(cloud: Cloud, vault: Vault) -> tuple[Stage, ...]:
    """Every stage of a deployment: `base`, the services in the cloud's order, and `leftovers`: the end of what is not
    declared any more, for which others do by then.

    Raises NinesError when two services want different things of one path, unit, user or kernel setting on one host or
    listen on one port of it, or when the cloud has a service that the catalogue lacks.
    """
    own = tuple(_stage(cloud, vault, placement) for placement in _own(cloud))
    firewall.refuse_clashes(cloud)
    services = (base.stage(cloud, vault), *own)
    ends = tuple(HostPart(host=host.name, resources=(Leftovers(),), health=None) for host in cloud.hosts)
    steps = tuple(step for name in cloud.services for step in catalogue()[name].last_steps(cloud, vault))
    after = tuple(stage.name for stage in services)
    deployed = (*services, Stage(name=LAST, after=after, parts=ends, steps=steps))
    _refuse_conflicts(deployed)
    return deployed


def renewal(cloud: Cloud, vault: Vault, hosts: Collection[str]) -> tuple[Stage, ...]:
    """Of `stages` only the certificates of these hosts, and that daemons read them again: nothing is started, stopped
    or restarted, so that it can be done while other hosts are off."""
    found: list[Stage] = []
    for stage in stages(cloud, vault):
        parts: list[HostPart] = []
        for part in stage.parts:
            # The authority is looked at too: hosts that have another one's are refused.
            shown = {authority_file(cloud)}
            if stage.name in catalogue():
                shown = {each.path for each in catalogue()[stage.name].certificates(cloud, cloud.host(part.host))}
            own = tuple(renewed for each in part.resources if (renewed := _renewed(each, shown)))
            if own and part.host in hosts:
                parts.append(replace(part, resources=own))
        if parts:
            found.append(replace(stage, after=(), parts=tuple(parts), steps=(), obstacles=()))
    return tuple(found)


def _renewed(resource: Resource, shown: AbstractSet[str]) -> Resource | None:
    """What of it is left in a renewal of the certificates at these paths."""
    if isinstance(resource, File) and resource.path in shown:
        return resource
    if isinstance(resource, Unit) and not shown.isdisjoint(resource.reload_reads):
        return replace(resource, enabled=None, running=None)
    return None


def packages(cloud: Cloud) -> tuple[str, ...]:
    """Every Debian package that some host of the cloud needs, sorted."""
    wanted = {name for placement in _own(cloud) for name in _service(placement).packages}
    wanted |= {name for placement in _own(cloud) for name in _service(placement).extra_packages(cloud)}
    return tuple(sorted(wanted | set(base.PACKAGES)))


def masked(cloud: Cloud) -> tuple[str, ...]:
    """Every unit that must never start by itself on some host of the cloud, sorted."""
    return tuple(sorted({name for placement in _own(cloud) for name in _service(placement).masked}))


def _own(cloud: Cloud) -> Iterable[Placement]:
    """The placements that are ours to deploy. Raises NinesError when one cannot be."""
    for placement in cloud.services.values():
        if not placement.built:
            what, key = f"the strategy {placement.strategy.name}", "strategy"
            if placement.tie_breaker:
                what = key = "tie_breaker"
            raise NinesError(
                f"{placement.name}: {what} can be checked and predicted, not built",
                f"leave services.{placement.name}.{key} out of the cloud file",
            )
    return cloud.services.values()


def _service(placement: Placement) -> Service:
    try:
        return catalogue()[placement.name]
    except KeyError:
        raise NinesError(f"there is no service {placement.name}", f"there are: {', '.join(catalogue())}") from None


def _stage(cloud: Cloud, vault: Vault, placement: Placement) -> Stage:
    service = _service(placement)
    own = {other.name for other in _own(cloud)}
    needed = [need.target for need in placement.needs if need.orders and need.target in own]
    return Stage(
        name=service.name,
        after=(base.NAME, *dict.fromkeys(needed)),
        parts=tuple(_part(cloud, vault, service, host) for host in service.rolling_order(placement)),
        steps=tuple(service.steps(cloud, vault)),
        obstacles=tuple(service.obstacles(cloud, vault)),
        bound=cloud.timers.member_start,
    )


def _part(cloud: Cloud, vault: Vault, service: Service, host: Host) -> HostPart:
    resources: list[Resource] = [Package(name=name) for name in (*service.packages, *service.extra_packages(cloud))]
    resources += [Unit(name=name, masked=True, enabled=None, running=None) for name in service.masked]
    resources += service.resources(cloud, host, vault)
    return HostPart(
        host=host.name,
        resources=tuple(resources),
        health=service.health(cloud, host),
        spared=service.spared(cloud, host),
        # A switch is missed by its guests.
        alone=host.for_guests
        and cloud.services[service.name].strategy.reach == "local"
        and service.fault_class(service.log_units[0]) != "S",
    )


def _refuse_conflicts(deployed: Iterable[Stage]) -> None:
    seen: dict[tuple[str, str, str], tuple[str, Mapping[str, object]]] = {}
    for stage in deployed:
        for part in stage.parts:
            for resource in part.resources:
                kind, subject = identity(resource)
                data = resource.as_data()
                owner, other = seen.setdefault((part.host, kind, subject), (stage.name, data))
                if other == data:
                    continue
                who = stage.name if owner == stage.name else f"{owner} and {stage.name}"
                fields = sorted(key for key in {*data, *other} if data.get(key) != other.get(key))
                raise NinesError(
                    f"{part.host}: {who} declare the {kind} {subject} twice, with different {', '.join(fields)}",
                    "a path or unit belongs to one service: change one of the two in src/fournines/services",
                )


def identity(resource: Resource) -> tuple[str, str]:
    """What a resource is about: (kind of subject, subject). All that live in the file tree share the kind `path`."""
    data = resource.as_data()
    if resource.kind == "leftovers":
        return resource.kind, ""
    if resource.kind in ("package", "user", "unit", "identity"):
        return resource.kind, data["name"]
    return ("sysctl", data["key"]) if resource.kind == "sysctl" else ("path", data["path"])
