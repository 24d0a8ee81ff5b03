"""`--workload`: customers' operations during a drill, and their audits."""

from __future__ import annotations

import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Generator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from fournines.clients.verify.client import TripError, failures
from fournines.clients.workload.cycles import cycles
from fournines.clients.workload.history import History
from fournines.clients.workload.project import Project, open_project
from fournines.clients.workload.run import Members
from fournines.drills.audits import Verdict
from fournines.drills.faults import Fault
from fournines.drills.faults.power_loss import PowerLoss
from fournines.errors import DrillError, NinesError, one_line
from fournines.events import Event, Observer
from fournines.ops.maintain.site import Site
from fournines.ops.repair import scan
from fournines.polling import attempts
from fournines.services.recovery.findings import Scan

TIMEOUT_S = 420.0
"""For each wait. Nova waits 300 s for a lost port event before it fails a build."""
_POLL_S, _MEMBERS_POLL_S, _STAGE = 2.0, 0.5, "workload"


@dataclass(frozen=True, slots=True)
class Workload:
    seed: int
    before_heal: bool = False
    """Audit while the host is still off, as after a failure for good."""

    def check(self, fault: Fault) -> None:
        """Raises DrillError. Other faults heal by their own timers, or stop the cloud."""
        if self.before_heal and (fault.blocks or not isinstance(fault, PowerLoss)):
            raise DrillError(
                f"{fault.name} cannot be audited before the heal",
                "omit --audit-before-heal, or drill the power loss of one host",
                code="WORKLOAD-NEEDS-POWER-LOSS",
            )


class WorkloadRun:
    def __init__(
        self, options: Workload, project: Project, folder: Path, scan: Callable[[], Scan], observer: Observer
    ) -> None:
        self.options, self._project, self._scan, self._observer = options, project, scan, observer
        self._history = History(folder)
        self.members = Members(project.owner, self._history, options.seed)
        self._fault_at = 0.0
        self._excess_before: set[str] = set()

    def prepare(self) -> None:
        """Raises NinesError, or one of `failures()`."""
        if left := self._until_empty("the deletion of leftovers", self._project.delete_all):
            raise TripError(f"an earlier drill's {left[0]}")
        self._excess_before = {*self._excess()}
        cloud, deadline = self._project.owner.cloud, threading.Timer(TIMEOUT_S, self.members.give_up)
        deadline.start()
        try:
            boot = self._project.prepare_servers(self.members.add("setup")) if cloud.having("compute") else {}
        finally:
            deadline.cancel()
        self.members.advance(cycles(cloud, boot))
        if self._await_members():
            raise TripError(f"the first operations timed out after {TIMEOUT_S:g} s")

    def start(self) -> None:
        """Returns at the seeded moment of the fault."""
        self.members.resume()
        time.sleep(random.Random(self.options.seed).uniform(1, 5))  # noqa: S311 - not a secret
        self._fault_at = time.monotonic()

    def audit(self) -> list[Verdict]:
        """Waits for the operations, and empties the project."""
        self._observer(Event("start", _STAGE, "audits"))
        self.members.stop()
        self._await_members()
        self.members.give_up(wait=True)
        # After one timeout the verdict stands, and further waits would only delay the heal.
        stuck = [str(each) for each in self._history.entries("stuck")]
        timeout = TIMEOUT_S / 10 if stuck else TIMEOUT_S
        audits: Sequence[tuple[str, Callable[[], list[str]], str]] = (
            ("operations-ended", lambda: stuck or self._project.unfinished(), self._summary()),
            ("results-hold", self._contradictions, "every resource is as last reported"),
            ("owner-can-delete", self._project.delete_all, "the project is empty"),
            ("nothing-leaked", self._leaks, "quota usage, Placement and Ceph are as before"),
        )
        verdicts = [self._verdict(*each, timeout) for each in audits]
        self._observer(Event("done", _STAGE, ", ".join(f"{each.name} {each.verdict}" for each in verdicts)))
        return verdicts

    def _summary(self) -> str:
        ended = [each for each in self._history.entries() if each.end and each.end > self._fault_at]
        last = max((each.end or 0 for each in ended if each.start < self._fault_at), default=self._fault_at)
        counts = ", ".join(f"{count} {result}" for result, count in Counter(it.result for it in ended).most_common())
        seed, seconds = self.options.seed, last - self._fault_at
        return f"seed {seed}: {counts}; those in flight at the fault ended within {seconds:.0f} s"

    def _contradictions(self) -> list[str]:
        lost = [str(each) for each in self._history.entries("lost")]
        return lost or [text for member in self.members.all for text in member.contradictions()]

    def _leaks(self) -> list[str]:
        return [each for each in self._excess() if each not in self._excess_before]

    def _excess(self) -> list[str]:
        found = self._scan()
        for what, error in found.unreadable.items():
            raise TripError(f"{what}: {error}")
        quotas = [f"quota: {name} is {value}" for name, value in self._project.usage().items()]
        return quotas + [f"{each.kind} {each.id}" for each in found.findings if each.leaked]

    def _verdict(self, name: str, find: Callable[[], list[str]], fine: str, timeout: float) -> Verdict:
        try:
            found = self._until_empty(name, find, timeout)
        except (NinesError, *failures()) as error:
            return Verdict(name, "unknown", f"could not check: {one_line(error)}")
        more = f"; and {len(found) - 5} more" if len(found) > 5 else ""
        return Verdict(name, "fail", "; ".join(found[:5]) + more) if found else Verdict(name, "ok", fine)

    def _await_members(self) -> bool:
        """Returns whether it timed out."""
        for passed in attempts(TIMEOUT_S, _MEMBERS_POLL_S):
            if not self.members.busy():
                return False
            running = ", ".join(each.operation for each in self._history.entries("running"))
            self._observer(Event("wait", _STAGE, running, seconds=passed))
        return True

    def _until_empty(self, what: str, find: Callable[[], list[str]], timeout: float = TIMEOUT_S) -> list[str]:
        """Returns or raises as the last attempt does."""
        for passed in attempts(timeout, _POLL_S):
            try:
                if not (found := find()):
                    return []
            except (NinesError, *failures()) as error:
                found = [one_line(error)]
            self._observer(Event("wait", _STAGE, f"{what}: {found[0]}", seconds=passed))
        return find()


@contextmanager
def prepared(site: Site, options: Workload | None, folder: Path) -> Generator[WorkloadRun | None]:
    """Raises DrillError if the operations fail without a fault."""
    if options is None:
        yield None
        return
    site.observer(Event("start", _STAGE, f"seed {options.seed}"))
    with ExitStack() as stack:
        try:
            project = stack.enter_context(open_project(site.cloud, site.vault))
            run = WorkloadRun(options, project, folder, lambda: scan(site), site.observer)
            stack.callback(run.members.give_up)
            run.prepare()
        except failures() as error:
            raise DrillError(
                f"drill not started: the workload fails without a fault: {one_line(error)}",
                "see nines status and nines repair",
                code="WORKLOAD-NOT-READY",
            ) from error
        site.observer(Event("done", _STAGE, "the members are ready"))
        yield run
