"""A test oracle: whether a service is up while given parts are down, from hosts, placements and needs, with no tree.

A host needs its rack, one feed and one switch; a member needs its host, its own parts and its dependencies; a service
needs enough members. Only the names of parts are shared with the code under test.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import chain

from fournines.design.predict.visible import Visible
from fournines.model.cloud import Cloud, Host, Needs, Placement


class Judge:
    """Evaluates one set of failed parts, with memoization."""

    def __init__(self, cloud: Cloud, down: Collection[str], *, changes: bool) -> None:
        self.cloud = cloud
        self.down = frozenset(down)
        self.changes = changes
        self._hosts: dict[str, bool] = {}
        self._members: dict[tuple[str, str], bool] = {}
        self._served: dict[Needs, bool] = {}

    def up(self, visible: Visible) -> bool:
        return all(map(self.served, visible.needs))

    def served(self, need: Needs) -> bool:
        if need not in self._served:
            self._served[need] = self._enough(need)
        return self._served[need]

    def _enough(self, need: Needs) -> bool:
        placement = self.cloud.services.get(need.target)
        if need.soft or (need.changes and not self.changes) or placement is None or not placement.hosts:
            return True
        if need.alive == "one":
            # One specific host, or any host if the service fails over.
            candidates = placement.hosts if placement.failover else placement.hosts[:1]
            return any(self.host(host) for host in candidates)
        live = {host.name for host in placement.hosts if self.member(placement, host)}
        if need.alive == "any":
            return bool(live)
        if need.alive == "all":
            return len(live) == len(placement.hosts)
        if need.alive == "majority":
            tie_breaker = placement.tie_breaker
            return len(live) + (tie_breaker is not None and self.host(tie_breaker)) >= quorum_size(placement)
        domains = {domain(self.cloud, host) for host in placement.hosts if host.name not in live}
        return len(domains) <= copies_to_spare(self.cloud)

    def member(self, placement: Placement, host: Host) -> bool:
        key = placement.name, host.name
        if key not in self._members:
            self._members[key] = self._member(placement, host)
        return self._members[key]

    def _member(self, placement: Placement, host: Host) -> bool:
        name = placement.name
        own = {f"{name} on {host.name}", f"all of {name} at once", f"shared disk of {name}"}
        if name == "ceph-osd":
            own |= {f"disk {disk.name} of {host.name}" for disk in host.disks}
        return self.host(host) and self.down.isdisjoint(own) and all(self._met(need, host) for need in placement.needs)

    def _met(self, need: Needs, host: Host) -> bool:
        if need.alive != "local":
            return self.served(need)
        target = self.cloud.services.get(need.target)
        return need.soft or target is None or host not in target.hosts or self.member(target, host)

    def host(self, host: Host) -> bool:
        if host.name not in self._hosts:
            self._hosts[host.name] = self._host(host)
        return self._hosts[host.name]

    def _host(self, host: Host) -> bool:
        groups = (f"all {each} at once" for each in role_groups(host))
        if not self.down.isdisjoint((f"host {host.name}", f"rack {host.rack}", *groups)):
            return False
        return self._one_left("feed", host.feeds) and self._one_left("switch", host.switches)

    def _one_left(self, kind: str, names: Collection[str]) -> bool:
        if not names:
            return True
        return at_once(kind) not in self.down and any(f"{kind} {name}" not in self.down for name in names)


def quorum_size(placement: Placement) -> int:
    members = len(placement.hosts)
    if placement.tie_breaker:
        return (members + 1) // 2 + 1
    if placement.strategy.alive == "any":
        return 1  # Active-backup: any one member suffices.
    if placement.name in ("corosync", "pacemaker") and members == 2:
        return 1  # two_node
    return members // 2 + 1


def copies_to_spare(cloud: Cloud) -> int:
    ceph = cloud.services["ceph"].options
    return int(str(ceph["size"])) - int(str(ceph["min_size"]))


def domain(cloud: Cloud, host: Host) -> str | None:
    return host.rack if cloud.services["ceph"].options["failure_domain"] == "rack" else host.name


def role_groups(host: Host) -> list[str]:
    """All hosts, and those of each of this host's roles."""
    return ["hosts", *(f"{role} hosts" for role in sorted(host.roles))]


def feeds_or_switches(host: Host, kind: str) -> tuple[str, ...]:
    return host.feeds if kind == "feed" else host.switches


def at_once(kind: str) -> str:
    return f"all {kind}{'es' if kind == 'switch' else 's'} at once"


def parts(cloud: Cloud) -> list[str]:
    """Every part that can fail, including the common causes."""
    return list(dict.fromkeys(chain(_components(cloud), common_causes(cloud))))


def _components(cloud: Cloud) -> Iterator[str]:
    for host in cloud.hosts:
        yield f"host {host.name}"
        yield from ([f"rack {host.rack}"] if host.rack else [])
        yield from (f"feed {name}" for name in host.feeds)
        yield from (f"switch {name}" for name in host.switches)
    for placement in cloud.services.values():
        yield from (f"{placement.name} on {host.name}" for host in placement.hosts)
        if placement.name == "ceph-osd":
            yield from (f"disk {disk.name} of {host.name}" for host in placement.hosts for disk in host.disks)
        if placement.strategy.disk and placement.options.get("disk") == "shared":
            yield f"shared disk of {placement.name}"


def common_causes(cloud: Cloud) -> Iterator[str]:
    """The common-cause events."""
    groups = [each for host in cloud.hosts for each in role_groups(host)]
    yield from (f"all {each} at once" for each in dict.fromkeys(groups))
    for kind in ("feed", "switch"):
        if len({name for host in cloud.hosts for name in feeds_or_switches(host, kind)}) > 1:
            yield at_once(kind)
    yield from (f"all of {each.name} at once" for each in cloud.services.values() if len(each.hosts) > 1)
