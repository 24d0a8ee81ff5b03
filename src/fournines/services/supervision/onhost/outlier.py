"""Takes a controller out of service while it performs worse than its peers. One copy runs on each controller.

    outlier.py run      run by outlier.service
               check    prints JSON, see `check`; exits 1 while the host is ejected or starved of CPU

It detects five conditions, all of which pass health checks:

    loss          Packets are lost to every other controller, but not among those (`outlier_rule.py`). The host stops
                  its services in order, and restarts them after a period without loss or when too few peers remain.
    disk          A disk is nearly full, and a majority of the others has space. RabbitMQ's disk alarm blocks publishers
                  on all brokers, and a database responds while its writes fail. The reaction is the same as for loss.
    cpu           Foreign processes use the CPU (`outlier_canary.py`), but not on most of the others. The APIs refuse
                  connections. Nothing is stopped, because the database and the broker have a higher priority.
    alone         No other controller responds on the management network, which the VIP's clients use, although Corosync
                  may have another link. If all controllers are isolated, none is preferred.
    certificate   The local HAProxy's certificate fails HAProxy's own verification.

In each case the node attribute `unfit` gives the reason, and Pacemaker prefers a host without it for its resources,
the VIP first. Peers are pinged over UDP on the management network. An ejection is recorded in /run, so it survives a
restart of this program but not a reboot.
"""

import contextlib
import json
import math
import os
import select
import shlex
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from fournines.atomic import write_atomic
from fournines.services.onhost.boot_state import is_booting
from fournines.services.supervision.onhost.outlier_canary import Canary, ForeignProcesses
from fournines.services.supervision.onhost.outlier_rule import (
    LossWindow,
    PeerReport,
    can_leave,
    can_shed_load,
    hold_down,
    needed,
    outlier,
    ping_speedup,
    recovered,
)

CONFIG = Path("/etc/fournines/outlier.json")
OUT = Path("/run/fournines-outlier")
"""Exists while this host is ejected, and contains the value of `unfit`."""
MEMBER_MISSING = Path("/run/mysqld/galera-misses")
"""Exists while the local database waits for a stopped member (`galera_member.py`)."""
FACTS = Path("/run/fournines-outlier.json")
ATTRIBUTE = "unfit"
LOSS, DISK = "loss", "disk"
"""Values of `unfit` for an ejected host."""
CPU = "cpu"
BUSY, STARVED = 10, 20
"""Canary slowdown factors from which a host counts as busy, and as starved."""
ALONE = "alone"
ALONE_AFTER_S = 5.0
"""Time without any reply after which the host is `alone`. Under CPU load, gaps of a second or two are normal."""
ALONE_HOLD_S = 10.0
"""How long `alone` persists after the first reply. Each attribute change starts a Pacemaker transition, and a returning
host joins Corosync a second or more before Pacemaker: a transition in between fences it again. Pacemaker itself then
waits 5 s, and if it finds no fence device yet, it retries at the next change."""
FRESH_S = 1.0
"""How long a peer's report is valid. After a longer gap, its loss measurement restarts."""
INTERVAL_S = 0.25
"""Interval between evaluations."""
REFRESH_S = 1.0
"""Interval between queries of HAProxy, which checks its certificate that often, and between writes of equal facts."""
NEEDED_AFTER_S = 5.0
"""How long too few peers must be in service before this host returns despite its condition."""
FULL_AFTER_S = 3.0
"""How long a disk must be nearly full before ejection. Peers that share the disk have reported it by then."""
STOP_DELAY_S = 3.0
"""Seconds from ejection until the remaining units stop, so that the VIP and the database's clients move first. Stopping
a broker makes its clients reconnect on all hosts, which in a lab would starve those moves of CPU."""
STALE_S = 15.0
"""Age after which the facts file, or a recorded ejection, is no longer current."""
MAX_BATCH = 2000
"""Limit on messages read in one batch: more than a socket buffers, but finite under a flood."""
DRAIN = "/usr/local/lib/fournines/drain.py"
GATE = "/usr/local/lib/fournines/outlier-gate"


