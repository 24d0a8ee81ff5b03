"""The open-loop API prober, run as its own process: `python -m fournines.clients.prober.run`.

The protocol is JSON lines. Standard input carries a `Plan` (not an argument, since it has a password), then
`{"t0": T0}`. EOF means stop, so the prober also stops when its parent dies. Standard output carries `{"ready": true}`
once there is a token (a continuous prober also starts without one) and `{"ended": {...}}` after the stop; or
`{"failed": "why"}`. Samples are appended to the plan's file as they complete.

Request k of a probe is scheduled at T0 + offset + k * interval. Each request is its own task, and none is skipped
because earlier ones are pending. A late request starts at once and the delay counts as latency, as it would for a real
client. Resources that a request created are deleted after its sample is written, and a stop waits for that too.

An infrequent probe would detect the end of an outage late, so it sends extra requests as `follow_up.py` decides. A
guest probe does so only while connections to the guest fail, since more requests would overload a guest that is merely
slow. A continuous prober never does, because they would skew its error ratios.

At 100 requests a second, a request costs 2.6 ms of CPU on a fresh connection and 1.2 ms on a keep-alive one. At 1,000 a
second it costs 0.5 ms, since one loop iteration serves several (`scripts/bench prober`; more on a loaded machine).
Higher rates use more processes: of n shards, shard i sends the requests with k % n == i.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import json
import os
import queue
import resource
import signal
import sys
import threading
from collections import deque
from collections.abc import Generator, Mapping
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import aiohttp

from fournines.clients.canaries import probe_named
from fournines.clients.prober.follow_up import FOLLOW_UP_S, FollowUp
from fournines.clients.prober.samples import Sample
from fournines.clients.probes import (
    Api,
    ApiProbe,
    Connections,
    HostProbe,
    Probe,
    ProbeError,
    Session,
    describe,
)
from fournines.clients.probes._cleanup import undo

HEARTBEAT_S = 0.02
STALL_S = 0.1
_WARM = 6
"""Warm-up requests per read probe: two for each of three controllers."""
_WARM_AT_ONCE = 2
"""Probes. All at once overload a busy Keystone, the APIs retry their validations, and the baseline starts in that."""
_WARM_ONE_S, _WARM_S = 20, 50
_REFRESH_S = 1.0
UNDO_S = 60
"""The timeout for deleting the resources that one request created."""
_SPREAD_S = 10
"""The probes' first requests are staggered over at most this long, so that infrequent probes do not start late. With a
spread far below their intervals they would always fire together, and queue on slow cores."""
_STALLS = 10_000
"""The most stalls that are recorded, which bounds the memory of a continuous prober."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Beat:
    """One probe and its schedule."""

    probe: str
    interval_s: float
    deadline_s: float

    @classmethod
    def of(cls, probe: Probe, speed: float = 1) -> Beat:
        """The probe's schedule, at `speed` times its default rate.

        Disk probes are never slowed down: a 2 s stall budget cannot be measured with a sample every 1.4 s.
        """
        if isinstance(probe, HostProbe):
            speed = max(1, speed)
        return cls(probe=probe.name, interval_s=probe.interval_s / speed, deadline_s=probe.deadline_s)


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The configuration of a prober."""

    api: Api
    beats: tuple[Beat, ...]
    samples: Path
    """Shards append to one file."""
    connections: Connections = "fresh"
    shard: int = 0
    shards: int = 1
    continuous: bool = False
    """The prober runs indefinitely, and a failure to get a token is a measurement instead of an error."""

    def as_line(self) -> str:
        return json.dumps(asdict(self) | {"samples": str(self.samples)}) + "\n"

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Plan:
        return cls(
            api=replace(
                Api(**data["api"]), **{key: tuple(data["api"].get(key, ())) for key in ("name_servers", "vaults")}
            ),
            beats=tuple(Beat(**beat) for beat in data["beats"]),
            samples=Path(data["samples"]),
            connections=data["connections"],
            shard=data["shard"],
            shards=data["shards"],
            continuous=data["continuous"],
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Ended:
    """The final report of one process."""

    stalls: tuple[tuple[float, float], ...]
    """(start, duration) of each event loop stall over 0.1 s."""
    open_max: int
    """The peak number of concurrent requests."""
    cpu_s: float
    """CPU time used."""


class _Writer:
    """Appends lines from its own thread, so that a slow disk cannot delay a request."""

    def __init__(self, path: Path) -> None:
        self._file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        self._lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="writer")
        self._thread.start()

    def put(self, line: str) -> None:
        self._lines.put(line)

    def close(self) -> None:
        self._lines.put(None)
        self._thread.join()
        os.close(self._file)

    def _run(self) -> None:
        while (line := self._lines.get()) is not None:
            # One write per line: shards share the file, and appends are atomic.
            data = line.encode() + b"\n"
            while data:
                data = data[os.write(self._file, data) :]


class Prober:
    """Runs the probes until stopped. All times are the event loop's, which is CLOCK_MONOTONIC."""

    def __init__(self, session: Session, plan: Plan, writer: _Writer) -> None:
        self._session = session
        self._plan = plan
        self._writer = writer
        self._stop = asyncio.Event()
        self._open: set[asyncio.Task[None]] = set()
        self._open_max = 0
        probes = [probe_named(beat.probe) for beat in plan.beats]
        self._follow_up = FollowUp({probe.name: probe.service for probe in probes if not probe.guest_path})
        self._stalls: deque[tuple[float, float]] = deque(maxlen=_STALLS)

    def stop(self) -> None:
        self._stop.set()

    async def run(self, t0: float) -> Ended:
        """Probe from `t0` until `stop`, then wait for pending requests and their cleanup."""
        beats = self._plan.beats
        loops = [
            asyncio.create_task(self._beat(beat, t0 + min(beat.interval_s, _SPREAD_S) * index / len(beats)))
            for index, beat in enumerate(beats)
        ]
        if self._plan.continuous:
            loops.append(asyncio.create_task(self._refresh()))
        heartbeat = asyncio.create_task(self._heartbeat())
        stopped = asyncio.create_task(self._stop.wait())
        # A loop only ends on its own because of a bug, which must not look like an absence of failures.
        done, _ = await asyncio.wait([stopped, heartbeat, *loops], return_when=asyncio.FIRST_COMPLETED)
        for task in [stopped, *loops]:
            task.cancel()
        while self._open:
            await asyncio.wait(self._open)
        heartbeat.cancel()
        for task in done:
            task.result()
        usage = resource.getrusage(resource.RUSAGE_SELF)
        stalls = tuple((round(when, 6), round(length, 6)) for when, length in self._stalls)
        return Ended(stalls=stalls, open_max=self._open_max, cpu_s=round(usage.ru_utime + usage.ru_stime, 3))

    async def _beat(self, beat: Beat, first: float) -> None:
        loop, probe, shards = asyncio.get_running_loop(), probe_named(beat.probe), self._plan.shards
        seq = turn = self._plan.shard
        task: asyncio.Task[None] | None = None
        # No follow-ups for costly probes, or where error ratios are counted. Shards already probe often enough.
        follows_up = not (probe.creates_resources or self._plan.continuous or shards > 1)
        while True:
            due = first + turn * beat.interval_s
            intended = await self._next(probe, due, task) if follows_up else due
            if (early := intended - loop.time()) > 0:
                await asyncio.sleep(early)
            regular = intended == due
            self._follow_up.started(beat.probe, intended, regular)
            turn += shards if regular else 0
            task = asyncio.create_task(self._attempt(probe, beat, seq, intended))
            self._open.add(task)
            self._open_max = max(self._open_max, len(self._open))
            task.add_done_callback(self._open.discard)
            seq += shards

    async def _next(self, probe: ApiProbe, due: float, latest: asyncio.Task[None] | None) -> float:
        """The time of the next request: `due`, or earlier for a follow-up."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        while due - loop.time() > FOLLOW_UP_S:
            await asyncio.sleep(FOLLOW_UP_S)
            pending = latest is not None and not latest.done()
            unreached = probe.guest_path and pending and self._session.guest_reached < began
            if unreached or self._follow_up.due(probe.name, loop.time()):
                return loop.time()
        return due

    async def _attempt(self, probe: ApiProbe, beat: Beat, seq: int, intended: float) -> None:
        loop = asyncio.get_running_loop()
        start = loop.time()
        error, detail, ack = None, None, None
        try:
            async with asyncio.timeout_at(intended + beat.deadline_s):
                ack = await probe.once(self._session, seq)
        except Exception as caught:
            error, detail = describe(caught)
        end = loop.time()
        if error is None and end - intended > beat.deadline_s:
            error, detail = "deadline", "responded after the deadline"
        sample = Sample(
            probe=beat.probe,
            seq=seq,
            intended=intended,
            start=start,
            end=end,
            ok=error is None,
            error=error,
            detail=detail[:300] if detail else None,
            ack=ack,
        )
        self._writer.put(sample.as_line())
        self._follow_up.ended(sample)
        if probe.creates_resources:
            # The drill deletes or reports any leftovers.
            with contextlib.suppress(ProbeError, aiohttp.ClientError, OSError):
                async with asyncio.timeout(UNDO_S):
                    await undo(self._session, seq)

    async def _refresh(self) -> None:
        while True:
            self._session.refresh()
            await asyncio.sleep(_REFRESH_S)

    async def _heartbeat(self) -> None:
        """Detect event loop stalls, also between requests."""
        loop = asyncio.get_running_loop()
        while True:
            due = loop.time() + HEARTBEAT_S
            await asyncio.sleep(HEARTBEAT_S)
            if (late := loop.time() - due) > STALL_S:
                self._stalls.append((due, late))


def _raise_priority() -> None:
    """Raise the file limit and the CPU priority as far as permitted, since a lab shares this machine's cores."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with contextlib.suppress(OSError):
        os.setpriority(os.PRIO_PROCESS, 0, -15)
    # With autogroup scheduling, nice values only apply within a session.
    with contextlib.suppress(OSError):
        Path("/proc/self/autogroup").write_text("-15")


