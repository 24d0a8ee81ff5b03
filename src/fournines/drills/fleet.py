"""Starts and stops a drill's probers, both local processes and programs on hosts, and follows their samples."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from typing import Self

from fournines.clients.prober.processes import READY_S, Processes
from fournines.clients.prober.run import UNDO_S, Beat, Plan
from fournines.clients.prober.samples import Noise, Sample, parse, read
from fournines.clients.probes import api_probe
from fournines.drills.remote import Assignment, HostProber, WriteLedger


class ProbeFleet:
    """The running probers. A context manager that terminates them on exit."""

    def __init__(self, plan: Plan, assignments: Sequence[Assignment] = ()) -> None:
        """Start the probers.

        Raises DrillError when one does not get ready (rejected credentials, missing CA), and HostError when an
        assigned host is known to be down.
        """
        self.plan = plan
        self.books: tuple[WriteLedger, ...] = ()
        """The write ledgers of the host probers, set by `stop`."""
        self._tail = b""
        self._offset = 0
        plan.samples.touch(mode=0o600)
        self._remote: list[HostProber] = []
        with ExitStack() as started:
            for index, assignment in enumerate(assignments):
                first = assignment.beat.interval_s * index / len(assignments)
                name = f"{assignment.probe.name}.err"
                self._remote.append(HostProber(assignment, plan.samples, plan.samples.with_name(name), first))
                started.callback(self._remote[-1].end)
            self._local = Processes(plan)
            started.callback(self._local.end)
            for program in self._remote:
                program.receive("ready", READY_S)
                program.synchronise()
            self.t0 = self._local.begin()
            for program in self._remote:
                program.begin(self.t0)
            self._started = started.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._started.close()

    @property
    def pids(self) -> list[int]:
        return [*self._local.pids, *(program.pid for program in self._remote)]

    def new_samples(self) -> list[Sample]:
        """The samples completed since the last call. Raises DrillError when a prober has died."""
        for each in (self._local, *self._remote):
            each.check()
        with self.plan.samples.open("rb") as file:
            file.seek(self._offset)
            data = file.read()
        self._offset += len(data)
        *lines, self._tail = (self._tail + data).split(b"\n")
        return list(parse(line.decode() for line in lines))

    def stop(self) -> Noise:
        """Stop issuing requests, then wait for open ones to finish and for their resources to be deleted.

        Raises DrillError when a prober does not exit.
        """
        for each in (self._local, *self._remote):
            each.no_more()
        timeout = max(_longest(beat) for beat in self.plan.beats) + 15
        summaries = self._local.ended(timeout)
        ended = [(program, program.receive("ended", timeout)) for program in self._remote]
        self.books = tuple(program.books(end) for program, end in ended if end["books"])
        summaries = [*summaries, *(end for _, end in ended)]
        return Noise.of(
            read(self.plan.samples),
            stalls=tuple(sorted((float(when), float(length)) for end in summaries for when, length in end["stalls"])),
            open_max=sum(end["open_max"] for end in summaries),
            cpu_s=round(sum(end["cpu_s"] for end in summaries), 3),
            clock_s=max([program.uncertain_s for program in self._remote], default=0.0),
        )


def _longest(beat: Beat) -> float:
    """The longest time that a request can take, including its cleanup."""
    return beat.deadline_s + (UNDO_S if api_probe(beat.probe).creates_resources else 0)
