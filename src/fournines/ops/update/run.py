"""The update of a cloud: one phase of the rolling runner, over one host or one batch of compute hosts at a time.

A host on which nothing running uses the updated packages is not drained. One that needs a reboot while guests
cannot leave it gets its packages and the restarts of its daemons, and only the reboot is postponed.
"""

from __future__ import annotations

import json
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from fournines.deploy.driver import drivers
from fournines.deploy.rolling.phase import Phase, Restart, SkipHost
from fournines.errors import NinesError
from fournines.events import Event
from fournines.model.names import some
from fournines.model.resources import Unit
from fournines.model.steps import Stage
from fournines.ops.facts import members
from fournines.ops.guard import require_applied
from fournines.ops.maintain import compute, in_maintenance
from fournines.ops.maintain.plan import related, sole_services
from fournines.ops.maintain.run import enter, enter_evicting, leave, require_drainable
from fournines.ops.maintain.site import Site
from fournines.ops.rolling import Converge, Tolerance, guarded, runner_for
from fournines.ops.update.host import STAGE, HostUpdate, Stale
from fournines.ops.update.order import batch, order
from fournines.ops.update.pending import Pending, pending, refuse_new_releases
from fournines.ops.update.rooms import rooms
from fournines.parallel import parallel
from fournines.state import State


@dataclass(frozen=True, slots=True)
class Limits:
    batch: int | None = None
    """Compute hosts at a time. None: a tenth of them."""
    errors: int = 0
    accepted: Collection[str] = ()
    """This and `errors`: see `Tolerance`."""
    outage: Collection[str] = ()
    """Hosts whose outage the operator has confirmed."""
    evict: bool = False
    """Evict the guests that would postpone a reboot."""


@dataclass(frozen=True, slots=True)
class Updated:
    host: str
    packages: int
    drained: bool
    rebooted: bool
    restarted: Sequence[str]
    seconds: float


@dataclass(frozen=True, slots=True)
class Result:
    updated: Sequence[Updated] = ()
    skipped: Mapping[str, Sequence[str]] = field(default_factory=dict[str, Sequence[str]])
    """Host that still needs its reboot -> the guests that cannot leave it."""
    requests: Mapping[str, int] = field(default_factory=dict[str, int])
    """The probes' requests by outcome."""


def survey(site: Site, hosts: Iterable[str]) -> dict[str, Pending]:
    """The hosts that have something to do, in the order of the update. Raises NinesError."""
    site.observer(Event("start", "look", "refreshing the package lists"))
    found = pending(site.fleet, order(site.cloud, {*hosts} - site.cloud.away))
    site.observer(Event("done", "look", "package lists"))
    return {host: each for host, each in found.items() if each}


def update(site: Site, state: State, hosts: Sequence[str], limits: Limits, converge: Converge) -> Result:
    """The caller holds the lock. Raises NinesError.

    `converge` runs at the end, for the schema migrations of new package versions.
    """
    stages, runner = site.stages(), runner_for(site, STAGE)
    # Earlier releases kept the current batch in this file.
    legacy = state.folder / "update.json"
    recorded: Sequence[str] = runner.interrupted(STAGE) or (json.loads(legacy.read_text()) if legacy.exists() else ())
    # A killed run may have left these in the middle of a reboot.
    interrupted = [name for name in recorded if name in site.fleet and name not in site.cloud.away]
    parallel(lambda name: HostUpdate(site, stages, name).await_boot(), interrupted)
    waiting = survey(site, {*hosts, *interrupted})
    refuse_new_releases(site.cloud, waiting)
    if not (waiting or runner.unfinished or legacy.exists()):
        return Result()
    if not any(each.phase for each in waiting.values()):
        require_applied(site, stages)
    drained = _drained(site, waiting)
    for name in {*waiting} - {*hosts, *drained}:
        # Its drain was refused or undone, which must not hold up other hosts.
        if waiting[name].phase in ("", "prepared"):
            HostUpdate(site, stages, name).forget()
            del waiting[name]
    work = _Update(site, stages, waiting, drained, limits)
    tolerance = Tolerance(limits.errors, limits.accepted)
    with guarded(runner, site, state, tolerance, ["PATCH-CODE-CHANGED"]) as (runner, probes):
        skipped = runner.run(work.phase())
        converge(runner=runner)
        legacy.unlink(missing_ok=True)
        return Result(work.updated, {**skipped, **work.postponed}, probes.counts())