@contextlib.contextmanager
def _frozen_gc() -> Generator[None]:
    """Avoid long GC pauses by freezing the objects created so far."""
    gc.collect()
    gc.freeze()
    yield
    gc.unfreeze()


def _send(**data: object) -> None:
    print(json.dumps(data), flush=True)


class _Input:
    """Reads lines from standard input without Python's buffered reader."""

    def __init__(self) -> None:
        self._rest = b""

    def line(self) -> bytes:
        """The next line; empty at the end of the input."""
        while b"\n" not in self._rest:
            more = os.read(0, 65536)
            if not more:
                return b""
            self._rest += more
        line, _, self._rest = self._rest.partition(b"\n")
        return line


async def _main(plan: Plan, stdin: _Input) -> None:
    try:
        session = Session(plan.api, plan.connections)
    except OSError as error:
        _report_failure(error)
        return
    async with session:
        try:
            await session.prepare(deadline_s=10)
            if not plan.api.auth:
                await _warm(session, plan)
        except Exception as error:
            if not plan.continuous:
                _report_failure(error)
                return
        await _probe(session, plan, stdin)


def _report_failure(error: Exception) -> None:
    kind, detail = describe(error)
    _send(failed=f"authentication failed: {kind} {detail or error}".strip())


async def _probe(session: Session, plan: Plan, stdin: _Input) -> None:
    _send(ready=True)
    line = await asyncio.to_thread(stdin.line)
    if not line:
        return
    loop = asyncio.get_running_loop()
    writer = _Writer(plan.samples)
    try:
        prober = Prober(session, plan, writer)
        threading.Thread(target=_stop_at_eof, args=(stdin, loop, prober), daemon=True).start()
        with _frozen_gc():
            ended = await prober.run(float(json.loads(line)["t0"]))
    finally:
        writer.close()
    _send(ended=asdict(ended))


