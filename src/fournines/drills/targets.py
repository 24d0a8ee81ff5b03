"""Resolves a drill's target to hosts. Pure: views in, names out.

A target is one of

    vip, writer, mon-leader   the VIP holder, the database writer, the leading Ceph monitor
    router                    the host with the most active routers
    guests                    the first host in the cloud file that runs guests
    c1; s1,s3; all            that host; these hosts; every host
    storage                   the first host in the cloud file with that role, even if the role elects a leader
    rabbitmq, nova-conductor  the first host of that service or daemon
    r1, a                     the first host in that rack; the first that has only that power feed
    cell2, mariadb.cell2      the first controller of that cell; the same, for a fault of that daemon

The last four take a count: `storage:2`, `rabbitmq:minority`, `control:majority`, `r1:all`. `galera:primary` is a
service's active member, and `keystone:c2` its member on that host. A pair of faults joins its targets: `vip+s1`.
"""

from __future__ import annotations

import difflib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import get_args

from fournines.drills.faults import AND, Means
from fournines.errors import DrillError
from fournines.hosts import Fleet
from fournines.model import cells
from fournines.model.cloud import Cloud, Role
from fournines.ops.facts import (
    AGENT,
    GALERA,
    L3,
    MON,
    PACEMAKER,
    Views,
    guests,
    mon_leaders,
    router_hosts,
    routers,
    vip_holders,
    writers,
)
from fournines.services import daemons
from fournines.services.external import is_external
from fournines.services.openstack.neutron.backend import counterpart
from fournines.services.protocols import Supervised
from fournines.state import Vault

NO_TARGET = "none"
"""The target of a drill that affects no host."""


@dataclass(frozen=True, slots=True)
class Leader:
    """A target keyword that selects the one host with a special function."""

    what: str
    service: str
    """The host is a member of this service."""
    find: Callable[[Views, Cloud], list[str]]


LEADERS: Mapping[str, Leader] = MappingProxyType(
    {
        "vip": Leader("the VIP", PACEMAKER, lambda views, cloud: _holding(views, cloud)),
        "writer": Leader("the database writer", GALERA, writers),
        "mon-leader": Leader("the leading Ceph monitor", MON, mon_leaders),
        "router": Leader("the host with active routers", L3, lambda views, cloud: _routing(views, cloud)),
        "guests": Leader("a host with guests", AGENT, lambda views, cloud: _hosting(views, cloud)[:1]),
    }
)


def means(cloud: Cloud, fleet: Fleet, vault: Vault, views: Views) -> Means:
    """The resources for a fault, with targets resolved against these views."""
    return Means(cloud, fleet, vault, lambda target: resolve(target, views, cloud))


def resolve(target: str, views: Views, cloud: Cloud) -> tuple[str, ...]:
    """The hosts that a target currently selects.

    Raises DrillError when it selects none, or when the hosts disagree on a leader.
    """
    if AND in target:
        found = {name for each in target.split(AND) for name in resolve(each, views, cloud)}
        return tuple(host.name for host in cloud.hosts if host.name in found)
    if target in LEADERS:
        return (_leader(target, views, cloud),)
    names = [host.name for host in cloud.hosts]
    wanted = target.split(",")
    # Racks and feeds are case-sensitive: S1 may be a rack beside the host s1.
    if target != target.lower() and target not in _places(cloud):
        wanted = target.lower().split(",")
    if set(wanted) <= {*names}:
        return tuple(name for name in names if name in wanted)
    if target == "all":
        return tuple(names)
    subject, _, count = target.partition(":")
    members = _members(cloud)
    if count == "primary" and subject in members:
        word = Supervised.of(daemons(*cloud.cells)[subject][0]).primary
        if word not in LEADERS:
            raise DrillError(
                f"invalid target {target}: {subject} has no primary",
                f"give a host or a count, as in {subject}:one",
                code="TARGET-NO-PRIMARY",
            )
        return (_leader(word, views, cloud),)
    if count.lower() in members.get(subject, ()):
        return (count.lower(),)
    places = _places(cloud)
    for pools in (places, members):
        if subject in pools:
            return pools[subject][: _number(target, len(pools[subject]))]
    leaders = [word for word, leader in LEADERS.items() if counterpart(cloud, leader.service) in cloud.services]
    available = [*leaders, *(name for name, pool in places.items() if pool), *names]
    near = difflib.get_close_matches(subject, [*available, *members], n=1)
    hint = f"did you mean {near[0]}?" if near else ""
    raise DrillError(
        f"no such target: {target}; choose from {', '.join(available)}, or any service or daemon",
        hint,
        code="TARGET-UNKNOWN",
    )


