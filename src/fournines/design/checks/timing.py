"""Timers: the failover times that they allow against budgets and client timeouts, and their mutual consistency.

The bounds are those that drills are judged by (`fournines.drills.bounds`), for a request with zero service time.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._figures import number
from fournines.design.checks._formatting import listed
from fournines.model.budgets import CLASSES, budget, in_force
from fournines.model.columns import Column, Letter
from fournines.model.evacuation import guests_per_host
from fournines.model.public_path import crosses_switch
from fournines.model.resolve import with_membership
from fournines.model.timers import Timers
from fournines.services.openstack.neutron.dhcp import one_agent_per_network

_ROUNDING = 1e-9
_FIX = "Timers default by provider.kind; override them under `timers` in the cloud file. "

BUDGET = Code(
    "TIME-BUDGET",
    "warning",
    "a failover may exceed its budget",
    "The configured timers bound the outage that clients see after each class of fault: detection plus takeover. "
    "Drills are judged against that bound, and the budget is the outage that `nines drill` allows for the class. "
    "99.99 % allows 52.6 minutes a year, about fifty one-minute failovers. Every overrun is reported: as a warning if "
    "a timer is longer than its default, otherwise as a note.",
    f"{_FIX}Shorten the named timer if your hardware allows it (for a measured value such as `fence`, measure it and "
    "enter the result), or plan for the bound and add the finding to `accept`.",
)
CLIENT = Code(
    "TIME-CLIENT",
    "warning",
    "a client times out before failover completes",
    "Some requests only need to wait for a failover: commits while Galera forms a new primary component, disk I/O "
    "while Ceph marks OSDs down, RPC calls while queues elect new leaders. A client timeout shorter than the failover "
    "turns that delay into an error.",
    f"{_FIX}Raise the client's timeout.",
)
ORDER = Code(
    "TIME-ORDER",
    "error",
    "timers contradict each other",
    "Some timers work only in a certain order: a member must be suspected before it is evicted, a grace period must "
    "exceed the heartbeat interval, and Corosync's consensus timeout must exceed its token timeout. Otherwise healthy "
    "members are evicted, or daemons refuse to start.",
    f"{_FIX}Change the two timers so that they satisfy the stated rule.",
)

_APIS: tuple[Column, ...] = ("token", "read", "write", "image", "s3", "ui")
_CREATED: tuple[Column, ...] = ("create", "attach")
_OFFERED: Mapping[Column, str] = {"image": "glance", "s3": "radosgw", "ui": "horizon"}
"""The service behind each optional column; the others need only Keystone."""


@dataclass(frozen=True, slots=True)
class _Bound:
    letter: Letter
    columns: tuple[Column, ...]
    seconds: Callable[[Timers], float]
    what: str
    """The event that ends the outage."""


class TimingCheck(Check):
    name = "timing"
    codes = (BUDGET, CLIENT, ORDER)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _budgets(design)
        yield from _clients(design)
        yield from _order(design)


# --- budgets ---


def _bounds(design: Design) -> Iterable[_Bound]:
    """The timer-derived bounds of the fault classes that apply to this cloud."""
    costs = _failovers(design)
    apis: tuple[Column, ...] = tuple(
        column for column in _APIS if _OFFERED.get(column, "keystone") in design.cloud.services
    )
    yield _Bound("A", apis, lambda timers: timers.connect, "the request is retried on another server")
    if writer := costs.get("galera"):
        event = (
            "the database runs on another host"
            if _active_backup(design, "galera")
            else "a new database writer takes over"
        )
        yield _Bound("C", (*apis, *_CREATED), _plus_connect(writer), event)
        if not _active_backup(design, "galera"):
            hung = "a hung database writer is replaced"
            yield _Bound("C", (*apis, *_CREATED), _plus_connect(Timers.database_hung), hung)
    if vip := costs.get("haproxy"):
        lost = [vip, *([writer] if writer else [])]
        moved = " with the database" if _active_backup(design, "galera") else ""
        yield _Bound("D", (*apis, *_CREATED), _plus_connect(*lost), f"the VIP has moved{moved}")
        mover = "BGP" if design.cloud.anycast else "Pacemaker"
        event = f"{mover} moves the VIP to a healthy HAProxy"
        yield _Bound("B", (*apis, *_CREATED), Timers.monitored_failover, event)
        if crosses_switch(design.cloud):
            yield _Bound("S", (*apis, *_CREATED), Timers.monitored_failover, event)
    if len(design.hosts_of("keystone")) > 1:
        frozen = _plus_connect(Timers.api_hung)
        yield _Bound("B", (*apis, *_CREATED), frozen, "HAProxy marks a hung API server down")
    if bus := costs.get("rabbitmq"):
        event = "the broker runs on another host" if _active_backup(design, "rabbitmq") else "queues elect new leaders"
        yield _Bound("E", _CREATED, bus, event)
    if blocks := costs.get("ceph-osd"):
        yield _Bound("F", (*_CREATED, "volume-io", "image"), blocks, "Ceph marks the host's OSDs down")
        objects: tuple[Column, ...] = ("s3",) if "radosgw" in design.cloud.services else ()
        yield _Bound("F", objects, _plus_connect(blocks), "Ceph marks the host's OSDs down")
        disk = _plus_connect(Timers.osd_failover)
        yield _Bound("O", (*_CREATED, "volume-io", "image", *objects), disk, "its peers report the OSD down")
    if design.hosts_of("nova-compute"):
        yield _Bound("S", ("fip", "dhcp"), lambda timers: timers.switch_back, "its guests' flows are restored")
    if "compute-agent" in costs:
        columns: tuple[Column, ...] = ("attach", "volume-io", "fip", "dhcp")
        guests = guests_per_host(design.cloud)
        event = f"the host is fenced and {'its guest is' if guests == 1 else f'its {guests} guests are'} evacuated"
        yield _Bound("H", columns, lambda timers: timers.guest_failover(guests), event)
        yield _Bound("H", ("create",), Timers.compute_marked_down, "Nova stops scheduling guests to the host")
    if router := costs.get("neutron-l3"):
        for letter in ("G", "S"):
            yield _Bound(letter, ("fip",), router, "VRRP fails over to another host")
    if gateway := costs.get("ovn-gateway"):
        for letter in ("G", "S"):
            yield _Bound(letter, ("fip",), gateway, "BFD fails over to another gateway")
    if leader := costs.get("ovn-db"):
        for letter in ("C", "D"):
            yield _Bound(letter, ("read", "write", "create"), leader, "Neutron reconnects to OVN's new leader")
    if one_agent_per_network(design.cloud):
        event = "its networks are rescheduled to another DHCP agent"
        yield _Bound("G", ("dhcp",), Timers.network_reassigned, event)


def _active_backup(design: Design, service: str) -> bool:
    """Whether Pacemaker runs a single instance of the service and moves it on failure."""
    return design.cloud.services[service].strategy.moves


def _failovers(design: Design) -> Mapping[str, Callable[[Timers], float]]:
    """Service -> its failover time after the loss of a member, under its configured strategy."""
    return {
        name: getattr(Timers, placement.failover.timer)
        for name, placement in design.cloud.services.items()
        if placement.failover and len(placement.hosts) > 1
    }


def _plus_connect(*costs: Callable[[Timers], float]) -> Callable[[Timers], float]:
    """The longest of these concurrent failovers, plus one connection attempt to a server not yet marked down."""
    return lambda timers: max(cost(timers) for cost in costs) + timers.connect


def _budgets(design: Design) -> Iterable[Finding]:
    own = in_force(design.cloud)
    over: dict[Letter, list[tuple[_Bound, float, list[Column]]]] = {}
    for bound in _bounds(design):
        seconds = bound.seconds(design.timers)
        late: list[Column] = [
            column
            for column in bound.columns
            if (allowed := budget({bound.letter}, (column,), own)) is not None and seconds > allowed + _ROUNDING
        ]
        if late:
            over.setdefault(bound.letter, []).append((bound, seconds, late))
    by_default: dict[str, str] = {}
    for letter, found in over.items():
        texts: list[str] = []
        for bound, seconds, late in found:
            budgets: dict[float, list[Column]] = {}
            for column in late:
                budgets.setdefault(budget({letter}, (column,), own) or 0, []).append(column)
            of = ", ".join(f"{number(most)} s ({', '.join(columns)})" for most, columns in budgets.items())
            texts.append(f"{number(seconds)} s until {bound.what}, against a budget of {of}")
        worst = max(found, key=lambda each: each[1])[0]
        shares = _contributions(worst.seconds, design.timers)
        if all(_is_default(design, bound) for bound, _, _ in found):
            longest = texts[[bound for bound, _, _ in found].index(worst)]
            by_default[f"{CLASSES[letter]}: {longest}"] = shares[0][0]
            continue
        most = listed(f"{name} (up to {number(share)} s)" for name, share in shares[:3])
        yield BUDGET.found(
            f"class {letter}",
            f"{CLASSES[letter]}: clients may wait {'; '.join(texts)}. Main contributors: {most}",
            _loc(design, shares[0][0]),
            fix=f"{_shorten_fix(shares[0][0])}; or plan for the bound and accept the finding",
            severity=None if _slower_than_default(design, (bound for bound, _, _ in found)) else "note",
        )
    if by_default:
        timers = listed(by_default.values(), most=len(by_default))
        yield BUDGET.found(
            "default timers",
            f"Clients may wait too long after {'; '.join(by_default)}. Main contributors: {timers}",
            ("provider", "kind"),
            fix="measure the real outages with `nines drill`, then correct the estimates under `timers`, or set "
            "`budgets` that you can keep",
            severity="note",
        )


def _defaults(design: Design) -> Timers:
    return with_membership(design.cloud.profile.timers, design.cloud.services.get("corosync"))


def _is_default(design: Design, bound: _Bound) -> bool:
    """Whether none of the operator's timers affects the bound."""
    defaults = _defaults(design)
    own = (defaults.but({name: value}) for name, value in design.timers if value != getattr(defaults, name))
    return all(bound.seconds(timers) == bound.seconds(defaults) for timers in (design.timers, *own))


