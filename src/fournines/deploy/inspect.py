"""How the cloud is now: every host reachable or not, every service's health, facts and certificates, in one agent run a
host.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, cast

from fournines.deploy.gather import Seen, clock_off
from fournines.deploy.transport import call, pick, together
from fournines.errors import HostError
from fournines.events import Event, Observer, silent
from fournines.hosts import Fleet, Sharing
from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Check, Command, Tls
from fournines.parallel import AT_ONCE
from fournines.programs import on_host
from fournines.services import catalogue

BOUND = 30.0
"""Seconds after which a host counts as unreachable."""
_CHECKS = 15.0
"""Seconds for the checks on a host that answers: less, so that a hung service does not make its host look gone."""
_STARVED = 4.0
"""Seconds after which a check may have run out for want of a core, and not by its service's fault."""
_NAMED = 5
"""So many hosts that are awaited fit into a line."""


@dataclass(frozen=True, slots=True)
class ServiceView:
    """One member of one service."""

    health: Seen | None
    """None where the service has no health check."""
    facts: Mapping[str, Any] | None
    """Facts as the service documents them; None where it has none or they could not be read."""
    problem: str
    """Why facts could not be read; else empty."""


@dataclass(frozen=True, slots=True)
class HostView:
    """One host."""

    reachable: bool
    why: str
    """Why it is not reachable; else empty."""
    services: Mapping[str, ServiceView]
    """By service; empty when the host is not reachable."""
    certificates: Mapping[str, Seen] = field(default_factory=dict[str, Seen])
    """What its daemons show, by the certificate's name: JSON as `steps.Tls` says."""
    ails: tuple[str, ...] = ()
    """What is wrong with the host itself, for people: disks, links."""
    clock_off: float = 0.0
    """As `look.HostLook` has it."""

    @property
    def whole(self) -> bool:
        """Whether all could be read that its services have to say."""
        return self.reachable and not any(one.problem for one in self.services.values())

    @property
    def healthy(self) -> bool:
        return self.reachable and all(one.health is None or one.health.ok for one in self.services.values())


def inspect(
    cloud: Cloud, fleet: Fleet, hosts: Collection[str] | None = None, observer: Observer = silent
) -> Mapping[str, HostView]:
    """Hosts of the cloud by name, all unless said. Never raises for a host that is down: its view says why.
    `observer` hears of it only where it takes long."""
    asked = [host for host in cloud.hosts if hosts is None or host.name in hosts]
    looks = {host.name: partial(_view, cloud, host, fleet, thorough=True) for host in asked}
    return _told(looks, AT_ONCE, observer)


def glance(cloud: Cloud, fleet: Fleet, hosts: Collection[str], observer: Observer = silent) -> Mapping[str, HostView]:
    """As `inspect`, for while clients are measured: only whether services are healthy, without facts and certificates.

    Of hosts that share their cores one at a time: all ten of a lab at once kept its Keystone silent for 4 s, and with
    two at a time an API's slowest answer took 2.4 and 2.9 s, with one 0.8 and 1.0 s.
    """
    looks = {host.name: partial(_glance, cloud, host, fleet) for host in cloud.hosts if host.name in hosts}
    return _told(looks, AT_ONCE if cloud.fidelity == "metal" else 1, observer)


def _told(looks: Mapping[str, Callable[[], HostView]], at_once: int, observer: Observer) -> Mapping[str, HostView]:
    began, told = time.monotonic(), False

    def awaited(hosts: Sequence[str]) -> None:
        nonlocal told
        told = True
        text = f"{hosts[0]} and {len(hosts) - 1} more" if len(hosts) > _NAMED else ", ".join(hosts)
        observer(Event("wait", "look", text, seconds=time.monotonic() - began))

    views = together(looks, at_once, awaited)
    if told:
        observer(Event("done", "look", seconds=time.monotonic() - began))
    return views


def _glance(cloud: Cloud, host: Host, fleet: Fleet) -> HostView:
    """With what clients leave of shared cores; where that was too little to tell, with the host's own share."""
    if isinstance(reached := fleet.get(host.name), Sharing):
        began = time.monotonic()
        view = _view(cloud, host, {host.name: reached.sparing()}, thorough=False)
        if view.healthy or time.monotonic() - began < _STARVED:
            return view
    return _view(cloud, host, fleet, thorough=False)


def _view(cloud: Cloud, host: Host, fleet: Fleet, thorough: bool) -> HostView:
    checks: dict[str, Check] = {"host": _itself(cloud, host)} if thorough else {}
    here: list[str] = []
    for name, placement in cloud.services.items():
        if placement.strategy.supervisor == "elsewhere" or host not in placement.hosts:
            continue
        here.append(name)
        service = catalogue()[name]
        health, facts = service.health(cloud, host), service.facts(cloud, host)
        if health is not None:
            parts = set(service.parts(cloud, host))
            disks = [path for disk in host.disks if disk.name in parts for path in (disk.path, disk.db) if path]
            watched = tuple((unit, *disks) for unit in service.log_units if unit not in service.jobs)
            checks[f"health {name}"] = replace(health, watched=watched)
        if not thorough:
            continue
        if facts is not None:
            checks[f"facts {name}"] = facts
        for one in service.certificates(cloud, host):
            if one.port is None:
                continue
            shown = Tls(awaits=f"the certificate {one.name}", address=one.addresses[0], port=one.port, own=one.path)
            checks[f"certificate {one.name}"] = shown
    request: dict[str, Any] = {
        "op": "look",
        "resources": [],
        "checks": {key: check.as_data() for key, check in checks.items()},
        "limit": _CHECKS,
    }
    parsed = [name for name in checks if not name.startswith("health ")]
    sent = time.time()
    try:
        answer = call(pick(fleet, host.name), request, timeout=BOUND, prompt=True, parsed=parsed)
    except HostError as error:
        return HostView(reachable=False, why=error.message.removeprefix(f"{host.name}: "), services={})
    off = clock_off(sent, time.time(), *answer["clock"])
    seen = {key: Seen(**value) for key, value in answer["checks"].items()}
    views = {name: _service_view(seen.get(f"health {name}"), seen.get(f"facts {name}")) for name in here}
    shown = {key.removeprefix("certificate "): one for key, one in seen.items() if key.startswith("certificate ")}
    return HostView(True, "", views, shown, ails=_ails(seen["host"]) if thorough else (), clock_off=off)


def _itself(cloud: Cloud, host: Host) -> Command:
    """What `onhost/host_facts.py` says of it."""
    addresses = (f"{network}={address}" for network, address in host.addresses.items())
    own = (name for name, placement in cloud.services.items() if host in placement.hosts)
    argv = ("python3", "-IS", "-", *addresses, *(job for name in own for job in catalogue()[name].jobs))
    return Command(awaits="the host's own state", argv=argv, stdin=on_host("host_facts.py"), timeout=10)


def _ails(told: Seen) -> tuple[str, ...]:
    """A disk that hangs holds up who asks."""
    return tuple(json.loads(told.seen)) if told.ok else (f"nothing says how its disks and links are: {told.seen}",)


def _service_view(health: Seen | None, facts: Seen | None) -> ServiceView:
    if facts is None:
        return ServiceView(health, None, "")
    try:
        parsed = json.loads(facts.seen)
    except ValueError:
        parsed = None
    if isinstance(parsed, dict):
        # Facts may come with an exit that is not 0: they say what is wrong.
        return ServiceView(health, cast(Mapping[str, Any], parsed), "")
    return ServiceView(health, None, f"no facts: {facts.seen.strip()[:300] or 'nothing was printed'}")
