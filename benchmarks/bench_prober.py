"""Prober benchmark without a cloud (see scripts/bench): the real prober processes against a loopback server.

The server is a separate asyncio process, pinned to the last core, with a TLS certificate from a fournines CA. It only
finds the end of each request and sends a canned response. Its CPU use is reported: near 100 %, the server is the
bottleneck and the result says nothing about the prober.

    scripts/bench prober [SECONDS]     duration of each run; default 20
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import secrets
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from pathlib import Path

from fournines.clients.prober import samples as sampled
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import Api, Connections
from fournines.drills.fleet import ProbeFleet
from fournines.state import Vault

TICK_S = 1 / os.sysconf("SC_CLK_TCK")
PROBES = ("token", "read")
"""Each gets half of the requests: a POST, and a GET that returns 5 KB of JSON."""
DEADLINE_S = 5.0
END_S = 1.0
"""Extra run time whose requests do not count as missed, since a lagging prober is stopped before it sends them."""
OVERLOAD_S = 5.0
MS = 1000
CONTENT = re.compile(rb"(?i)\r\ncontent-length: *(\d+)")
CLOSE = re.compile(rb"(?i)\r\nconnection: *close")


@dataclass(frozen=True, slots=True)
class Run:
    """The result of one prober run."""

    due: int
    missed: int
    samples: Sequence[Sample]
    noise: Noise
    processes: int
    cpu_s: float
    """The prober's CPU time since its first request."""
    seconds: float
    """The time from the first request to the end of the last."""
    server: float
    """The server's CPU use, as a fraction of one core."""
    connections: int
    """The connections that the server accepted, including those of the warm-up."""

    @property
    def successes(self) -> int:
        return sum(sample.ok for sample in self.samples)

    @property
    def max_stall_s(self) -> float:
        return max([self.noise.max_s, *(length for _, length in self.noise.stalls)])

    def start_delay_ms(self, part: float) -> float:
        late = sorted(sample.start - sample.intended for sample in self.samples)
        return late[min(len(late) - 1, int(len(late) * part))] * MS


class CannedServer(asyncio.Protocol):
    """One server connection. Responds to POST with a token, and to anything else with the service catalogue."""

    accepted = 0
    token = catalogue = b""

    def __init__(self) -> None:
        self._buffer = b""

    def connection_made(self, transport: asyncio.Transport) -> None:
        CannedServer.accepted += 1
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        self._buffer += data
        while (end := self._buffer.find(b"\r\n\r\n")) >= 0:
            head = self._buffer[:end]
            sized = CONTENT.search(head)
            whole = end + 4 + (int(sized[1]) if sized else 0)
            if len(self._buffer) < whole:
                return
            self._buffer = self._buffer[whole:]
            self._transport.write(CannedServer.token if head.startswith(b"POST") else CannedServer.catalogue)
            if CLOSE.search(head):
                self._transport.close()


def response(status: str, body: object, *headers: str) -> bytes:
    data = json.dumps(body).encode()
    lines = (f"HTTP/1.1 {status}", "Content-Type: application/json", f"Content-Length: {len(data)}", *headers)
    return "\r\n".join([*lines, "", ""]).encode() + data


def serve(folder: str) -> None:
    """Print the port, serve until standard input closes, then print the number of accepted connections."""
    token = {
        "user": {"id": "u" * 32, "name": "admin"},
        "project": {"id": "p" * 32, "name": "admin"},
        "issued_at": "2026-01-01T00:00:00.000000Z",
        "expires_at": "2026-01-02T00:00:00.000000Z",
    }
    CannedServer.token = response("201 Created", {"token": token}, f"X-Subject-Token: {'t' * 180}")
    endpoints = [
        {"id": "e" * 32, "interface": interface, "region": "RegionOne", "url": "https://10.0.0.10:5000"}
        for interface in ("public", "internal", "admin")
    ]
    types = ("identity", *(f"service-{number}" for number in range(12)))
    services = [{"id": "s" * 32, "type": kind, "name": kind, "endpoints": endpoints} for kind in types]
    CannedServer.catalogue = response("200 OK", {"catalog": services})

    async def run() -> None:
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(f"{folder}/api.pem", f"{folder}/api.key")
        server = await asyncio.get_running_loop().create_server(CannedServer, "127.0.0.1", 0, ssl=tls, backlog=4096)
        print(server.sockets[0].getsockname()[1], flush=True)
        await asyncio.to_thread(sys.stdin.read)
        print(CannedServer.accepted, flush=True)
        os._exit(0)  # do not wait for open connections

    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, -15)  # like the prober, so that other load does not delay responses
    asyncio.run(run())