class Peers:
    """Pings the other controllers and answers their pings."""

    def __init__(self, config: dict[str, Any]) -> None:
        self.out = OUT.exists()
        self.booting = True
        """This host is booting. Like the next two, assumed until checked."""
        self.full = True
        """A disk of this host is nearly full."""
        self.busy = True
        """Foreign processes load this host's CPU."""
        self.member_missing = False
        """The local database waits for a stopped member."""
        self._port: int = config["port"]
        self._addresses: dict[str, str] = config["peers"]
        self._names = {address: name for name, address in self._addresses.items()}
        self._lost = {name: LossWindow(config["window"], config["least"]) for name in self._addresses}
        self._reports: dict[str, tuple[float, PeerReport]] = {}
        self._replied_at = dict.fromkeys(self._addresses, 0.0)
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((config["address"], self._port))
        self._socket.setblocking(False)

    def ping(self) -> None:
        """Ping each peer, after draining the socket to make room for the replies."""
        self._read()
        for name, lost in self._lost.items():
            self._send(name, {"ask": lost.ping()})

    def listen(self, until: float) -> None:
        """Process messages until that monotonic time, including all that have arrived by then."""
        while select.select([self._socket], [], [], max(0.0, until - time.monotonic()))[0]:
            self._read()
            if time.monotonic() >= until:
                return

    def _read(self) -> None:
        """Drain the socket even when behind schedule: a buffer overflow would count as packet loss."""
        for _ in range(MAX_BATCH):
            try:
                data, (address, _) = self._socket.recvfrom(4096)
                message: Any = json.loads(data)
            except BlockingIOError:
                return
            except (OSError, ValueError):
                continue
            name = self._names.get(address)
            if name is not None:
                with contextlib.suppress(KeyError, TypeError, ValueError, AttributeError):
                    self._handle(name, message)

    def shares(self) -> dict[str, float | None]:
        """Peer -> loss rate; None if the peer is unresponsive or has too few samples."""
        now = time.monotonic()
        return {
            name: lost.share() if now - self._replied_at[name] < FRESH_S else None for name, lost in self._lost.items()
        }

    def reports(self) -> dict[str, PeerReport]:
        """The latest report of each responding peer."""
        now = time.monotonic()
        return {name: report for name, (at, report) in self._reports.items() if now - at < FRESH_S}

    def ping_speedup(self) -> int:
        """The current multiple of the normal ping rate."""
        return 1 if self.out or self.booting else ping_speedup(self.shares(), self.reports())

    def _handle(self, name: str, message: dict[str, Any]) -> None:
        if "ask" in message:
            out = self.out or self.booting
            own = {
                "shares": self.shares(),
                "out": out,
                "full": self.full,
                "busy": self.busy,
                "misses": self.member_missing,
            }
            self._send(name, {"answer": int(message["ask"]), **own})
            return
        number = int(message["answer"])
        shares = {str(peer): None if share is None else float(share) for peer, share in message["shares"].items()}
        now = time.monotonic()
        if now - self._replied_at[name] >= FRESH_S:
            self._lost[name].reset(number)
        self._lost[name].record_reply(number)
        self._replied_at[name] = now
        # Older versions do not report `full` and `busy`.
        full, busy = bool(message.get("full", True)), bool(message.get("busy", True))
        self._reports[name] = now, PeerReport(shares, bool(message["out"]), full, busy, bool(message.get("misses")))

    def _send(self, name: str, what: dict[str, Any]) -> None:
        # Sending fails while the network is down. The peers then count as unresponsive, not as lossy.
        with contextlib.suppress(OSError):
            self._socket.sendto(json.dumps(what).encode(), (self._addresses[name], self._port))