def _drained(site: Site, waiting: Mapping[str, Pending]) -> set[str]:
    """The hosts that an interrupted update has drained. Raises NinesError if the operator has drained one."""
    marked = in_maintenance(site.cloud, site.look()).keys() - site.cloud.away
    if foreign := sorted(name for name in marked if name not in waiting or not waiting[name].phase):
        remedy = f"nines maintain {foreign[0]} --done; or skip a compute or network host with --without"
        raise NinesError(f"{some(foreign)} is in maintenance", remedy, code="MAINTAIN-IN-PROGRESS")
    return marked


def outage_of(site: Site, host: str) -> str:
    """What customers lose while the host restarts; empty if other hosts take over."""
    sole = sole_services(site.cloud, host)
    apis = [name for name in sole if site.cloud.services[name].endpoints]
    losses = [f"the APIs of {', '.join(apis)} are down"] if apis else []
    if [each.name for each in site.cloud.having("network")] == [host]:
        losses.append("guests lose routing, floating IPs and DHCP")
    if "ceph" in sole or "ceph-osd" in sole:
        losses.append("guests' disks stall")
    return "; ".join(losses) or (f"{', '.join(sole)} will be down" if sole else "")


class _Update:
    """The callbacks of the phase."""

    def __init__(
        self, site: Site, stages: Sequence[Stage], waiting: Mapping[str, Pending], drained: set[str], limits: Limits
    ) -> None:
        self._site, self._waiting, self._limits = site, waiting, limits
        self._drivers = drivers(stages, site.fleet, site.observer)
        self._hosts = {name: HostUpdate(site, stages, name) for name in waiting}
        self._outage = {name for name in waiting if sole_services(site.cloud, name)}
        self._computes = {*members(site.cloud, compute.SERVICE)}
        self._drained = drained
        self._stale: dict[str, Stale] = {}
        self.postponed: dict[str, Sequence[str]] = {}
        """Host -> the guests that its reboot would kill."""
        self._left: dict[str, Sequence[str]] = {}
        self._undrained: set[str] = set()
        self._began: dict[str, float] = {}
        self._results: dict[str, tuple[bool, Sequence[str]]] = {}
        self.updated: list[Updated] = []

    def phase(self) -> Phase:
        cloud = self._site.cloud
        computes = {host.name for host in cloud.hosts if host.compute_only}
        return Phase(
            name=STAGE,
            hosts=sorted(self._waiting, key=lambda name: name not in self._drained and self._fresh(name)),
            prepare=self._prepare,
            restarts=self._restarts,
            drain=self,
            install=lambda host: self._fresh(host) and self._hosts[host].upgrade(),
            work=self._restart,
            finish=self._finish,
            batchable=computes,
            batch_size=self._limits.batch or len(self._computes) // 10,
            choose=lambda candidates, size: batch(candidates, rooms(self._site), size),
            peers=lambda host: related(cloud, host),
            outage=self._outage.intersection(self._limits.outage),
            recorded=False,
        )

    def _fresh(self, host: str) -> bool:
        """Whether its packages are still to be installed."""
        return self._waiting[host].phase in ("", "prepared", "installing")

    def _prepare(self, host: str) -> None:
        self._began[host], own = time.monotonic(), self._hosts[host]
        self._stale[host] = stale = own.prepare() if self._fresh(host) else own.stale()
        if host in self._drained or not self._needs_drain(host):
            return
        try:
            if host in self._outage and host not in self._limits.outage:
                raise NinesError(
                    f"no host can take over from {host}: while it {'reboots' if own.reboots(stale) else 'restarts'}, "
                    f"{outage_of(self._site, host)}",
                    f"announce the outage, then run it again with --allow-outage {host}",
                    code="UPDATE-OUTAGE-UNCONFIRMED",
                )
            # With nothing to install, a drain that cannot end in the reboot would move guests in vain.
            only_reboot = not (self._waiting[host].packages or self._waiting[host].phase or self._limits.evict)
            if only_reboot and self._kills_guests(host) and (guests := compute.immovable(self._site, host)):
                raise SkipHost(*guests)
        except (NinesError, SkipHost):
            own.forget()
            raise

    def _needs_drain(self, host: str) -> bool:
        return self._waiting[host].phase != "restarted" and self._stale[host].needs_drain

    def _kills_guests(self, host: str) -> bool:
        """Guests outlive a restart of the host's daemons."""
        return host in self._computes and self._hosts[host].reboots(self._stale[host])

    def _restarts(self, host: str) -> list[Restart]:
        found: list[Restart] = []
        stale, sole = self._stale[host], sole_services(self._site.cloud, host)
        reboots = self._hosts[host].reboots(stale)
        for name, driver in self._drivers.items() if self._needs_drain(host) else ():
            if part := driver.parts.get(host):
                units = [
                    it.name for it in part.resources if isinstance(it, Unit) and (reboots or it.name in stale.units)
                ]
                found.append(Restart(driver, replace(part, ok_to_stop=None) if name in sole else part, units))
        return found

    def drain(self, host: str, batch: Sequence[str]) -> bool:
        site, outage = self._site, host in self._outage
        if not self._needs_drain(host) or (host in self._drained and not self._fresh(host)):
            return host in self._drained
        others = [name for name in batch if name not in self._drained and self._needs_drain(name)]
        if len(others) > 1:
            views = site.look()
            for name in others:
                require_drainable(site, name, self._drained & self._computes, views=views)
            # Or guests would move to the next host of the batch.
            for name in others:
                compute.disable(site, name)
        self._drained.update(others)
        drain = enter_evicting if self._limits.evict and self._kills_guests(host) else enter
        try:
            done = drain(site, host, self._drained & self._computes, outage=outage)
        except compute.UnmovedError as error:
            # One customer's guest must not keep updates from all later hosts. The host's other duties may not be
            # drained, so its members hand over one by one, and it must not reboot.
            site.note(STAGE, error.message, host)
            self._left[host] = (error.message,)
            self._undrained.add(host)
            return False
        self._left[host] = done.running
        for line in done.left:
            site.note(STAGE, line, host)
        return not outage

    def undrain(self, host: str) -> None:
        if host in self._outage:
            # The marks cannot be read before its services are back.
            self._site.wait_healthy(STAGE, host)
        # The marks of an interrupted run may have been unreadable at first, while its host was booting.
        if host in self._drained or not self._fresh(host):
            leave(self._site, host)

    def _restart(self, host: str) -> None:
        if self._waiting[host].phase == "restarted":
            if self._waiting[host].reboot and host in self._computes:
                self.postponed[host] = ("an interrupted run has postponed the reboot",)
            return
        # Only the installation shows for certain what it takes.
        self._stale[host] = stale = self._hosts[host].stale()
        if stale.needs_drain and host not in self._drained:
            message = f"{host} needs a restart that its packages did not announce, and is not drained"
            raise NinesError(message, "run it again, which drains it first", code="ROLLOUT-STOPPED")
        # Asked last: an owner can start a stopped guest at any time.
        if self._kills_guests(host) and (
            (guests := compute.running_guests(self._site, host)) or host in self._undrained
        ):
            self.postponed[host] = tuple(self._left.get(host) or guests)
        self._results[host] = self._hosts[host].restart(stale, may_reboot=host not in self.postponed)

    def _finish(self, host: str) -> None:
        self._hosts[host].finish()
        packages, seconds = len(self._waiting[host].packages), time.monotonic() - self._began[host]
        drained = host in self._drained and host not in self._outage | self._undrained
        self.updated.append(Updated(host, packages, drained, *self._results.get(host, (False, ())), seconds))