def _slower_than_default(design: Design, bounds: Iterable[_Bound]) -> bool:
    """Whether any bound is longer than with the profile's default timers, which the operator did not choose."""
    defaults = _defaults(design)
    return any(bound.seconds(design.timers) > bound.seconds(defaults) + _ROUNDING for bound in bounds)


def _shorten_fix(name: str) -> str:
    if not Timers.configures(name):
        return f"measure it on your hardware and enter the result as timers.{name}"
    return f"lower timers.{name}, if your hardware and load allow it"


def _loc(design: Design, name: str) -> tuple[str, ...]:
    """The timer's key if the file overrides any timer, otherwise the key that selects the defaults."""
    return ("timers", name) if design.cloud.own_timers else ("provider", "kind")


def _contributions(seconds: Callable[[Timers], float], timers: Timers) -> list[tuple[str, float]]:
    """(timer, seconds by which the bound shrinks if that timer is zero), largest first."""
    whole = seconds(timers)
    found = [(name, whole - seconds(timers.model_copy(update={name: 0}))) for name in Timers.model_fields]
    return sorted(((name, share) for name, share in found if share > _ROUNDING), key=lambda each: -each[1])


# --- clients ---


def _clients(design: Design) -> Iterable[Finding]:
    timers, costs = design.timers, _failovers(design)
    commit = timers.evs_suspect + timers.evs_install
    if "galera" in costs and timers.database_read < commit:
        yield _timeout_finding(
            design,
            "database_read",
            f"commits block for {number(commit)} s (evs_suspect + evs_install) when any member fails",
            "they fail although the writer is healthy",
        )
    if "galera" in costs and timers.database_read <= timers.connect:
        yield _timeout_finding(
            design,
            "database_read",
            f"the local proxy tries a dead member for {number(timers.connect)} s (connect)",
            "queries fail although the next member would respond",
        )
    if bus := costs.get("rabbitmq"):
        yield from _rpc_timeouts(design, bus(timers))
    if blocks := costs.get("ceph-osd"):
        yield from _uploads(design, blocks(timers))


