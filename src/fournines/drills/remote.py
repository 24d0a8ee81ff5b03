"""Runs a probe's program on a host, and copies its samples into the drill's sample file.

The protocol is that of the local prober (`fournines.clients.prober.processes`), so one fleet can hold both kinds. A
thread copies the samples. Its delays do not matter, because all timestamps are taken on the host.
"""

from __future__ import annotations

import json
import os
import queue
import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines.clients.prober.processes import ProberProcess
from fournines.clients.prober.run import Beat
from fournines.clients.prober.samples import Sample
from fournines.clients.probes import HostProbe
from fournines.clients.probes._remote import COMMAND, stdin_for
from fournines.drills.clock import Offset, Reading
from fournines.errors import DrillError
from fournines.hosts import Host

_READINGS = 9
_READING_S = 20
_TIMES = ("intended", "start", "end", "late")
DRAIN_S = 10
"""Extra time for the requests that are in flight at the stop."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Assignment:
    """A host probe with its schedule and its host."""

    probe: HostProbe
    beat: Beat
    host: Host


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteLedger:
    """A host probe's write ledger for the audits: the writes issued and acknowledged."""

    probe: str
    host: str
    request: Mapping[str, Any]
    entries: tuple[tuple[int, int, int], ...]
    """(slot, acknowledged, issued)"""


class HostProber(ProberProcess):
    """A probe's program running on a host."""

    def __init__(self, assignment: Assignment, samples: Path, errors: Path, first: float) -> None:
        """Start the program. `first`: the delay of its first request. Raises HostError if the host is down."""
        beat = assignment.beat
        self._assignment = assignment
        self._first = first
        self._offset = Offset(0.0, 0.0)
        self._messages: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()
        schedule = {"interval_s": beat.interval_s, "deadline_s": beat.deadline_s, "drain_s": beat.deadline_s + DRAIN_S}
        self.request: Mapping[str, Any] = {**assignment.probe.request(), **schedule}
        self.uncertain_s = 0.0
        name = f"{assignment.probe.name} on {assignment.host.name}"
        super().__init__(assignment.host.argv(COMMAND), errors, name, code="DRILL-HOST-PROBE-FAILED")
        self._pump = threading.Thread(target=self._follow, args=(samples,), daemon=True)
        self._pump.start()
        self._write(stdin_for(assignment.probe.program, self.request))

    def synchronise(self) -> None:
        """Measure the host's clock offset. Raises DrillError when the program does not respond."""
        self._offset = self._measure()
        self.uncertain_s = self._offset.uncertain_s

    def begin(self, t0: float) -> None:
        self.send(t0=t0 + self._first + self._offset.seconds)

    def no_more(self) -> None:
        self.uncertain_s = self._offset.against(self._measure())
        super().no_more()

    def receive(self, key: str, timeout: float) -> Any:
        """The value of `key` in the program's next message other than a sample. Waits at most `timeout` seconds."""
        try:
            data = self._messages.get(timeout=timeout)
        except queue.Empty:
            raise DrillError(
                f"{self._name} timed out after {timeout:g} s waiting for '{key}'",
                f"see nines status and {self._errors}",
                code=self._code,
            ) from None
        if data is None:
            raise self._died()
        if key not in data:
            raise DrillError(
                f"{self._name} could not start: {data.get('failed', data)}", "see nines status", code=self._code
            )
        return data[key]

    def books(self, ended: Mapping[str, Any]) -> WriteLedger:
        """The write ledger in the program's final message."""
        entries = tuple((int(slot), int(acked), int(issued)) for slot, acked, issued in ended["books"])
        return WriteLedger(
            probe=self._assignment.probe.name, host=self._assignment.host.name, request=self.request, entries=entries
        )

    def _kill(self) -> None:
        super()._kill()
        self._pump.join(5)

    def _measure(self) -> Offset:
        readings: list[Reading] = []
        for number in range(_READINGS):
            sent_at = time.monotonic()
            self.send(clock=number)
            answer = self.receive("clock", _READING_S)
            readings.append(Reading(sent_at, float(answer["here"]), float(answer["heard"])))
        return Offset.of(readings)

    def _follow(self, samples: Path) -> None:
        """Copy samples and queue other messages, until the program's output ends."""
        file = os.open(samples, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        try:
            for line in self._stdout:
                now = time.monotonic()
                try:
                    message: dict[str, Any] = json.loads(line)
                except ValueError:
                    message = {"failed": f"invalid output: {line[:200].decode(errors='replace').strip()}"}
                if "sample" in message:
                    data = self._converted(message["sample"]).as_line().encode() + b"\n"
                    while data:
                        data = data[os.write(file, data) :]
                elif "clock" in message:
                    self._messages.put({"clock": {"here": message["here"], "heard": now}})
                else:
                    self._messages.put(message)
        finally:
            os.close(file)
            self._messages.put(None)

    def _converted(self, sample: dict[str, Any]) -> Sample:
        ours: dict[str, Any] = {"probe": self._assignment.probe.name}
        ours |= {key: sample[key] - self._offset.seconds for key in _TIMES if key in sample}
        return Sample(**(sample | ours))
