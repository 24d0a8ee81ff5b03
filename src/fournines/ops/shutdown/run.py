"""The shutdown procedure.

    close the APIs -> wait for running operations -> stop nova-compute -> shut the guests down -> set noout
    -> stop the APIs, Pacemaker, the brokers, the databases and Ceph -> power off

Each step reads what is left to do from the hosts, so a killed run can be repeated. The checkpoint holds only what
`startup.py` has to undo or await. No unit is disabled: the cloud starts by itself when its hosts boot.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from fournines.deploy import stages as deploy
from fournines.deploy.rolling.checkpoint import Checkpoint
from fournines.deploy.shared_state import state_hosts
from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.hosts import Power
from fournines.model.names import some
from fournines.model.steps import Command, Stage
from fournines.ops.facts import PACEMAKER
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.ops.shutdown import customers, guests, noout, order
from fournines.parallel import parallel
from fournines.polling import attempts
from fournines.services import services_in
from fournines.services.pacemaker.restart import TIMEOUT_S
from fournines.services.protocols import QuorumBased

SECTION = "shutdown"
"""In the checkpoint. Its keys: `guests`, the IDs of those that ran; `noout`, present if the shutdown set that flag."""
_STOP_S = 1800.0
"""Above every unit's own stop timeout."""
_SILENT_S = 60.0
"""How long a host that is on may not respond: an interrupted run may be powering it off."""
# Exit 5: the cloud file has a unit that was never applied.
_STOP = 'systemctl stop -- "$@" || test $? = 5'
_STOP_IN_TURN = 'for unit; do systemctl stop -- "$unit" || test $? = 5 || exit; done'
Condition = Literal["up", "off", "unknown"]


@dataclass(frozen=True, slots=True)
class Timeouts:
    jobs: float
    guests: float


@dataclass(frozen=True, slots=True)
class Outcome:
    guests: int = 0
    """How many ran before."""
    powered_off: Sequence[str] = ()
    """Guests that did not shut down in time."""
    interrupted: Sequence[str] = ()
    """Jobs that did not end in time."""


def reachable(site: Site, without: Collection[str]) -> Site:
    """The site without the hosts that are off or skipped. Raises NinesError if another one does not respond."""
    away, silent = {*without}, [host.name for host in site.cloud.hosts if host.name not in without]
    for passed in attempts(_SILENT_S, 2):
        found = dict(zip(silent, parallel(lambda name: _condition(site, name), silent), strict=True))
        away |= {name for name in found if found[name] == "off"}
        if not (silent := [name for name in found if found[name] == "unknown"]):
            return replace(site, cloud=replace(site.cloud, away=frozenset(away)))
        site.observer(Event("wait", "look", f"{some(silent)} to respond", seconds=passed))
    raise NinesError(
        f"no response from {some(silent)}, and no BMC reports Off: what runs there would not be shut down",
        f"repair it or power it off; or go on: nines shutdown{''.join(f' --without {name}' for name in silent)}",
        code="SHUTDOWN-HOST-UNREACHABLE",
    )


def live_hosts(site: Site) -> list[str]:
    return [host.name for host in site.cloud.hosts if host.name not in site.cloud.away]


def shut_down(site: Site, timeouts: Timeouts) -> Outcome:
    """`site` is from `reachable`. The caller holds the lock. Raises NinesError."""
    cloud = site.cloud
    if not (hosts := live_hosts(site)):
        return Outcome()
    stages = deploy.stages(replace(cloud, away=frozenset()), site.vault)
    checkpoint = Checkpoint(site.fleet, [name for name in state_hosts(cloud) if name in hosts])
    _record_guests(checkpoint, ())
    try:
        customers.close(site, timeouts.jobs + timeouts.guests + _STOP_S)
        interrupted = customers.await_jobs(site, timeouts.jobs)
    except BaseException:
        with contextlib.suppress(HostError):
            customers.reopen(site)
        raise
    powered_off = stop_guests(site, stages, checkpoint, timeouts.guests)
    if noout.is_needed(site):
        checkpoint.put(SECTION, "noout", ())
        noout.switch(site, on=True)
    stop(site, order.after_guests(cloud, stages))
    _power_off(site, hosts)
    return Outcome(len(checkpoint.section(SECTION)["guests"]), powered_off, interrupted)


def stop_guests(site: Site, stages: Sequence[Stage], checkpoint: Checkpoint, timeout: float) -> list[str]:
    """The next apply brings them back. Returns those that outlasted the timeout. Raises HostError."""
    stop(site, order.before_guests(site.cloud, stages))
    _record_guests(checkpoint, guests.active(site).running)
    return guests.stop(site, timeout)


def _record_guests(checkpoint: Checkpoint, running: Collection[str]) -> None:
    checkpoint.put(SECTION, "guests", [*checkpoint.section(SECTION).get("guests", ()), *running])


def pacemaker(verb: str, host: str) -> Command:
    return Command.python("pacemaker_drain.py", verb, host, timeout=TIMEOUT_S)


def stop(site: Site, waves: Sequence[order.Wave], only: str = "") -> None:
    """`only`: the prefix of the units to stop. Raises HostError."""
    for wave in waves:
        parallel(lambda stage: _stop_stage(site, stage, only), wave)


def _stop_stage(site: Site, stage: Stage, only: str) -> None:
    units = {
        part.host: own
        for part in stage.parts
        if part.host not in site.cloud.away and (own := [each for each in order.units(part) if each.startswith(only)])
    }

    def stop_on(host: str, script: str = _STOP) -> None:
        site.run(host, Command.shell(script, "sh", *units[host], timeout=_STOP_S))

    if not units:
        return
    began = time.monotonic()
    site.observer(Event("start", stage.name, "stopping"))
    if stage.name == PACEMAKER:
        for host in units:
            site.run(host, pacemaker("halt", host))
        parallel(stop_on, units)
    elif isinstance(services_in(site.cloud)[stage.name], QuorumBased):
        # Each member leaves in good order, so that none needs a full copy at its start.
        for host in units:
            stop_on(host, _STOP_IN_TURN)
    else:
        parallel(stop_on, units)
    site.observer(Event("done", stage.name, "stopped", seconds=time.monotonic() - began))


def _power_off(site: Site, hosts: Sequence[str]) -> None:
    began, left = time.monotonic(), [*hosts]

    def is_on(name: str) -> bool:
        found = _condition(site, name, stopping="up")
        return found == "up" or (found == "unknown" and _power(site, name) == "on")

    def waiting() -> str:
        left[:] = [name for name, on in zip(left, parallel(is_on, left), strict=True) if on]
        return f"{some(left)} to power off" if left else ""

    site.observer(Event("start", "power", "powering off"))
    parallel(lambda name: site.shut_down(name, "poweroff"), hosts)
    site.wait("power", ANSWER_S, waiting, "all services have stopped; check its console, or: nines power off --force")
    site.observer(Event("done", "power", "all hosts are off", seconds=time.monotonic() - began))


def _condition(site: Site, name: str, stopping: Condition = "unknown") -> Condition:
    if _power(site, name) == "off":
        return "off"
    try:
        state = site.run(name, Command.shell("systemctl is-system-running; true", timeout=30))
    except HostError:
        return "unknown"
    # Late in a shutdown, systemd gives no answer at all.
    return "up" if state.strip() in ("initializing", "starting", "running", "degraded", "maintenance") else stopping


def _power(site: Site, name: str) -> str:
    """Empty without a BMC that responds."""
    with contextlib.suppress(HostError):
        if isinstance(host := site.fleet[name], Power):
            return host.power()
    return ""