def _rpc_timeouts(design: Design, outage: float) -> Iterable[Finding]:
    """When a broker fails, messages are delayed by its failover time."""
    timers = design.timers
    why = "(fence, disk_takeover)" if _active_backup(design, "rabbitmq") else "(rabbit_ticktime)"
    if outage > timers.rpc_response:
        yield _timeout_finding(
            design,
            "rpc_response",
            f"the broker is down for {number(outage)} s {why} when its host fails"
            if _active_backup(design, "rabbitmq")
            else f"queues have no leader for {number(outage)} s {why} when a broker fails",
            "create and attach requests fail instead of being delayed",
        )
    for name, report, service, daemons in (
        ("service_down", timers.service_report, "nova", "Nova and Cinder services, including compute hosts,"),
        ("agent_down", timers.agent_report, "neutron", "Neutron agents"),
    ):
        late = outage + report
        if service in design.cloud.services and late > getattr(timers, name) + _ROUNDING:
            yield _timeout_finding(
                design,
                name,
                f"heartbeats of healthy daemons can be {number(late)} s apart {why} when a broker fails",
                f"{daemons} are marked down and get no new work",
            )


def _uploads(design: Design, blocks: float) -> Iterable[Finding]:
    """APIs that write to Ceph directly. An API that hands work off by RPC responds before the write."""
    short: dict[float, list[str]] = {}
    for placement in design.cloud.services.values():
        needed = {need.target for need in placement.needs if not need.soft}
        for endpoint in placement.endpoints:
            direct = "ceph-osd" in needed and "rabbitmq" not in needed
            if direct and endpoint.idle_s < blocks:
                short.setdefault(endpoint.idle_s, []).append(endpoint.name)
    for idle, names in short.items():
        yield CLIENT.found(
            f"HAProxy for {listed(names)}",
            f"HAProxy times out after {number(idle)} s, but disk I/O blocks for up to {number(blocks)} s when a "
            "storage host fails: uploads fail with 504",
            _loc(design, "osd_heartbeat_grace"),
            fix="lower timers.osd_heartbeat_grace",
        )