class Outlier:
    """Ejects this host and returns it to service."""

    def __init__(self, config: dict[str, Any]) -> None:
        self._limit: float = config["limit"]
        self._calm: float = config["calm"]
        self._servers: list[str] = config["servers"]
        self._first: list[str] = config["first"]
        self._units: list[str] = config["units"]
        self._health = urlsplit(str(config["health"]))
        self._untrusted = False
        self._queried_at = self._written_at = -math.inf
        self._written: dict[str, Any] = {}
        self._disks: list[str] = config["disks"]
        self._reserve: int = config["room"]
        self._full = ""
        self._full_since = 0.0
        self._out_reason = (OUT.read_text(encoding="utf-8") if OUT.exists() else "") or LOSS
        # An ejection that began just before this program restarted may not have stopped all units yet.
        recent = OUT.exists() and time.time() - OUT.stat().st_mtime < STALE_S
        self._stop_at = time.monotonic() if recent else math.inf
        self._was_outlier = False
        self._healthy_since: float | None = None
        self._needed_since: float | None = None
        self._ejected_at: list[float] = []
        self._starved = False
        self._starved_at: list[float] = []
        self._busy_at = 0.0
        self._last_reply_at = time.monotonic()
        self._alone_until = 0.0
        self._boot_checked_at = 0.0
        self._unfit: str | None = None
        self._last_error = ""
        self._starting: subprocess.Popen[bytes] | None = None

    def evaluate(self, peers: Peers, slowdown: float = 1) -> None:
        """Evaluate once: eject, return to service, or do nothing. `slowdown` comes from the canary."""
        shares, reports, now = peers.shares(), peers.reports(), time.monotonic()
        if peers.booting and now - self._boot_checked_at >= 1:
            self._boot_checked_at, peers.booting = now, is_booting()
        self._check_disks(now)
        peers.full, peers.member_missing = bool(self._full), MEMBER_MISSING.exists()
        if not needed(reports, shares):
            self._needed_since = None
        elif self._needed_since is None:
            self._needed_since = now
        must_return = self._needed_since is not None and now - self._needed_since >= NEEDED_AFTER_S
        if now >= self._stop_at:
            self._stop_at = math.inf
            _log_error(_run("systemctl", "stop", "--no-block", *self._units))
        # Require two consecutive evaluations: if the whole network is bad, the peers' counts may lag at the first.
        outlier_before, self._was_outlier = self._was_outlier, outlier(shares, reports, self._limit)
        if self._starting is not None or not peers.out:
            # A returning host follows the same rule: while its services start, it may miss all replies for a second.
            if self._was_outlier and outlier_before:
                peers.out = True
                lost = ", ".join(f"{share:.0%} to {peer}" for peer, share in shares.items() if share)
                self._eject(LOSS, f"packet loss: {lost}, but not among those peers")
            elif self._full and now - self._full_since >= FULL_AFTER_S and self._peers_can_cope(shares, reports):
                peers.out = True
                self._eject(DISK, f"low disk space under {self._full}, while peers have enough")
            elif self._starting is not None and self._starting.poll() is not None:
                print("back in service", flush=True)
                self._starting, peers.out = None, False
                OUT.unlink(missing_ok=True)
        elif must_return:
            self._return("too few peers in service")
        elif (self._full and self._out_reason == DISK) or not recovered(shares, self._limit):
            self._healthy_since = None
        elif self._healthy_since is None:
            self._healthy_since = now
        elif now - self._healthy_since >= hold_down(self._calm, self._ejected_at, now):
            self._return("packet loss has ended" if self._out_reason == LOSS else "disk space is available again")
        if reports:
            self._last_reply_at = now
        elif now - self._last_reply_at >= ALONE_AFTER_S:
            self._alone_until = now + ALONE_HOLD_S
        peers.busy = slowdown >= BUSY or self._starved
        # A booting host is slow anyway, and already reports itself as out.
        may_refuse = (
            not (peers.out or peers.booting) and recovered(shares, self._limit) and can_shed_load(reports, shares)
        )
        self._check_cpu(slowdown, now, may_refuse=may_refuse, must_return=must_return)
        unfit = ALONE if now < self._alone_until else CPU if self._starved else ""
        self._set_attribute(self._out_reason if peers.out else unfit or self._certificate(now))
        self._write_facts(peers.out, shares, now)

    def _check_cpu(self, slowdown: float, now: float, *, may_refuse: bool, must_return: bool) -> None:
        if slowdown >= BUSY:
            self._busy_at = now
        if self._starved:
            if must_return or now - self._busy_at > hold_down(self._calm, self._starved_at, now):
                self._gate("open", "too few peers in service" if must_return else "CPU is available again")
        elif may_refuse and slowdown >= STARVED:
            self._starved_at = [*self._starved_at[-9:], now]
            self._gate("close", f"foreign processes cause a {slowdown:.0f}x slowdown, unlike on peers")

    def _gate(self, how: str, why: str) -> None:
        """Open or close the API ports. A failed `open` is retried at the next evaluation."""
        failed = _run(GATE, how)
        self._starved = how == "close" or bool(failed)
        print(failed or f"{why}: APIs {'refuse' if self._starved else 'accept'} connections", flush=True)

    def _check_disks(self, now: float) -> None:
        """With hysteresis: a full disk needs 1.5 times the reserve to recover, as stopping services frees space."""
        room = self._reserve * (1.5 if self._full else 1)
        full = next((path for path in self._disks if _free(path) < room), "")
        if full and not self._full:
            self._full_since = now
        self._full = full

    def _peers_can_cope(self, shares: dict[str, float | None], reports: dict[str, PeerReport]) -> bool:
        """Whether the peers have a majority without this host, and none is about to be ejected for packet loss."""
        return recovered(shares, self._limit) and can_leave(reports, shares)

    def _eject(self, unfit: str, why: str) -> None:
        print(f"out of service: {why}", flush=True)
        OUT.write_text(unfit, encoding="utf-8")
        self._out_reason = unfit
        self._ejected_at = [*self._ejected_at[-9:], time.monotonic()]
        if self._starting is not None:
            self._starting.kill()
            self._starting.wait()
            self._starting = None
        # The VIP first, then the database, then the API ports. `evaluate` stops the broker and workers later.
        self._set_attribute(unfit)
        self._stop_at = time.monotonic() + STOP_DELAY_S
        _log_error(_run("systemctl", "stop", "--no-block", *self._first))
        _log_error(_run(sys.executable, DRAIN, "close", *self._servers))

    def _return(self, why: str) -> None:
        print(f"{why}: returning to service", flush=True)
        self._healthy_since, self._stop_at = None, math.inf
        # Sequentially, dependencies first; the peers serve meanwhile. With `exec`, a kill also cancels the opening.
        opens = shlex.join([sys.executable, DRAIN, "open", *self._servers])
        self._starting = subprocess.Popen(
            ["sh", "-c", f'for unit; do systemctl start "$unit"; done; exec {opens}', "sh", *self._units]
        )

    def _certificate(self, now: float) -> str:
        """Returns "certificate" if HAProxy fails to verify its own. Without a response, the last verdict stays."""
        if now - self._queried_at >= REFRESH_S:
            self._queried_at, address = now, (self._health.hostname, self._health.port)
            with contextlib.suppress(OSError), socket.create_connection(address, timeout=0.3) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                body = b"".join(iter(lambda: connection.recv(4096), b"")).partition(b"\r\n\r\n")[2].strip()
                self._untrusted = {b"ok": False, b"untrusted": True}.get(body, self._untrusted)
        return "certificate" if self._untrusted else ""

    def _set_attribute(self, unfit: str) -> None:
        """Update Pacemaker's node attribute if it changed. A failure, as while Pacemaker starts, is retried."""
        if unfit == self._unfit:
            return
        change = ["--update", unfit] if unfit else ["--delete"]
        if why := _run("attrd_updater", "--name", ATTRIBUTE, *change):
            if why != self._last_error:
                print(why, flush=True)
            self._last_error = why
            return
        if unfit or self._unfit:
            print(f"unfit: {unfit or 'cleared'}", flush=True)
        self._unfit, self._last_error = unfit, ""

    def _write_facts(self, out: bool, shares: dict[str, float | None], now: float) -> None:
        facts = {"out": out, "unfit": self._unfit or "", "lost": shares, "full": self._full}
        if facts == self._written and now - self._written_at < REFRESH_S:
            return
        self._written, self._written_at = facts, now
        write_atomic(FACTS, json.dumps(facts))


