"""Base class for faults of one daemon: any that a service declares, or one that a subclass fixes."""

from __future__ import annotations

import copy
import difflib
from collections.abc import Iterator, Sequence

from fournines.drills.faults import Fault
from fournines.errors import DrillError
from fournines.hosts import Host, run
from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.model.cloud import Host as Specified
from fournines.model.columns import Letter
from fournines.services import daemons, service_as
from fournines.services.protocols import Supervised

_RUNNING = 'systemctl list-units --plain --no-legend --state=running "$1" | head -n 1 | cut -d " " -f 1'
FIND_UNIT = f"""
unit=$({_RUNNING})
[ -n "$unit" ] || {{ echo "$1 is not running" >&2; exit 1; }}
"""
"""Shell fragment that sets `unit` to the first running unit that matches `$1`, or fails."""


class DaemonFault(Fault):
    """Affects one unit on each target."""

    subject: str = ""
    """The daemon or service name in the target."""
    units: str = ""
    """Unit pattern. The fault hits one running match, the heal covers all enabled ones. Empty: set by `aimed`."""

    @property
    def kind(self) -> str:
        return f"{self.name} {self.subject}".rstrip()

    @property
    def injures(self) -> bool:
        return True

    def aimed(self, target: str) -> Fault:
        """Take the daemon from `target`, unless the subclass fixes one.

        The target starts with a daemon, or a service for its main daemon: `nova-conductor`, `rabbitmq:primary`.
        """
        if self.units:
            return self
        subject = target.partition(":")[0]
        known = daemons(cell) if (cell := cells.cell_of(subject)) else daemons()
        if subject not in known:
            near = difflib.get_close_matches(subject, known, n=1)
            hint = f"did you mean {near[0]}?" if near else f"for example: {self.name} --target galera:primary"
            raise DrillError(f"{self.name} needs a daemon, and {subject} is not one", hint, code="TARGET-NOT-A-DAEMON")
        service, unit = known[subject]
        aimed = copy.copy(self)
        aimed.subject = subject
        aimed.units, aimed.service, aimed.letter = (
            unit,
            service.name,
            self.letter_of(Supervised.of(service).fault_class(unit)),
        )
        aimed.stops = "" if unit in Supervised.of(service).helpers else service.name
        return aimed

    def clashes(self, other: Fault) -> bool:
        """Two faults on one daemon clash: the second finds it down, and healing one restarts it under the other."""
        same = isinstance(other, DaemonFault) and self.units == other.units
        return same or super().clashes(other)

    def choices(self, cloud: Cloud) -> Sequence[Sequence[str]]:
        """For each eligible daemon: its member on each host, and its primary if it has one."""
        found: dict[Letter, list[str]] = {}
        for name, hosts in self.subjects(cloud) if not self.units else ():
            service, unit = daemons(*cloud.cells)[name]
            members = [*(["primary"] if Supervised.of(service).primary else []), *(host.name for host in hosts)]
            found.setdefault(self.letter_of(Supervised.of(service).fault_class(unit)), []).extend(
                f"{name}:{each}" for each in members
            )
        return [targets for _, targets in sorted(found.items())]

    def subjects(self, cloud: Cloud) -> Iterator[tuple[str, Sequence[Specified]]]:
        """(name, hosts) of every daemon that the cloud itself runs, without aliases."""
        for name, (service, unit) in daemons(*cloud.cells).items():
            placement = cloud.services.get(service.name)
            alias = cells.service_of(name) != unit.removesuffix(".service").removesuffix("@*")
            if (
                not alias
                and placement is not None
                and placement.hosts
                and unit in service_as(cloud, service.name, Supervised).units(cloud)
            ):
                yield name, placement.hosts

    def letter_of(self, fault_class: Letter) -> Letter:
        """This fault's class, for a daemon whose crash has `fault_class`."""
        return fault_class

    def possible(self, targets: Sequence[Host]) -> None:
        for host in targets:
            if not run(host, ["sh", "-c", _RUNNING, "nines", self.units]).strip():
                raise DrillError(
                    f"{self.units} is not running on {host.name}",
                    "choose a host on which it runs",
                    code="TARGET-NOT-RUNNING",
                )