def role_selection(target: str, cloud: Cloud) -> tuple[tuple[str, ...], int]:
    """For a target such as `storage:2`: all hosts of its role, and the number that it selects.

    Raises DrillError when that number is zero or too large.
    """
    names = _places(cloud).get(target.partition(":")[0], ())
    return names, _number(target, len(names))


def _holding(views: Views, cloud: Cloud) -> list[str]:
    """Of the holders of an anycast VIP, one that is not the database writer if there is any."""
    holders = vip_holders(views, cloud)[0]
    return sorted(holders, key=writers(views, cloud).__contains__)[:1] if cloud.anycast else holders


def _routing(views: Views, cloud: Cloud) -> list[str]:
    """The host with the most active routers; in a split-brain, all hosts of that router."""
    active = [*routers(views, cloud)[0].values()]
    busiest = sorted(router_hosts(views, cloud), key=lambda host: -active.count([host]))
    return next((hosts for hosts in active if len(hosts) > 1), busiest[:1])


def _hosting(views: Views, cloud: Cloud) -> list[str]:
    return [name for name, found in guests(views, cloud)[0].items() if found]


def _leader(word: str, views: Views, cloud: Cloud) -> str:
    leader = LEADERS[word]
    if is_external(cloud, leader.service):
        message = f"cannot target {leader.what}: {leader.service} is external"
        raise DrillError(message, "choose another target", code="TARGET-UNRESOLVED")
    found = leader.find(views, cloud)
    if len(found) != 1:
        problem = f"{' and '.join(found)} are all reported" if found else "no host is reported"
        raise DrillError(f"cannot identify {leader.what}: {problem}", "see nines status", code="TARGET-UNRESOLVED")
    return found[0]


def _places(cloud: Cloud) -> Mapping[str, tuple[str, ...]]:
    """Role, rack or feed -> its hosts; cell -> its controllers."""
    found = {role: tuple(host.name for host in cloud.having(role)) for role in get_args(Role)}
    for host in cloud.hosts:
        for place in (host.rack, *(host.feeds if len(host.feeds) == 1 else ())):
            if place and place not in get_args(Role):
                found[place] = (*found.get(place, ()), host.name)
    return {cell: tuple(host.name for host in cells.controllers(cloud, cell)) for cell in cloud.cells} | found


def _members(cloud: Cloud) -> Mapping[str, tuple[str, ...]]:
    """Service or daemon -> its hosts."""
    return {
        name: tuple(host.name for host in cloud.services[service.name].hosts)
        for name, (service, _) in daemons(*cloud.cells).items()
        if service.name in cloud.services
    }


def _number(target: str, available: int) -> int:
    """How many of the available hosts the target selects."""
    count = target.partition(":")[2]
    words = {"": 1, "one": 1, "minority": (available - 1) // 2, "majority": available // 2 + 1, "all": available}
    number = words.get(count, int(count) if count.isdecimal() else 0)
    if not 0 < number <= available:
        raise DrillError(
            f"invalid target {target}: selects none or too many of {available} hosts",
            "give a valid count, as in storage:2, storage:minority, storage:majority or storage:all",
            code="TARGET-COUNT-INVALID",
        )
    return number
