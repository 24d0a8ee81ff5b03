"""The update of one host. The host records each phase that it has completed, so a killed run resumes there.

prepared    the packages are downloaded
installing  dpkg may have begun
upgraded    they are installed, and the cloud's files are rewritten; nothing was restarted
restarted   no process uses a replaced file any more
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import partial

from fournines.deploy.apply import WRITE_TIMEOUT
from fournines.deploy.gather import desired_state
from fournines.errors import HostError
from fournines.events import Event
from fournines.hosts import Power
from fournines.model.resources import Unit
from fournines.model.steps import Command, Stage
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.ops.update.pending import ask

STAGE = "update"
BOOT_S = 3 * ANSWER_S
"""A shutdown and a boot, with a server's memory test and firmware updates."""
_ANY_TIME = frozenset({"ssh.service", "cron.service", "chrony.service", "systemd-timesyncd.service", "smartd.service"})
"""Units of the system whose restart no client notices."""
_GUESTS = "machine.slice"


@dataclass(frozen=True, slots=True)
class Stale:
    units: Sequence[str]
    reboot: bool
    boot: str
    phase: str

    @property
    def needs_drain(self) -> bool:
        return self.reboot or not _ANY_TIME.issuperset(self.units)


def restart_groups(stages: Sequence[Stage], host: str, units: Collection[str]) -> list[list[str]] | None:
    """The units by stage, in the order of a deployment. None: only a reboot restarts one of them safely. Pure.

    The units that `apply` may restart are known to be safe.
    """
    groups = _safe_groups(stages, host, units)
    return groups if {name for group in groups for name in group} >= {*units} - {_GUESTS} else None


def _safe_groups(stages: Sequence[Stage], host: str, units: Collection[str]) -> list[list[str]]:
    groups = [sorted(_ANY_TIME.intersection(units))]
    for part in (part for stage in stages for part in stage.parts if part.host == host):
        declared = (each.name for each in part.resources if isinstance(each, Unit) and each.running)
        groups.append([name for name in declared if name in units and not any(name in group for group in groups)])
    return [group for group in groups if group]


@dataclass(frozen=True, slots=True)
class HostUpdate:
    site: Site
    stages: Sequence[Stage]
    host: str

    def stale(self) -> Stale:
        return Stale(**ask(self.site.fleet, self.host, "stale", timeout=120))

    def completed(self, phase: str) -> None:
        ask(self.site.fleet, self.host, "phase", phase, timeout=120)

    def prepare(self) -> Stale:
        self.site.observer(Event("start", STAGE, "downloading", self.host))
        return Stale(**ask(self.site.fleet, self.host, "prepare"))

    def forget(self) -> None:
        """Drop the record of a host on which nothing was installed."""
        if self.stale().phase == "prepared":
            self.completed("done")

    def finish(self) -> None:
        """Once the host is healthy again, its old kernels and the downloads can go."""
        try:
            ask(self.site.fleet, self.host, "clean")
        except HostError as error:
            self.site.note(STAGE, f"warning: cannot remove old kernels: {error.message}", self.host)
        self.completed("done")

    def reboots(self, stale: Stale) -> bool:
        return stale.reboot or restart_groups(self.stages, self.host, stale.units) is None

    def upgrade(self) -> None:
        """Debian's maintainer scripts edit some of the cloud's files, so those are written again."""
        began = time.monotonic()
        self.site.observer(Event("start", STAGE, "installing", self.host))
        self.completed("installing")
        self.site.call(STAGE, self.host, {"op": "upgrade"}, WRITE_TIMEOUT)
        resources = desired_state(self.stages)[self.host].data()
        self.site.call(STAGE, self.host, {"op": "write", "resources": resources}, WRITE_TIMEOUT)
        self.completed("upgraded")
        self.site.observer(Event("done", STAGE, "installed", self.host, time.monotonic() - began))

    def restart(self, stale: Stale, *, may_reboot: bool = True) -> tuple[bool, Sequence[str]]:
        """Returns whether the host rebooted, and the units that were restarted instead."""
        groups = None if stale.reboot else restart_groups(self.stages, self.host, stale.units)
        if groups is None and not may_reboot:
            ask(self.site.fleet, self.host, "postpone", timeout=120)
            groups = _safe_groups(self.stages, self.host, stale.units)
        if groups is None:
            self._reboot(stale.boot)
        for group in groups or ():
            self.site.observer(Event("change", STAGE, f"restart {', '.join(group)}", self.host))
            command = ("sh", "-c", 'echo "progress: $1" >&2; exec systemctl try-restart -- "$@"', "sh", *group)
            remedy = f"see nines logs {self.host}, then run it again"
            self.site.stream(STAGE, self.host, command, ANSWER_S, code="UNIT-FAILED", remedy=remedy)
        self.completed("restarted")
        return groups is None, [name for group in groups or () for name in group]

    def _reboot(self, boot: str) -> None:
        began = time.monotonic()
        self.site.observer(Event("start", STAGE, "rebooting", self.host))
        self.site.shut_down(self.host, "reboot")
        self.await_boot(after=boot)
        self.site.observer(Event("done", STAGE, "rebooted", self.host, time.monotonic() - began))

    def await_boot(self, after: str = "") -> None:
        """Wait until the host responds from another boot than that one. Raises WaitError."""
        remedy = f"check the console of {self.host}, then run it again"
        self.site.wait(STAGE, BOOT_S, partial(self._not_booted, after), remedy)

    def _not_booted(self, before: str) -> str:
        # `is-system-running` tells a shutdown from a running system.
        script = 'test "$(systemctl is-system-running)" != stopping && systemctl is-active -q basic.target && cat "$1"'
        command = Command.shell(script, "sh", "/proc/sys/kernel/random/boot_id", timeout=15)
        with contextlib.suppress(HostError):
            return "" if self.site.run(self.host, command).strip() != before else f"{self.host} to shut down"
        # A container stays off after a reboot, and so does a host that was fenced.
        with contextlib.suppress(HostError):
            if isinstance(host := self.site.fleet[self.host], Power) and host.power() == "off":
                host.power_on()
        return f"{self.host} to boot"
