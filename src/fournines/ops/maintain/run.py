"""Entering and leaving maintenance.

    enter   run all checks before any change, then drain each duty in order
    leave   wait until the host is reachable, then restore each duty in reverse order

Every step is idempotent: a failed or killed run can be repeated, or undone by the opposite one.
"""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import dataclass, replace

from fournines.errors import NinesError
from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.ops.maintain import Duty, StillRunning, Views, duties, evict, in_maintenance, unknown
from fournines.ops.maintain.plan import refusal
from fournines.ops.maintain.site import ANSWER_S, Site


@dataclass(frozen=True, slots=True)
class Done:
    """The result of a run."""

    host: str
    duties: tuple[str, ...]
    """The duties that were drained or restored, in order; empty if there was nothing to do."""
    left: tuple[str, ...]
    """Notes for the operator about anything that remains on the host."""
    seconds: float

    @property
    def running(self) -> list[str]:
        """The notes about guests that still run there."""
        return [each for each in self.left if isinstance(each, StillRunning)]


def require_drainable(
    site: Site, host: str, batch: Collection[str] = (), *, outage: bool = False, views: Views | None = None
) -> None:
    """Raise NinesError if `enter` would be refused. Changes nothing."""
    began = time.monotonic()
    site.observer(Event("start", "look", "checking that the host can be drained"))
    views, own = views or site.look(_informants(site.cloud, host)), _drainable(site.cloud, host, outage)
    present = in_maintenance(site.cloud, views)
    if refused := refusal(site.cloud, views, present, host, batch, outage=outage):
        raise refused
    if unreadable := [duty.name for duty in own if duty.name in unknown(site.cloud, views)]:
        raise _state_unknown("another host", unreadable)
    for duty in own:
        duty.possible(site, host, views)
    site.observer(Event("done", "look", "the host can be drained", seconds=time.monotonic() - began))


def enter(site: Site, host: str, batch: Collection[str] = (), *, outage: bool = False) -> Done:
    """Drain the host. `batch`: compute hosts that may be in maintenance along with it. `outage`: work that no other
    host can take stays.

    Raises NinesError when refused, with nothing changed; or midway, with a remedy that says how to resume or undo.
    """
    began, own = time.monotonic(), _drainable(site.cloud, host, outage)
    require_drainable(site, host, batch, outage=outage)
    left: list[str] = []
    for duty in own:
        site.observer(Event("start", duty.name, "draining", host=host))
        begun = time.monotonic()
        try:
            left += duty.drain(site, host)
        except NinesError as error:
            error.remedy = _resume_or_undo(error.remedy, host)
            raise
        site.observer(Event("done", duty.name, "drained", host=host, seconds=time.monotonic() - begun))
    return Done(host, tuple(duty.name for duty in own), tuple(left), time.monotonic() - began)


def enter_evicting(site: Site, host: str, batch: Collection[str] = (), *, outage: bool = False) -> Done:
    """As `enter`. While guests still run there, it releases and then stops them, and drains again.

    A failed migration raises first: a broken network or a full cloud must not get every guest stopped.
    """
    began = time.monotonic()
    for step in (evict.release, evict.stop):
        done = enter(site, host, batch, outage=outage)
        if not done.running:
            return replace(done, seconds=time.monotonic() - began)
        step(site, host)
    return replace(enter(site, host, batch, outage=outage), seconds=time.monotonic() - began)


def leave(site: Site, host: str) -> Done:
    """Restore a host that is in maintenance. Raises NinesError; duties that were not restored keep their marks."""
    began = time.monotonic()
    site.observer(Event("start", "look", "reading the maintenance state"))
    views = site.look(_informants(site.cloud, host))
    # Only the host's own duties matter: a compute host can be restored while Ceph is down.
    if unreadable := [duty.name for duty in duties(site.cloud, host) if duty.name in unknown(site.cloud, views)]:
        raise _state_unknown(host, unreadable)
    wanted = _to_restore(site, host, views)
    if not wanted:
        return Done(host, (), (), time.monotonic() - began)
    remedy = f"power {host} on (nines power on {host}), then run it again"
    site.wait("look", ANSWER_S, lambda: "" if site.look([host])[host].reachable else f"{host} to respond", remedy)
    for duty in wanted:
        site.observer(Event("start", duty.name, "restoring", host=host))
        begun = time.monotonic()
        duty.undrain(site, host)
        site.observer(Event("done", duty.name, "restored", host=host, seconds=time.monotonic() - begun))
    return Done(host, tuple(duty.name for duty in wanted), (), time.monotonic() - began)


def _informants(cloud: Cloud, host: str) -> list[str]:
    """The hosts whose state matters. Inspecting a dead compute host would only add its timeout."""
    return [it.name for it in cloud.hosts if not it.compute_only or "compute" in cloud.host(host).roles]


def _drainable(cloud: Cloud, host: str, outage: bool) -> list[Duty]:
    return [duty for duty in duties(cloud, host) if not outage or (duty.mark and len(duty.hosts(cloud)) > 1)]


def _to_restore(site: Site, host: str, views: Views) -> list[Duty]:
    marked = in_maintenance(site.cloud, views).get(host, ())
    own = reversed(duties(site.cloud, host))
    return [duty for duty in own if duty.name in marked or not duty.mark] if marked else []


def _state_unknown(subject: str, names: list[str]) -> NinesError:
    return NinesError(
        f"cannot determine whether {subject} is in maintenance: no state for {', '.join(names)}",
        "see nines status",
        code="MAINTAIN-STATE-UNKNOWN",
    )


def _resume_or_undo(remedy: str, host: str) -> str:
    """The remedy, extended for a partly drained host."""
    ways = f"nines maintain {host} resumes, nines maintain {host} --done undoes the drain"
    return f"{remedy}; {ways}" if remedy else ways
