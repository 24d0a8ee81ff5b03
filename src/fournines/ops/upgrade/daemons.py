"""Stops, starts and restarts OpenStack's daemons, whether systemd or Pacemaker runs them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property

from fournines.deploy.driver import StageDriver
from fournines.deploy.rolling.phase import Phase, Restart
from fournines.model.resources import Unit
from fournines.model.steps import Command, HostPart
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.pacemaker import managed


@dataclass(frozen=True)
class Daemons:
    """Those of one service on one host. The methods are idempotent, and raise HostError."""

    site: Site
    driver: StageDriver
    host: str

    @property
    def part(self) -> HostPart:
        return self.driver.parts[self.host]

    @property
    def units(self) -> list[str]:
        return [*self._of_systemd, *self._of_pacemaker]

    @cached_property
    def moving(self) -> list[str]:
        """The units that run on one host at a time."""
        return self._of_pacemaker if self.site.cloud.services[self._service].strategy.moves else []

    @cached_property
    def stationary(self) -> list[str]:
        return [unit for unit in self.units if unit not in self.moving]

    def interruption(self, units: Collection[str]) -> Restart:
        return Restart(self.driver, self.part, units)

    def stop(self, units: Collection[str]) -> None:
        """Pacemaker runs its units elsewhere, and not here until `start`."""
        self._pacemaker("ban", [unit for unit in self._of_pacemaker if unit in units])
        self._systemd("stop", units)

    def start(self, units: Collection[str]) -> None:
        self._systemd("start", units)
        self._pacemaker("clear", [unit for unit in self._of_pacemaker if unit in units])

    def restart(self, units: Collection[str]) -> None:
        """Also if their files are unchanged. Our agents do not take a restart in place for a failure."""
        script = 'echo "progress: $1" >&2; exec systemctl "$0" -- "$@"'
        for action, own in (("restart", self._of_systemd), ("try-restart", self._of_pacemaker)):
            if chosen := [unit for unit in own if unit in units]:
                self._stream("restart", chosen, ("sh", "-c", script, action, *chosen))

    def is_active(self) -> bool:
        """Whether `moving` run on this host."""
        argv = ("systemctl", "show", "--property=ActiveState", "--value", "--", *self.moving)
        states = self.site.run(self.host, Command(argv=argv, timeout=120)).split()
        return not {*states} <= {"inactive", "failed"}

    @property
    def _service(self) -> str:
        return self.driver.stage.name

    @cached_property
    def _of_systemd(self) -> list[str]:
        declared = (each.name for each in self.part.resources if isinstance(each, Unit) and each.running)
        return [name for name in declared if name in catalogue()[self._service].log_units]

    @cached_property
    def _of_pacemaker(self) -> list[str]:
        return [each.name for each in self.part.resources if isinstance(each, Unit) and each.managed]

    def _systemd(self, action: str, units: Collection[str]) -> None:
        if actions := {unit: action for unit in self._of_systemd if unit in units}:
            self.driver.act(self.part, actions)

    def _pacemaker(self, action: str, units: Sequence[str]) -> None:
        if units:
            # The program of a killed run may still be working.
            program = ("flock", "/run/fournines-pacemaker-units", "python3", "-ISc", on_host("pacemaker_units.py"))
            names = (unit.removesuffix(".service") for unit in units)
            self._stream(action, units, (*program, action, self.host, f"{self.driver.stage.timeout:g}", *names))

    def _stream(self, action: str, units: Sequence[str], command: Sequence[str]) -> None:
        self.driver.emit("change", f"{action} {', '.join(units)}", self.host)
        remedy = f"see nines status and nines logs {self.host} {self._service}, then run it again"
        timeout = self.driver.stage.timeout + ANSWER_S
        self.site.stream(self._service, self.host, command, timeout, code="UNIT-FAILED", remedy=remedy)


def failover_restart(site: Site, driver: StageDriver, name: str) -> Iterable[Phase]:
    """The phase that restarts a service's active/backup daemons where they run now, if any. Raises HostError."""
    members = {host: each for host in driver.parts if (each := Daemons(site, driver, host)).moving}
    if members:
        yield Phase(
            name=f"{name} {driver.stage.name}",
            hosts=[host for host, each in members.items() if each.is_active()],
            restarts=lambda host: [members[host].interruption(members[host].moving)],
            work=lambda host: members[host].restart(members[host].moving),
            outage=members if managed.moves(site.cloud, driver.stage.name) else (),
        )