@contextlib.contextmanager
def serving(folder: Path) -> Generator[subprocess.Popen[str]]:
    args = [sys.executable, __file__, "serve", str(folder)]
    with subprocess.Popen(args, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        os.sched_setaffinity(process.pid, {max(os.sched_getaffinity(0))})
        try:
            yield process
        finally:
            process.kill()


def cpu_s(pid: int) -> float:
    """The CPU time of a process so far. Also works for a zombie."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * TICK_S


def start_fleet(plan: Plan, cores: set[int]) -> ProbeFleet:
    """Start the prober on these cores. Its processes inherit our CPU affinity, and there is at most one per core."""
    everywhere = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        return ProbeFleet(plan)
    finally:
        os.sched_setaffinity(0, everywhere)


def probe(rate: int, connections: Connections, seconds: float, cores: set[int]) -> Run:
    """Run the prober at `rate` requests per second."""
    with tempfile.TemporaryDirectory() as folder:
        vault = Vault(Path(folder, "vault"))
        vault.certificate("api", ["127.0.0.1"])
        with serving(vault.ca_file.parent) as server:
            api = Api(
                endpoints={"keystone": f"https://127.0.0.1:{int(server.stdout.readline())}"},
                ca_file=str(vault.ca_file),
                username="admin",
                password=secrets.token_hex(),
                project="admin",
            )
            beats = tuple(Beat(probe=name, interval_s=len(PROBES) / rate, deadline_s=DEADLINE_S) for name in PROBES)
            plan = Plan(api=api, beats=beats, samples=Path(folder, "samples.jsonl"), connections=connections)
            with start_fleet(plan, cores) as fleet:
                before, served = sum(map(cpu_s, fleet.pids)), cpu_s(server.pid)
                time.sleep(max(0.0, fleet.t0 + seconds + END_S - time.monotonic()))
                spent = cpu_s(server.pid) - served
                noise = fleet.stop()
                took, used = time.monotonic() - fleet.t0, sum(map(cpu_s, fleet.pids)) - before
            server.stdin.close()
            accepted = int(server.stdout.readline())
            found = sampled.read(plan.samples)
    sent = {(sample.probe, sample.seq) for sample in found}
    due = {
        (beat.probe, seq)
        for index, beat in enumerate(beats)
        for seq in range(int(seconds / beat.interval_s - index / len(beats)) + 1)
    }
    share = spent / (seconds + END_S)
    return Run(len(due), len(due - sent), found, noise, len(fleet.pids), used, took, share, accepted)


def row(figure: str, target: str, *measured: str) -> None:
    both = " ".join(f"{each:>16}" for each in measured)
    print(f"{figure:<38} {target:>8} {both:<33} {os.getloadavg()[0]:>6.1f}", flush=True)


def table(title: str, runs: Sequence[Run], late: str = "", stall: str = "") -> None:
    """Print one column per run. `late` is the target for the p99 start delay, `stall` for the maximum."""
    row(title, "")
    row("  processes", "", *(str(each.processes) for each in runs))
    row("  requests scheduled", "", *(str(each.due) for each in runs))
    row("    missed", "0", *(str(each.missed) for each in runs))
    row("  successful requests per second", "", *(f"{each.successes / each.seconds:.0f}" for each in runs))
    row("  error rate", "", *(f"{1 - each.successes / len(each.samples):.1%}" for each in runs))
    row("  start delay, p50", "", *(f"{each.start_delay_ms(0.5):.1f} ms" for each in runs))
    row("  start delay, p99", late, *(f"{each.start_delay_ms(0.99):.1f} ms" for each in runs))
    row("  start delay or event-loop stall, max", stall, *(f"{each.max_stall_s * MS:.1f} ms" for each in runs))
    row("  prober CPU per request", "", *(f"{each.cpu_s / len(each.samples) * MS:.2f} ms" for each in runs))
    row("  prober CPU, % of a core", "", *(f"{each.cpu_s / each.seconds:.0%}" for each in runs))
    row("  server CPU, % of a core", "", *(f"{each.server:.0%}" for each in runs))
    row("  connections", "", *(str(each.connections) for each in runs))
    row("  peak requests in flight", "", *(str(each.noise.open_max) for each in runs))


def main() -> None:
    if sys.argv[1:2] == ["serve"]:
        serve(sys.argv[2])
        return
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else 20
    cores = os.sched_getaffinity(0)
    print(f"{'figure':<38} {'target':>8} {'measured':<33} {'load':>6}")
    table("200 requests/s, fresh connections", [probe(200, "fresh", seconds, cores)], stall="100 ms")
    keep_alive = probe(1000, "kept", seconds, {min(cores)})
    # This overloads one core. The backlog is sent afterwards and must drain within a timeout, so keep the run short.
    fresh = probe(1000, "fresh", min(seconds, OVERLOAD_S), {min(cores)})
    table("1,000/s, one core: keep-alive, fresh", [keep_alive, fresh], late="20 ms")


if __name__ == "__main__":
    main()
