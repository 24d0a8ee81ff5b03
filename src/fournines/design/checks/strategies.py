"""HA strategies: the cost and the risks of the one chosen for each service."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.design.checks._parts import affected
from fournines.model.cloud import Failover, Placement, Strategy
from fournines.model.protocols import FailsOver, Scheduled
from fournines.services import Service, service_as
from fournines.services.pacemaker.managed import moved_units

_BETTER = ("quorum", "active-active")
"""Strategies in which several members serve concurrently, in order of preference."""

DRBD = Code(
    "STRATEGY-DRBD",
    "error",
    "DRBD replication risks split-brain",
    "When the link between two hosts breaks, each can consider the other dead and promote its own copy. The copies "
    "then diverge (split-brain), and rejoining them discards one side's acknowledged writes; no setting avoids that "
    "loss. DRBD's manual requires a quorum of three, or fencing in both DRBD and Pacemaker (ocf_linbit_drbd(7)). With "
    "fencing, the peer is off before a copy is promoted, and only the failover time remains.",
    "Use the `quorum` strategy: three members with native replication, two of which form a majority. Otherwise add a "
    "`bmc` to each host.",
)
SHARED_DISK = Code(
    "STRATEGY-SHARED-DISK",
    "error",
    "the data is on one shared disk",
    "However many hosts stand by, they share one disk, disk controller, cable path and file system. If it fails, "
    "only a backup is left. If fencing fails and two hosts mount it at once, the file system is corrupted within "
    "seconds. About 1.6 % of disks fail per year (Backblaze 2024), arrays less often, and a restore takes hours, while "
    "99.99 % allows 53 minutes a year.",
    "Use the `quorum` strategy: three members, each with its own disk.",
)
BACKUP = Code(
    "STRATEGY-BACKUP",
    "warning",
    "active-backup where all members could serve",
    "With active-backup, every failure of the active member is an outage: the failure must be detected and the host "
    "fenced, then the service starts elsewhere, recovers, and its clients reconnect. Failovers can also fail; the "
    "prediction assumes that 1 % do. A failed member of an active-active or quorum service is simply taken out.",
    "Remove `strategy`: the default keeps several members active. If a Cinder backend's driver does not support "
    "active-active, keep active-backup and accept this finding.",
)
EXTERNAL = Code(
    "STRATEGY-EXTERNAL",
    "note",
    "a service is operated externally",
    "nines does not fence or measure an external service, and predicts as if it never failed. In reality, no "
    "dependent service is more available than it is: an SLO of 99.9 % allows nearly nine hours of downtime a year, "
    "ten times as much as 99.99 %.",
    "Ask its operator for its availability, failover time and recent outages, and run failure drills together.",
)


class Strategies(Check):
    name = "strategies"
    codes = (DRBD, SHARED_DISK, BACKUP, EXTERNAL)

    def check(self, design: Design) -> Iterable[Finding]:
        for name, placement in design.cloud.services.items():
            if design.cloud.identity and service_as(design.cloud, name, Scheduled).shared:
                continue
            if placement.strategy.supervisor == "elsewhere":
                yield EXTERNAL.found(
                    name,
                    f"{name} is operated externally: predictions ignore its downtime.{_client_impact(design, name)}",
                    ("services", name, "strategy"),
                    fix=f"ask the operator of {name} for its availability and failover time",
                )
                continue
            if placement.strategy.disk:
                yield _disk(design, placement)
            if placement.strategy.name == "active-backup":
                yield from _backup(design, placement)


def _disk(design: Design, placement: Placement) -> Finding:
    name, hosts = placement.name, placement.hosts
    names = listed(host.name for host in hosts)
    if placement.options.get("disk") == "shared":
        return SHARED_DISK.found(
            name,
            f"{name} on {names} stores its data on one shared disk: if the disk fails no host can serve, and if two "
            f"hosts mount it at once its file system is corrupted.{_client_impact(design, name)}",
            ("services", name, "disk"),
            fix=_strategy_fix(design, name),
        )
    unfenced = [host.name for host in hosts if host.bmc is None]
    split = f"{names} replicate the disk of {name} with DRBD" + (" and have only two votes" if len(hosts) == 2 else "")
    if unfenced:
        return DRBD.found(
            name,
            f"{split}, and {listed(unfenced)} cannot be fenced: if the link between them breaks, both promote their "
            f"copy (split-brain), and one side's acknowledged writes are lost.{_client_impact(design, name)}",
            ("services", name, "disk"),
            fix=f"{_strategy_fix(design, name)}; otherwise add a `bmc` to {listed(unfenced)}",
        )
    return DRBD.found(
        name,
        f"{split}: only fencing prevents split-brain when the link between them breaks, and if fencing "
        "fails, one side's acknowledged writes are lost.",
        ("services", name, "disk"),
        fix=_strategy_fix(design, name),
        severity="warning",
    )


def _backup(design: Design, placement: Placement) -> Iterable[Finding]:
    """Reports only services that support a better strategy."""
    service = design.services[placement.name]
    offered = [each for each in (*service.strategies, *FailsOver.of(service).designs) if each.name in _BETTER]
    if not offered:
        return
    better = min(offered, key=lambda each: _BETTER.index(each.name))
    cost = _seconds(design, placement.failover)
    other = _seconds(design, _failover(service, better))
    name = placement.name
    loses = f"{other:.1f} s" if other else "zero"
    runs = listed(unit.removesuffix(".service") for unit in moved_units(design.cloud, name)) or name
    yield BACKUP.found(
        name,
        f"only one of {listed(host.name for host in placement.hosts)} runs {runs}: if that host fails, the configured "
        f"timers allow an outage of up to {cost:.1f} s; with {better.name} it would be {loses}.",
        ("services", name, "strategy"),
        fix=_strategy_fix(design, name),
    )


def _failover(service: Service, strategy: Strategy) -> Failover | None:
    """The failover that the resolver would choose for that strategy."""
    return strategy.failover or FailsOver.of(service).failover


def _seconds(design: Design, failover: Failover | None) -> float:
    return float(getattr(design.timers, failover.timer)()) if failover else 0.0


def _strategy_fix(design: Design, name: str) -> str:
    better = next((each for each in design.services[name].strategies if each.name in _BETTER), None)
    if better is None:
        return f"choose another strategy for {name}"
    default = " (the default)" if better == design.services[name].strategies[0] else ""
    three = better.alive == "majority" and len(design.hosts_of(name)) < 3
    return f"set services.{name}.strategy to {better.name}{default}{', on three hosts' if three else ''}"


def _client_impact(design: Design, name: str) -> str:
    labels = affected(design.cloud, (name,))
    return f" Without {name}, clients lose {listed(labels)}." if labels else ""
