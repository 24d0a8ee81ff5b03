"""The cloud's current state, in one agent run per host: reachability, and each service's health, facts and
certificates. Checks that time out get a second run, since a busy host must not look like a broken one.
"""

from __future__ import annotations

import contextlib
import json
import re
import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, cast

from fournines.deploy.gather import CheckResult, clock_off
from fournines.deploy.transport import call, get_host, run_parallel
from fournines.errors import HostError
from fournines.events import Event, Observer, silent
from fournines.hosts import Fleet, Sharing
from fournines.model.cloud import Cloud, Host
from fournines.parallel import AT_ONCE
from fournines.services import inspection, service_as
from fournines.services.protocols import Monitored

BOUND = 30.0
"""Seconds after which a host counts as unreachable."""
_CHECKS_S = 15.0
"""Seconds for a host's checks. Shorter, so that a hung service does not make its host look unreachable."""
_RETRY_FACTOR = 3
"""A check that timed out runs once more, with its timeout multiplied by this."""
_RETRY_S = 30.0
"""Seconds for that second run."""
_RAMP_S, _GRACE_S = 25.0, 45.0
"""Seconds over which an overloaded host spreads its checks, and by which it may then exceed BOUND."""
LONGEST = 2 * BOUND - _CHECKS_S + _RETRY_S + _GRACE_S
"""Seconds for a host's two runs."""
_STARVED_S = 4.0
"""A check that fails after this many seconds may have been starved of CPU, through no fault of its service."""
_MAX_NAMES = 5
"""Host names that fit in a progress line."""
_FAILED_JOB = re.compile(r"the last run of (\S+) failed:? ?(.*)")
"""A message of `onhost/host_facts.py`: the unit, and the reason."""


@dataclass(frozen=True, slots=True)
class ServiceView:
    """One member of one service."""

    health: CheckResult | None
    """None where the service has no health check."""
    facts: Mapping[str, Any] | None
    """Facts as the service documents them; None if it has none or they could not be read."""
    problem: str
    """Why facts could not be read; else empty."""
    facts_timed_out: bool = False
    """The facts are missing or incomplete because of a timeout, which does not show that the member is down."""

    @property
    def health_timed_out(self) -> bool:
        return self.health is not None and not self.health.ok and _timed_out(self.health)


@dataclass(frozen=True, slots=True)
class HostView:
    """One host."""

    reachable: bool
    why: str
    """Why it is not reachable; else empty."""
    services: Mapping[str, ServiceView]
    """By service; empty when the host is not reachable."""
    certificates: Mapping[str, CheckResult] = field(default_factory=dict[str, CheckResult])
    """The certificates that its daemons serve, by name, as the JSON that `steps.Tls` documents."""
    host_problems: tuple[str, ...] = ()
    """Messages about problems of the host itself: disks and links."""
    clock_off: float = 0.0
    """Minimum offset of its clock from this machine's, in seconds; positive if ahead."""
    failed_jobs: Mapping[str, str] = field(default_factory=dict[str, str])
    """Unit of a scheduled job whose last run failed -> the reason. Often that lies outside the host."""
    unchecked: str = ""
    """Why the check of the host itself did not finish; else empty. Its disks, links and jobs are then unknown."""
    off: bool = False
    """It is unreachable, and its BMC reports Off. Set only by a caller that has asked the BMC."""
    renewal: CheckResult | None = None
    """The output of `renewal_facts.py`, on a host that renews certificates."""

    @property
    def whole(self) -> bool:
        """Whether the facts of all its services could be read."""
        return self.reachable and not any(one.problem for one in self.services.values())

    @property
    def healthy(self) -> bool:
        return self.reachable and all(one.health is None or one.health.ok for one in self.services.values())


def inspect(
    cloud: Cloud, fleet: Fleet, hosts: Collection[str] | None = None, observer: Observer = silent, *, retry: bool = True
) -> Mapping[str, HostView]:
    """Views of the given hosts (default: all), by name. A host that is down raises nothing: its view has the reason.

    `observer` gets events only if the inspection is slow. `retry`: run checks that timed out once more, for longer. A
    caller that polls or measures time turns that off.
    """
    selected = [host for host in cloud.hosts if hosts is None or host.name in hosts]
    tasks = {host.name: partial(_view, cloud, host, fleet, thorough=True, retry=retry) for host in selected}
    return _run_with_progress(tasks, AT_ONCE, observer)


def check_health(
    cloud: Cloud, fleet: Fleet, hosts: Collection[str], observer: Observer = silent
) -> Mapping[str, HostView]:
    """A light `inspect` for use while clients are being measured: health only, without facts and certificates.

    Hosts that share cores are checked one at a time. In a lab, all ten at once stalled Keystone for 4 s. The slowest
    API response took 2.4 and 2.9 s with two at a time, and 0.8 and 1.0 s with one.
    """
    starved = threading.Event()
    tasks = {it.name: partial(_health_view, cloud, it, fleet, starved) for it in cloud.hosts if it.name in hosts}
    return _run_with_progress(tasks, 1 if cloud.has_containers else AT_ONCE, observer)


def read_facts(cloud: Cloud, fleet: Fleet, hosts: Collection[str], services: Collection[str]) -> Mapping[str, HostView]:
    """A light `inspect`: only the facts of these services. A host that has none is not contacted."""

    def view(host: Host) -> HostView:
        commands = {
            name: service_as(cloud, name, Monitored).facts(cloud, host)
            for name in services
            if host in cloud.services[name].hosts
        }
        checks = {
            name: replace(it, timeout=it.timeout * _RETRY_FACTOR).as_data() for name, it in commands.items() if it
        }
        try:
            seen = _evaluate(fleet, host, checks, _RETRY_S)[0] if checks else {}
        except HostError as error:
            return _unreachable(host, error)
        return HostView(True, "", {name: _service_view(None, facts) for name, facts in seen.items()})

    return run_parallel({name: partial(view, cloud.host(name)) for name in hosts})