def _free(path: str) -> float:
    """Bytes available to unprivileged users under the path; infinite if it does not exist."""
    try:
        disk = os.statvfs(path)
    except OSError:
        return math.inf
    return disk.f_bavail * disk.f_frsize


def _run(*argv: str) -> str:
    """Returns the error, or "" on success."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=10, check=False)
    except subprocess.TimeoutExpired:
        return f"{' '.join(argv[:3])}: timed out after 10 s"
    return f"{' '.join(argv[:3])}: {done.stderr.strip()[-200:]}" if done.returncode else ""


def _log_error(why: str) -> None:
    if why:
        print(why, flush=True)


def run() -> int:
    config = json.loads(CONFIG.read_text(encoding="utf-8"))
    canary, foreign, peers, host = Canary(), ForeignProcesses(config["own"]), Peers(config), Outlier(config)
    due, next_evaluation = time.monotonic(), 0.0
    while True:
        peers.ping()
        every = float(config["every"]) / peers.ping_speedup()
        due = max(due + every, time.monotonic() + every / 2)
        peers.listen(due)
        if time.monotonic() >= next_evaluation:
            host.evaluate(peers, canary.slowdown(sample=foreign.dominate()))
            next_evaluation = time.monotonic() + INTERVAL_S


def check() -> int:
    """Print the latest facts of `run`: {out: ejected, unfit: the node attribute, lost: peer -> loss rate or null, full:
    a folder whose disk is nearly full}."""
    try:
        text, age = FACTS.read_text(encoding="utf-8"), time.time() - FACTS.stat().st_mtime
    except OSError:
        print("the first evaluation has not finished")
        return 1
    if age > STALE_S:
        print(f"the last evaluation was {age:.0f} s ago")
        return 1
    print(text)
    facts = json.loads(text)
    return 1 if facts["out"] or facts["unfit"] == CPU else 0


if __name__ == "__main__":
    sys.exit({"run": run, "check": check}[sys.argv[1]]())