def _timeout_finding(design: Design, name: str, what: str, effect: str) -> Finding:
    seconds = getattr(design.timers, name)
    return CLIENT.found(
        name,
        f"{name} expires after {number(seconds)} s, but {what}: {effect}",
        _loc(design, name),
        fix=f"raise timers.{name}",
    )


# --- order ---


@dataclass(frozen=True, slots=True)
class _Rule:
    late: str
    """The timer that must be longer."""
    early: str
    factor: float
    """`late` must exceed `early` times this factor."""
    or_equal: bool
    """Whether equality is allowed."""
    effect: str


_RULES = (
    _Rule("corosync_consensus", "corosync_token", 1.2, True, "consensus times out before all members detect the loss"),
    _Rule("fence_timeout", "fence", 1, False, "fencing times out before the BMC confirms, so nothing fails over"),
    _Rule("evs_inactive", "evs_suspect", 1, False, "Galera evicts a member before the others agree"),
    _Rule("osd_heartbeat_grace", "osd_heartbeat_interval", 1, False, "healthy OSDs are reported down"),
    _Rule("etcd_election", "etcd_heartbeat", 5, True, "etcd does not start"),
    _Rule("agent_down", "agent_report", 2, True, "one missed heartbeat marks a healthy agent down"),
    _Rule("service_down", "service_report", 2, True, "one missed heartbeat marks a healthy service down"),
    _Rule("database_read", "database_connect", 1, True, "connecting may take longer than any query"),
    _Rule("check_interval", "check_fast_interval", 1, True, "a suspect database is checked less often than others"),
    _Rule("api_check_interval", "check_fast_interval", 1, True, "a suspect API is checked less often than others"),
)


def _order(design: Design) -> Iterable[Finding]:
    timers = design.timers
    for rule in _RULES:
        late, early = float(getattr(timers, rule.late)), float(getattr(timers, rule.early))
        bound = rule.factor * early
        if late > bound + _ROUNDING or (rule.or_equal and late >= bound - _ROUNDING):
            continue
        times = f"{rule.factor:g} x {rule.early} ({early:g} s)" if rule.factor != 1 else f"{rule.early} ({early:g} s)"
        yield ORDER.found(
            rule.late,
            f"{rule.late} ({late:g} s) must be {'at least' if rule.or_equal else 'longer than'} {times}: {rule.effect}",
            _loc(design, rule.late),
            fix=f"raise timers.{rule.late}, or lower timers.{rule.early}",
        )