def _unreachable(host: Host, error: HostError) -> HostView:
    return HostView(reachable=False, why=error.message.removeprefix(f"{host.name}: "), services={})


def _run_with_progress(
    tasks: Mapping[str, Callable[[], HostView]], at_once: int, observer: Observer
) -> Mapping[str, HostView]:
    began, reported = time.monotonic(), False

    def awaited(hosts: Sequence[str]) -> None:
        nonlocal reported
        reported = True
        text = f"{hosts[0]} and {len(hosts) - 1} more" if len(hosts) > _MAX_NAMES else ", ".join(hosts)
        observer(Event("wait", "look", text, seconds=time.monotonic() - began))

    views = run_parallel(tasks, at_once, awaited)
    if reported:
        observer(Event("done", "look", seconds=time.monotonic() - began))
    return views


def _health_view(cloud: Cloud, host: Host, fleet: Fleet, starved: threading.Event) -> HostView:
    """On shared cores, try with the lowest CPU weight first; if that starves, retry with the host's own weight.

    `starved` is set once a retry finds a host healthy. The remaining hosts then skip the first attempt: each would lose
    up to BOUND seconds to it, which a drill reports as recovery time.
    """
    if starved.is_set() or not isinstance(reached := fleet.get(host.name), Sharing):
        return _view(cloud, host, fleet, thorough=False)
    began = time.monotonic()
    view = _view(cloud, host, {host.name: reached.sparing()}, thorough=False)
    if view.healthy or time.monotonic() - began < _STARVED_S:
        return view
    if (view := _view(cloud, host, fleet, thorough=False)).healthy:
        starved.set()
    return view


def _view(cloud: Cloud, host: Host, fleet: Fleet, thorough: bool, retry: bool = False) -> HostView:
    if host.name in cloud.away:
        return HostView(reachable=False, why="skipped by --without", services={})
    data = {key: check.as_data() for key, check in inspection.checks(cloud, host, thorough=thorough).items()}
    try:
        seen, off = _evaluate(fleet, host, data, _CHECKS_S, patient=retry)
    except HostError as error:
        return _unreachable(host, error)
    if retry and (late := [key for key, result in seen.items() if _timed_out(result)]):
        # Only these, so that they no longer compete with the other checks. A hung daemon times out again.
        longer = {key: {**data[key], "timeout": data[key]["timeout"] * _RETRY_FACTOR} for key in late}
        with contextlib.suppress(HostError):
            seen |= _evaluate(fleet, host, longer, _RETRY_S)[0]
    return view_of(cloud, host, seen, off)


def view_of(cloud: Cloud, host: Host, seen: Mapping[str, CheckResult], off: float) -> HostView:
    """From the results of `inspection.checks`, and the offset of the host's clock."""
    here = inspection.services_on(cloud, host)
    views = {name: _service_view(seen.get(f"health {name}"), seen.get(f"facts {name}")) for name in here}
    served = {key.removeprefix("certificate "): one for key, one in seen.items() if key.startswith("certificate ")}
    view = HostView(True, "", views, served, clock_off=off, renewal=seen.get("renewal"))
    return _with_host_check(view, seen["host"]) if "host" in seen else view


def _evaluate(
    fleet: Fleet, host: Host, checks: Mapping[str, Mapping[str, Any]], limit: float, *, patient: bool = False
) -> tuple[dict[str, CheckResult], float]:
    """One agent run: the results by name, and the offset of the host's clock. Raises HostError."""
    ramp, grace = (_RAMP_S, _GRACE_S) if patient else (0, 0)
    request: dict[str, Any] = {"op": "look", "resources": [], "checks": checks, "limit": limit, "ramp": ramp}
    parsed = [name for name in checks if not name.startswith("health ")]
    sent = time.time()
    response = call(
        get_host(fleet, host.name), request, timeout=limit + BOUND - _CHECKS_S, prompt=True, parsed=parsed, grace=grace
    )
    off = clock_off(sent, time.time(), *response["clock"])
    return {key: CheckResult(**value) for key, value in response["checks"].items()}, off


def _timed_out(result: CheckResult) -> bool:
    """Whether the check hit the agent's timeout or one of its own. Facts report theirs under `error` or `errors`."""
    found = _json_object(result.seen) or {}
    text = f"{found.get('error')} {found.get('errors')}" if result.ok else result.seen
    return "timed out" in text.lower()


def _json_object(text: str) -> Mapping[str, Any] | None:
    try:
        parsed = json.loads(text)
    except ValueError:
        return None
    return cast(Mapping[str, Any], parsed) if isinstance(parsed, dict) else None


def _with_host_check(view: HostView, result: CheckResult) -> HostView:
    if not result.ok:
        # The last line of a traceback has the cause.
        return replace(view, unchecked=result.seen.strip().rpartition("\n")[2] or "no output")
    problems: list[str] = []
    jobs: dict[str, str] = {}
    for message in json.loads(result.seen):
        if job := _FAILED_JOB.fullmatch(message):
            jobs[job[1]] = job[2]
        else:
            problems.append(message)
    return replace(view, host_problems=tuple(problems), failed_jobs=jobs)


def _service_view(health: CheckResult | None, facts: CheckResult | None) -> ServiceView:
    if facts is None:
        return ServiceView(health, None, "")
    # Facts count even with a non-zero exit status: they describe the problem.
    parsed = _json_object(facts.seen)
    problem = f"no facts: {facts.seen.strip()[:300] or 'no output'}" if parsed is None else ""
    return ServiceView(health, parsed, problem, _timed_out(facts))
