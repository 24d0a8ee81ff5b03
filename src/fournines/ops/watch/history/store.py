"""The history of all probes. A thread saves it, so a slow, full or read-only disk never stops the metrics."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Generator
from pathlib import Path

from fournines.ops.watch.history import files
from fournines.ops.watch.history.budget import Period
from fournines.ops.watch.history.timeline import DAY_S, HOUR_S, Day, Span, Timeline, Totals, floor_to, merge

SAVE_EVERY_S = 1.0
_LAST_SAVE_S = 10.0
_DAMAGED, _UNSAVED = "WATCH-HISTORY-DAMAGED", "WATCH-HISTORY-UNSAVED"


class History:
    """Thread-safe, with one caller of `save`. Days are keyed by their midnight; old ones are held only as totals."""

    def __init__(self, folder: Path, clock: Callable[[], float] = time.time) -> None:
        """Load this year's files. The time in a damaged or unreadable one is unobserved."""
        self.folder, self._clock = folder, clock
        self._lock = threading.Lock()
        self._recent: dict[int, Day] = {}
        self._old: dict[int, dict[str, Totals]] = {}
        self._unsaved: dict[int, Day] = {}
        self._damage: dict[int, str] = {}
        self._save_error = ""
        self._hour = floor_to(clock(), HOUR_S)
        self._refresh()

    def add(self, probe: str, span: Span) -> None:
        with self._lock:
            for part in span.split(DAY_S):
                for days in (self._recent, self._unsaved):
                    merge(days.setdefault(floor_to(part.start, DAY_S), {}), {probe: Timeline.of(part)})

    def totals(self, midnight: int, end: int) -> dict[str, Totals]:
        """By probe, from a midnight until `end`, which is today."""
        found: dict[str, Totals] = {}
        with self._lock:
            for day in range(midnight, end, DAY_S):
                for probe, totals in (self._old.get(day) or _totals(self._recent.get(day, {}), end - day)).items():
                    found[probe] = found.get(probe, Totals()) + totals
        return found

    def spans(self, probe: str, start: int, end: int) -> list[Span]:
        """In order of time. Only for today and yesterday."""
        with self._lock:
            timelines = [(day, each[probe]) for day, each in self._recent.items() if probe in each]
        return sorted(span for day, each in timelines for span in each.between(start - day, end - day).spans(day))

    def warnings(self) -> list[str]:
        with self._lock:
            damage = [self._damage[day] for day in sorted(self._damage)]
        found = [self._save_error]
        if damage:
            more = f" and {len(damage) - 3} more" if len(damage) > 3 else ""
            found.append(
                f"damaged history in {self.folder}: {', '.join(damage[-3:])}{more}; "
                f"the lost time counts as not observed [{_DAMAGED}]"
            )
        return [text for text in found if text]

    def save(self) -> None:
        """Append the new spans; on failure, the next call retries. Once an hour, also compact and reread the files."""
        with self._lock:
            unsaved = {day: dict(timelines) for day, timelines in self._unsaved.items()}
        failure = ""
        for day, timelines in unsaved.items():
            try:
                files.append(self.folder, day, timelines)
            except OSError as error:
                failure = (
                    f"cannot write the history in {self.folder}: {error.strerror or error}; "
                    f"make it writable, or a restart loses the new results [{_UNSAVED}]"
                )
                continue
            with self._lock:
                changed = {
                    probe: each for probe, each in self._unsaved.pop(day).items() if each != timelines.get(probe)
                }
                if changed:
                    self._unsaved[day] = changed
        self._save_error = failure
        if (hour := floor_to(self._clock(), HOUR_S)) != self._hour:
            self._hour = hour
            self.compact()
            self._refresh()

    def compact(self) -> None:
        with self._lock:
            days = list(self._recent)
        for day in days:
            # An uncompacted file is only larger.
            with contextlib.suppress(OSError):
                files.compact(self.folder, day)

    def _refresh(self) -> None:
        """Read the days that are new or may have changed, since another watch may write to them too."""
        now = self._clock()
        today = floor_to(now, DAY_S)
        current = {today - DAY_S, today}
        with self._lock:
            unread = {*range(Period.year(now).start, today, DAY_S)} - {*self._old}
            days = {*unread, *current, *self._recent, *self._damage}
        for day in days:
            stored, damage = self._read(day)
            with self._lock:
                self._old.pop(day, None)
                self._damage.pop(day, None)
                if damage:
                    self._damage[day] = f"{files.path(self.folder, day).name} ({damage})"
                merge(self._recent.setdefault(day, {}), stored)
                if day not in current and day not in self._unsaved:
                    self._old[day] = _totals(self._recent.pop(day), DAY_S)
                elif self._recent[day] != stored:
                    # Restores the records of a file that was damaged or deleted during this run.
                    merge(self._unsaved.setdefault(day, {}), self._recent[day])

    def _read(self, day: int) -> tuple[Day, str]:
        try:
            stored, damaged = files.read(self.folder, day)
        except OSError as error:
            return {}, error.strerror or str(error)
        return stored, f"{len(damaged)} bad line{'s' if len(damaged) > 1 else ''}" if damaged else ""


def _totals(day: Day, seconds: int) -> dict[str, Totals]:
    return {probe: timeline.between(0, seconds).totals() for probe, timeline in day.items()}


@contextlib.contextmanager
def saved(history: History, report: Callable[[str], None]) -> Generator[History]:
    """Save during this block and at its end. `report` receives each warning when it first appears."""
    stopped = threading.Event()

    def save() -> None:
        reported: list[str] = []
        last = False
        while not last:
            last = stopped.wait(SAVE_EVERY_S)
            history.save()
            warnings = history.warnings()
            for warning in warnings:
                if warning not in reported:
                    # The log may be on the same full disk.
                    with contextlib.suppress(OSError):
                        report(f"warning: {warning}")
            reported = warnings
        history.compact()

    thread = threading.Thread(target=save, name="history", daemon=True)
    thread.start()
    try:
        yield history
    finally:
        stopped.set()
        thread.join(_LAST_SAVE_S)
