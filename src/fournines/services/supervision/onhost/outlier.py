"""Takes a controller out of service while it serves worse than the others do. One copy runs on each.

    outlier.py run      run by outlier.service
               check    prints JSON, see `check`; exit 1 while the host is out, or starved

On the host it is one file with what it imports of ours. Five things it looks for, none of which stops anybody from
answering that he is well:

    packets are lost     to every other controller, and not between these (`outlier_rule.py`). All that this host does
                         for others ends in order, and begins again when no packet has been lost for a while, or when
                         too few others are left.
    a disk is full       nearly, and a majority of the others has room. Below its own limit a broker blocks those who
                         publish on any broker, and a database answers while its writes fail. Ends and begins likewise.
    processors are taken by programs that are not the cloud's (`outlier_canary.py`), and not on most of the others.
                         Its APIs refuse connections; nothing ends, for database and broker have a higher priority.
    nobody is heard      of the other controllers on the management network, though Corosync may reach them by another.
                         Clients of the VIP come by that one. Where nobody hears anybody, all are alike.
    certificate          that the HAProxy of this host shows, which HAProxy itself no longer trusts.

In all cases the node attribute `unfit` says why, and Pacemaker runs what it keeps, the VIP first, on a host without
it, if there is one. Asked in UDP, on the management network. What it does survives the end of this program: a file in
/run says that the host is out, which a reboot forgets.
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

from fournines.services.onhost.host_starts import host_starts
from fournines.services.supervision.onhost.outlier_canary import Canary, Strangers
from fournines.services.supervision.onhost.outlier_rule import (
    Lost,
    Told,
    haste,
    needed,
    outlier,
    patience,
    recovered,
    relieved,
    spared,
)

CONFIG = Path("/etc/fournines/outlier.json")
OUT = Path("/run/fournines-outlier")
"""There while this host is out of service; says why, as `unfit` does."""
MISSES = Path("/run/mysqld/galera-misses")
"""There while the database of this host waits for a member that is stopped (`galera_member.py`)."""
FACTS = Path("/run/fournines-outlier.json")
ATTRIBUTE = "unfit"
LOSS, DISK = "loss", "disk"
"""Its values where this host leaves."""
CPU = "cpu"
"""Its value where this host is starved."""
BUSY, STARVED = 10, 20
"""How many times as long as it computes a program takes beside strangers, from which on a host is so."""
ALONE = "alone"
"""Its value where this host hears nobody."""
HEARS = 5.0
"""Seconds without a word from anybody after which it is so. On busy cores a host hears nobody for a second or two."""
SETTLES = 10.0
"""Seconds for which it stays so after the first word. At each change Pacemaker decides anew, and who comes back is in
Corosync a second or more before it is in Pacemaker: decided in between, it was fenced, and booted once more. By itself
Pacemaker waits for 5 s then, and when it finds no fence device yet it tries again at the next change."""
FRESH = 1.0
"""Seconds for which counts what a peer said, and after which one that was silent is measured anew."""
LOOK = 0.25
"""Seconds between two looks at HAProxy, and at everything."""
LACK = 5.0
"""Seconds for which too few others have served before this host returns as it is."""
FULL = 3.0
"""Seconds for which a disk is nearly full before this host leaves. Those that have the same one say so by then."""
LATER = 3.0
"""Seconds from when it leaves until all else ends, in which the VIP and the database's clients move. When a broker ends
all its clients connect anew, on all hosts: in a lab these moves then waited for cores."""
STALE = 15.0
"""Seconds after which what was noted last is no news."""
HELD = 2000
"""Messages that are read at one go at most: more than a socket holds, and an end where they come faster."""
DRAIN = "/usr/local/lib/fournines/drain.py"
GATE = "/usr/local/lib/fournines/outlier-gate"


class Peers:
    """The other controllers: asked, and answered."""

    def __init__(self, config: dict[str, Any]) -> None:
        self.out = OUT.exists()
        self.starts = True
        """The host, as far as is known."""
        self.full = True
        """A disk of this host, nearly, as far as is known."""
        self.busy = True
        """Its processors, as far as is known."""
        self.misses = False
        """Its database, a member that is stopped."""
        self._port: int = config["port"]
        self._addresses: dict[str, str] = config["peers"]
        self._names = {address: name for name, address in self._addresses.items()}
        self._lost = {name: Lost(config["window"], config["least"]) for name in self._addresses}
        self._told: dict[str, tuple[float, Told]] = {}
        self._heard = dict.fromkeys(self._addresses, 0.0)
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((config["address"], self._port))
        self._socket.setblocking(False)

    def ask(self) -> None:
        """One question to each, when there is room for the answers."""
        self._read()
        for name, lost in self._lost.items():
            self._send(name, {"ask": lost.ask()})

    def listen(self, until: float) -> None:
        """Answer, and take in answers, until then (monotonic seconds), and all that has come by then."""
        while select.select([self._socket], [], [], max(0.0, until - time.monotonic()))[0]:
            self._read()
            if time.monotonic() >= until:
                return

    def _read(self) -> None:
        """All that waits, however late it is: what a full socket drops would count as lost on the way."""
        for _ in range(HELD):
            try:
                data, (address, _) = self._socket.recvfrom(4096)
                said: Any = json.loads(data)
            except BlockingIOError:
                return
            except (OSError, ValueError):
                continue
            name = self._names.get(address)
            if name is not None:
                with contextlib.suppress(KeyError, TypeError, ValueError, AttributeError):
                    self._take(name, said)

    def shares(self) -> dict[str, float | None]:
        """Peer -> what is lost to it; None of one that is silent."""
        now = time.monotonic()
        return {name: lost.share() if now - self._heard[name] < FRESH else None for name, lost in self._lost.items()}

    def told(self) -> dict[str, Told]:
        """What those said that are not silent."""
        now = time.monotonic()
        return {name: told for name, (at, told) in self._told.items() if now - at < FRESH}

    def haste(self) -> int:
        """How many times as often as usual to ask now."""
        return 1 if self.out or self.starts else haste(self.shares(), self.told())

    def _take(self, name: str, said: dict[str, Any]) -> None:
        if "ask" in said:
            out = self.out or self.starts
            own = {"shares": self.shares(), "out": out, "full": self.full, "busy": self.busy, "misses": self.misses}
            self._send(name, {"answer": int(said["ask"]), **own})
            return
        number = int(said["answer"])
        shares = {str(peer): None if share is None else float(share) for peer, share in said["shares"].items()}
        now = time.monotonic()
        if now - self._heard[name] >= FRESH:
            self._lost[name].begin(number)
        self._lost[name].answer(number)
        self._heard[name] = now
        # An older program does not say whether it has room, and time.
        full, busy = bool(said.get("full", True)), bool(said.get("busy", True))
        self._told[name] = now, Told(shares, bool(said["out"]), full, busy, bool(said.get("misses")))

    def _send(self, name: str, what: dict[str, Any]) -> None:
        # A host whose network is down cannot send: then nobody answers, which is no loss.
        with contextlib.suppress(OSError):
            self._socket.sendto(json.dumps(what).encode(), (self._addresses[name], self._port))


class Outlier:
    """What this host does about itself."""

    def __init__(self, config: dict[str, Any]) -> None:
        self._limit: float = config["limit"]
        self._calm: float = config["calm"]
        self._servers: list[str] = config["servers"]
        self._first: list[str] = config["first"]
        self._units: list[str] = config["units"]
        self._health: str = config["health"]
        self._disks: list[str] = config["disks"]
        self._room: int = config["room"]
        self._full = ""
        self._full_since = 0.0
        self._out_for = (OUT.read_text(encoding="utf-8") if OUT.exists() else "") or LOSS
        # Who began to leave just before this program was started anew may not have ended all.
        lately = OUT.exists() and time.time() - OUT.stat().st_mtime < STALE
        self._ends_at = time.monotonic() if lately else math.inf
        self._loses = False
        self._well_since: float | None = None
        self._lacking_since: float | None = None
        self._left: list[float] = []
        self._starved = False
        self._starved_at: list[float] = []
        self._busy_at = 0.0
        self._heard_at = time.monotonic()
        self._alone_until = 0.0
        self._asked_systemd = 0.0
        self._unfit: str | None = None
        self._why = ""
        self._starting: subprocess.Popen[bytes] | None = None

    def look(self, peers: Peers, slowdown: float = 1) -> None:
        """Once: leave, return, or go on. `slowdown`: as the canary tells it."""
        shares, told, now = peers.shares(), peers.told(), time.monotonic()
        if peers.starts and now - self._asked_systemd >= 1:
            self._asked_systemd, peers.starts = now, host_starts()
        self._look_at_disks(now)
        peers.full, peers.misses = bool(self._full), MISSES.exists()
        if not needed(told, shares):
            self._lacking_since = None
        elif self._lacking_since is None:
            self._lacking_since = now
        lacking = self._lacking_since is not None and now - self._lacking_since >= LACK
        if now >= self._ends_at:
            self._ends_at = math.inf
            _say(_run("systemctl", "stop", "--no-block", *self._units))
        # At two looks on end: where the whole network is bad, the others may not have counted as much at the first.
        lost_before, self._loses = self._loses, outlier(shares, told, self._limit)
        if self._starting is not None or not peers.out:
            # On its way back by the same rule: its own cores are so busy then that it hears nobody for a second.
            if self._loses and lost_before:
                peers.out = True
                lost = ", ".join(f"{share:.0%} to {peer}" for peer, share in shares.items() if share)
                self._leave(LOSS, f"packets are lost, {lost}, and not between these")
            elif self._full and now - self._full_since >= FULL and self._gives_way(shares, told):
                peers.out = True
                self._leave(DISK, f"little room is left under {self._full}, and others have some")
            elif self._starting is not None and self._starting.poll() is not None:
                print("back in service", flush=True)
                self._starting, peers.out = None, False
                OUT.unlink(missing_ok=True)
        elif lacking:
            self._return("too few others serve")
        elif (self._full and self._out_for == DISK) or not recovered(shares, self._limit):
            self._well_since = None
        elif self._well_since is None:
            self._well_since = now
        elif now - self._well_since >= patience(self._calm, self._left, now):
            self._return("no packet is lost any more" if self._out_for == LOSS else "there is room again")
        if told:
            self._heard_at = now
        elif now - self._heard_at >= HEARS:
            self._alone_until = now + SETTLES
        peers.busy = slowdown >= BUSY or self._starved
        # A host that starts is slow by itself, and says so.
        may = not (peers.out or peers.starts) and recovered(shares, self._limit) and relieved(told, shares)
        self._look_at_processors(slowdown, now, may_refuse=may, lacking=lacking)
        unfit = ALONE if now < self._alone_until else CPU if self._starved else ""
        self._tell(self._out_for if peers.out else unfit or self._certificate())
        self._note(peers.out, shares)

    def _look_at_processors(self, slowdown: float, now: float, *, may_refuse: bool, lacking: bool) -> None:
        if slowdown >= BUSY:
            self._busy_at = now
        if self._starved:
            if lacking or now - self._busy_at > patience(self._calm, self._starved_at, now):
                self._gate("open", "too few others serve" if lacking else "there are processors again")
        elif may_refuse and slowdown >= STARVED:
            self._starved_at = [*self._starved_at[-9:], now]
            self._gate("close", f"strangers slow programs down {slowdown:.0f} times, and not on others")

    def _gate(self, how: str, why: str) -> None:
        """One that could not be opened is tried again at the next look."""
        failed = _run(GATE, how)
        self._starved = how == "close" or bool(failed)
        print(failed or f"{why}: its APIs {'refuse' if self._starved else 'take'} clients", flush=True)

    def _look_at_disks(self, now: float) -> None:
        """A disk that was full is until there is half as much room again: what ends frees some."""
        room = self._room * (1.5 if self._full else 1)
        full = next((path for path in self._disks if _free(path) < room), "")
        if full and not self._full:
            self._full_since = now
        self._full = full

    def _gives_way(self, shares: dict[str, float | None], told: dict[str, Told]) -> bool:
        """Whether others do without this host, and none of them is about to leave for its losses."""
        return recovered(shares, self._limit) and spared(told, shares)

    def _leave(self, unfit: str, why: str) -> None:
        print(f"out of service: {why}", flush=True)
        OUT.write_text(unfit, encoding="utf-8")
        self._out_for = unfit
        self._left = [*self._left[-9:], time.monotonic()]
        if self._starting is not None:
            self._starting.kill()
            self._starting.wait()
            self._starting = None
        # The VIP first, then the database. Nobody connects to its servers any more; `look` ends broker and workers.
        self._tell(unfit)
        self._ends_at = time.monotonic() + LATER
        _say(_run("systemctl", "stop", "--no-block", *self._first))
        _say(_run(sys.executable, DRAIN, "close", *self._servers))

    def _return(self, why: str) -> None:
        print(f"{why}: back to service", flush=True)
        self._well_since, self._ends_at = None, math.inf
        # One after another, what others need first: the others serve meanwhile. `exec`: killed, it opens no more.
        opens = shlex.join([sys.executable, DRAIN, "open", *self._servers])
        self._starting = subprocess.Popen(
            ["sh", "-c", f'for unit; do systemctl start "$unit"; done; exec {opens}', "sh", *self._units]
        )

    def _certificate(self) -> str:
        """`certificate` when HAProxy does not trust what it shows itself. One that says nothing is not judged."""
        import urllib.request  # Which takes longer than all of `check`.

        try:
            with urllib.request.urlopen(self._health, timeout=0.3) as answer:  # noqa: S310 - this host's own
                return "certificate" if answer.read(64).strip() == b"untrusted" else ""
        except (OSError, ValueError):
            return "certificate" if self._unfit == "certificate" else ""

    def _tell(self, unfit: str) -> None:
        """Pacemaker, when it is news; again when it could not be told, as while it starts."""
        if unfit == self._unfit:
            return
        change = ["--update", unfit] if unfit else ["--delete"]
        if why := _run("attrd_updater", "--name", ATTRIBUTE, *change):
            if why != self._why:
                print(why, flush=True)
            self._why = why
            return
        if unfit or self._unfit:
            print(f"unfit: {unfit or 'no longer'}", flush=True)
        self._unfit, self._why = unfit, ""

    def _note(self, out: bool, shares: dict[str, float | None]) -> None:
        facts = {"out": out, "unfit": self._unfit or "", "lost": shares, "full": self._full}
        new = FACTS.with_suffix(".new")
        new.write_text(json.dumps(facts), encoding="utf-8")
        os.replace(new, FACTS)


def _free(path: str) -> float:
    """Bytes that its daemon may still write under that path; no end of them where there is none."""
    try:
        disk = os.statvfs(path)
    except OSError:
        return math.inf
    return disk.f_bavail * disk.f_frsize


def _run(*argv: str) -> str:
    """Why it failed; empty when it did not."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=10, check=False)
    except subprocess.TimeoutExpired:
        return f"{' '.join(argv[:3])}: no end within 10 s"
    return f"{' '.join(argv[:3])}: {done.stderr.strip()[-200:]}" if done.returncode else ""