async def _warm(session: Session, plan: Plan) -> None:
    """Warm the token caches before the run: a service validates an unseen token with Keystone.

    Only read probes are used, since a write would have no sample to account for it. Failures show up in the baseline.
    """

    slots = asyncio.Semaphore(_WARM_AT_ONCE)

    async def warm_up(probe: ApiProbe) -> None:
        async with slots, asyncio.timeout(_WARM_ONE_S):
            for seq in range(_WARM):
                await probe.once(session, seq)

    every = [probe_named(beat.probe) for beat in plan.beats]
    reads = [probe for probe in every if not (probe.writes or probe.creates_resources)]
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_WARM_S):
            await asyncio.gather(*(warm_up(probe) for probe in reads), return_exceptions=True)


def _stop_at_eof(stdin: _Input, loop: asyncio.AbstractEventLoop, prober: Prober) -> None:
    while stdin.line():
        pass
    with contextlib.suppress(RuntimeError):  # the loop is already closed
        loop.call_soon_threadsafe(prober.stop)


def main() -> int:
    # The drill handles terminal signals, and stops the prober after healing its fault.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    _raise_priority()
    stdin = _Input()
    plan = Plan.from_data(json.loads(stdin.line()))
    asyncio.run(_main(plan, stdin))
    return 0


if __name__ == "__main__":
    sys.exit(main())
