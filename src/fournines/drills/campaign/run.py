"""The main loop of a campaign. All access to the cloud is injected.

A campaign ends at its limit or on a violation. After a violation the cloud is left untouched for inspection. A campaign
stops, and can be resumed, after several consecutive inconclusive drills or on a signal.
"""

from __future__ import annotations

import contextlib
import shutil
import time
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

from fournines.drills.campaign.choice import Choice, Planned
from fournines.drills.campaign.folder import DrillFolder, Folder
from fournines.drills.campaign.outcome import KILLED, Outcome
from fournines.drills.faults import named
from fournines.drills.heal_guard import always_healed
from fournines.errors import NinesError
from fournines.state import write_private

MAX_INCONCLUSIVE = 3
"""This many consecutive inconclusive drills stop a campaign."""
BACKOFF_S = (60.0, 300.0)
"""Pauses after the first and the second inconclusive drill. CPU contention or a reboot can last minutes; without a
pause, three drills would fail within seconds."""

MIN_FREE_BYTES = 1_000_000_000
"""Free disk space required for a drill. One drill writes up to 10 MB, and a lab's disks share the file system."""


@dataclass(frozen=True, slots=True)
class Limits:
    """A campaign ends at whichever limit it reaches first. None is no limit."""

    drills: int | None
    """Interrupted drills do not count."""
    seconds: float | None
    """Time between an interruption and the resume does not count."""


@dataclass(frozen=True, slots=True)
class Ending:
    """Why the loop returned."""

    how: Literal["done", "violation", "stopped"]
    """A `stopped` campaign can be resumed."""
    why: str

    def exit_code(self, outcomes: Sequence[Outcome]) -> int:
        """0: success. 1: a violation, an inconclusive audit, or stopped early. 7: no drill was conclusive."""
        results = {outcome.result for outcome in outcomes}
        if self.how == "violation":
            return 1
        if "ok" not in results:
            return 7
        return 1 if self.how == "stopped" or "unknown" in results else 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Campaign:
    """A new or resumed campaign."""

    folder: Folder
    choice: Choice
    limits: Limits
    drill: Callable[[Planned, DrillFolder], None]
    """Runs a drill and writes its report and logs to the folder, or raises. Heals on every exit path."""
    heal: Callable[[str, str], None]
    """Undoes a fault, given its name and target, on all hosts. Idempotent. Raises NinesError."""
    on_outcome: Callable[[Outcome], None]
    clock: Callable[[], float] = time.monotonic
    pause: Callable[[float], None] = time.sleep
    changed: Callable[[], bool] = lambda: False
    """Whether the cloud file changed since this process started. Results of two configurations cannot be pooled."""

    def __call__(self) -> Ending:
        """Blocks. SIGINT, SIGTERM and SIGHUP raise KeyboardInterrupt once the drill has healed.

        Raises LockedError if another process runs this campaign, and NinesError if the fault of a killed drill cannot
        be healed or an evidence file is broken.
        """
        with self.folder.locked(), always_healed(lambda: None):
            heal_killed(self.folder, self.heal)
            before = list(self.folder.outcomes)
            if violations := [outcome for outcome in before if outcome.result == "fail"]:
                return self._end("violation", _violation(violations[0]))
            last = max((drill.number for drill in self.folder.drills), default=0)
            interrupted = sum(outcome.interrupted for outcome in before)
            since = self.clock() - sum(outcome.seconds for outcome in before)
            inconclusive: list[Outcome] = []
            for planned in self.choice.after(last):
                if self.limits.drills is not None and planned.number > self.limits.drills + interrupted:
                    break
                if self.limits.seconds is not None and self.clock() - since >= self.limits.seconds:
                    return self._end("done", "time limit reached")
                if inconclusive:
                    self.pause(BACKOFF_S[len(inconclusive) - 1])
                if self.changed():
                    return Ending("stopped", "the cloud file changed during the campaign")
                if (free := shutil.disk_usage(self.folder.path).free) < MIN_FREE_BYTES:
                    return Ending("stopped", f"only {free / 1e9:.1f} GB free for evidence at {self.folder.path}")
                outcome = self._run_drill(planned)
                self.on_outcome(outcome)
                if outcome.result == "fail":
                    return self._end("violation", _violation(outcome))
                inconclusive = [] if outcome.conclusive else [*inconclusive, outcome]
                if len(inconclusive) == MAX_INCONCLUSIVE:
                    reasons = "; ".join(f"{each.number} {each.result}: {each.why}" for each in inconclusive)
                    return Ending("stopped", f"{MAX_INCONCLUSIVE} consecutive drills were inconclusive: {reasons}")
            return self._end("done", "drill count reached")

    def _run_drill(self, planned: Planned) -> Outcome:
        drill = self.folder.begin(planned, named(planned.fault).aimed(planned.target).letter)
        try:
            self.drill(planned, drill)
        except Exception as error:
            message = str(error)
            if not isinstance(error, NinesError):
                # One bug in nines does not stop an unattended campaign; it counts as an inconclusive drill.
                write_private(drill.path / "defect.txt", traceback.format_exc())
                message = f"{message or 'no message'} (a bug in nines, see defect.txt)"
            drill.record_error(type(error).__name__, message)
            # The next drill waits for a healthy cloud, and so detects a failed heal.
            with contextlib.suppress(NinesError):
                self.heal(planned.fault, planned.target)
        except BaseException as error:
            # If the heal failed, record no error: a resume then treats the drill as killed and heals it first.
            if error.__cause__ is None:
                drill.record_error(type(error).__name__, str(error) or "nines was interrupted")
            raise
        outcome = drill.outcome
        if outcome is None:
            raise LookupError(f"drill {planned.number} left neither a report nor an error")
        return outcome

    def _end(self, how: Literal["done", "violation"], why: str) -> Ending:
        self.folder.end(why)
        return Ending(how, why)


def heal_killed(folder: Folder, heal: Callable[[str, str], None]) -> None:
    """Heal the faults of killed drills and record the kills. Idempotent. Raises NinesError."""
    for drill in folder.drills:
        if drill.outcome is None:
            heal(drill.plan.fault, drill.plan.target)
            drill.record_error(KILLED, "nines was killed during this drill")


def _violation(outcome: Outcome) -> str:
    return f"violation: drill {outcome.number}, {outcome.fault} on {outcome.target}: {outcome.why}"