def _say(why: str) -> None:
    if why:
        print(why, flush=True)


def run() -> int:
    config = json.loads(CONFIG.read_text(encoding="utf-8"))
    canary, strangers, peers, host = Canary(), Strangers(config["own"]), Peers(config), Outlier(config)
    due, look = time.monotonic(), 0.0
    while True:
        peers.ask()
        every = float(config["every"]) / peers.haste()
        due = max(due + every, time.monotonic() + every / 2)
        peers.listen(due)
        if time.monotonic() >= look:
            host.look(peers, canary.slowdown(tries=strangers.prevail()))
            look = time.monotonic() + LOOK


def check() -> int:
    """What `run` noted last: {out: it is out of service, unfit: the attribute, lost: peer -> share or null, full: the
    folder on whose disk little room is left}."""
    try:
        text, age = FACTS.read_text(encoding="utf-8"), time.time() - FACTS.stat().st_mtime
    except OSError:
        print("it has not looked yet")
        return 1
    if age > STALE:
        print(f"it looked {age:.0f} s ago for the last time")
        return 1
    print(text)
    facts = json.loads(text)
    return 1 if facts["out"] or facts["unfit"] == CPU else 0


if __name__ == "__main__":
    sys.exit({"run": run, "check": check}[sys.argv[1]]())
