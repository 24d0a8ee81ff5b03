"""Keeps one Galera member: when it may start, whether it may serve, how it leaves. One copy runs on each member.

    galera_rule.py + galera_data.py + galera_peers.py + galera_farewell.py + host_starts.py + fd_store.py
        + galera_member.py WHAT

    serve     keeps answering on port 9200; run by galera-member.service
    start     run by mariadb.service before mariadbd: returns when starting is safe
    leave     run by mariadb.service before mariadbd is stopped: returns when its clients have moved

Port 9200 answers HAProxy and the other members:

    GET /synced  200 while this member is Synced (or a donor) in the primary component, else 503; the body says why.
                 After a silence it is when it has heard from the others
    GET /        the same, but 503 also while another member serves and its host starts or returns to service, or it
                 has lost its group more than once lately; 404 while it is about to leave: its clients may stay until it
                 lets them go
    GET /state   JSON, see `State`

Who may found the cluster, and what a member that has lost it is told, says `galera_rule.py`.
"""

import contextlib
import http.server
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from dataclasses import asdict, replace
from typing import Any
from uuid import uuid1 as new_uuid

from fournines.services.galera.onhost.galera_data import GRASTATE, keep_view, last_view, recover, saved
from fournines.services.galera.onhost.galera_farewell import LEAVING, OUT, Farewell, leave
from fournines.services.galera.onhost.galera_peers import LOST, PORT, ask_all, configuration
from fournines.services.galera.onhost.galera_rule import (
    NO_HISTORY,
    Decision,
    Handover,
    State,
    another_serves,
    cure,
    decide,
    only_stopped_are_missed,
    rests,
    stranded,
)
from fournines.services.onhost.fd_store import kept_port
from fournines.services.onhost.host_starts import host_starts

POSITION = "/run/mysqld/galera-position.json"
ENVIRONMENT = "/run/mysqld/galera-start.env"
MISSES = "/run/mysqld/galera-misses"
"""There from when this member waits for one that is stopped, until it is synced: for that one's `outlier.py`."""
UNIT = "mariadb.service"
TRANSFER = "/var/lib/mysql/wsrep_sst.pid"
"""Of a state transfer. One that a loss of power ended leaves it, its number is soon another process's, and the next
transfer waits for that one to end: for ever."""
TRANSFER_PORTS = range(4444, 4500)
"""On one of these a joiner takes its state, on another one each time. The donor of a transfer that broke knocks for
half a minute more: the next one took it for its own donor and ended, and left another behind, for ever."""
FRESH = 2.0
"""Seconds for which what the member last said counts."""
PATIENCE = 10.0
"""Seconds for which a running member that has lost its component, or is stuck, is left to Galera, before `cure`.
It is not waited for where more than half are together and the others stopped."""
STRANDED = 30.0
"""Seconds for which nobody was there to be joined before a member that joins is ended: it may be taking a full copy."""
RETURNS = 5.0
"""Seconds for which a member that had left does not found: others may be doing so, on what it said before."""
ABOUT_TO_LEAVE = "about to leave"
HEAR = "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1"
"""Returns when word of this member has gone round its group. One that hung takes itself for a member for seconds after:
it was given all the clients of the cloud, and answered none."""
SETTLES = 600.0
"""Seconds at most for which others keep the clients of a member whose host still starts."""


def transfers() -> bool:
    """Whether a program of this host hands a state over."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as file:
            if b"wsrep_sst_" in file.read():
                return True
    return False


def transfer_port(now: float) -> int:
    """Where to take a state in a start at that time: another port after 3 s, the same one after 3 minutes."""
    return TRANSFER_PORTS[int(now / 3) % len(TRANSFER_PORTS)]


def _write(path: str, text: str) -> None:
    temporary = path + ".new"
    with open(temporary, "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace(temporary, path)


def start() -> int:
    """Wait until this member may start; leave in ENVIRONMENT how. Run as the user mysql."""
    had_left = os.path.exists(LEAVING)
    for left in (LEAVING, TRANSFER):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(left)
    may_found = time.monotonic() + (RETURNS if had_left else 0)
    name, address, members = configuration()
    uuid, seqno = recover()
    view, view_size = last_view()
    mine = State(name, "waiting", uuid, seqno, view=view, view_size=view_size)
    last = ""
    while True:
        _write(POSITION, json.dumps(replace(mine, awaits=last).told()))
        early = time.monotonic() < may_found
        states = ask_all(members, name, mine)
        decision = decide(name, list(states), states)
        if early and decision.verb == "found":
            decision = Decision("wait", "it had left, and others may go on without it")
        if decision.why != last:
            print(f"{decision.verb}: {decision.why}", flush=True)
            last = decision.why
        if decision.verb == "wait":
            time.sleep(0.25)
            continue
        found = decision.verb == "found"
        if found and os.path.exists(GRASTATE):
            if len(states) < len(members):
                # Who is lost may have been ahead: under another name its history is never taken for a part of this one.
                uuid = str(new_uuid())
            with open(GRASTATE, encoding="utf-8") as file:
                text = re.sub(r"^safe_to_bootstrap:.*$", "safe_to_bootstrap: 1", file.read(), flags=re.M)
            _write(GRASTATE, re.sub(r"^uuid:.*$", f"uuid: {uuid}", text, flags=re.M))
        _write(POSITION, json.dumps(State(name, "starting", uuid, seqno, founds=found).told()))
        # Without its recovered position a crashed member would take a full copy instead of what it missed.
        options = [f"--wsrep-start-position={uuid}:{seqno}"] if seqno >= 0 else []
        options += [f"--wsrep-sst-receive-address={address}:{transfer_port(time.time())}"]
        options += ["--wsrep-new-cluster"] if found else []
        _write(ENVIRONMENT, f"GALERA_OPTIONS={' '.join(options)}\n")
        return 0


class Watch:
    """Asks the local mariadbd how it is, again and again, on one connection."""

    def __init__(self, name: str, members: dict[str, str]) -> None:
        self._name = name
        self._members = members
        self._farewell = Farewell(name, members)
        self._orphan_since: float | None = None
        self._apart_since: float | None = None
        self._stranded_since: float | None = None
        self._handover = Handover()
        self._next_look = 0.0
        self._starts = True
        """The host, as far as is known."""
        self._settled = False
        self._back_since: float | None = None
        self._losses: list[float] = []
        self._instead = ""
        self._awaits = ""
        self._seen: dict[str, str] = {}
        self._view = ("", 0)
        self._seen_at = 0.0
        self._heard = False
        self._error = "not asked yet"
        self._connection: Any = None

    def look(self) -> None:
        self._once()
        self._settle()

    def forever(self) -> None:
        import pymysql

        while True:
            self.look()
            # A server that refuses is asked again after PATIENCE: whoever watches must not end.
            try:
                self._mend()
                self._end_stranded()
                if self._connection is not None:
                    alone = self._seen.get("Threads_connected") == "1"
                    self._farewell.hand_over(self._connection, self.state(), alone)
            except (pymysql.MySQLError, OSError, subprocess.SubprocessError, ValueError) as error:
                print(f"mend: {error}", flush=True)
            time.sleep(0.3)

    def _mend(self) -> None:
        """Bring this running member, which is stuck or in no primary component, back, when the rule lets it."""
        state = self.state()
        if state.status == "Primary":
            with contextlib.suppress(FileNotFoundError):
                os.unlink(LOST)
        if self._in_group()[0]:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(MISSES)
        well = state.status == "Primary" and not state.stuck
        if state.phase != "running" or well or self._connection is None or os.path.exists(LEAVING):
            self._orphan_since = self._apart_since = None
            self._awaits = ""
            return
        now = time.monotonic()
        if self._orphan_since is None:
            self._orphan_since = now
        early = now - self._orphan_since < PATIENCE
        if early and (state.status == "Primary" or 2 * state.size <= len(self._members)):
            return
        states = ask_all(self._members, self._name, state)
        decision = decide(self._name, list(states), states)
        if decision.verb != "join" and only_stopped_are_missed(state, states):
            open(MISSES, "w", encoding="utf-8").close()
        elif early:
            return
        if decision.verb == "wait" and decision.why != self._awaits:
            print(f"wait: {decision.why}", flush=True)
        self._awaits = decision.why
        # Not since its network failed: back after a minute, all members were shut down that had not yet met the first.
        if self._apart_since is None or decision.verb != "join":
            self._apart_since = now
        found = cure(state, decision, now - self._apart_since, lost=len(states) < len(self._members))
        if found and (state.stuck or self.state().status != "Primary"):
            self._orphan_since = None
            self._tell(*found)

    def _end_stranded(self) -> None:
        """End this member's process when it waits to be taken in by a group that is no more. It serves nobody yet, and
        answers no SQL. Nobody is asked but once a second."""
        state, now = self.state(), time.monotonic()
        if state.phase != "starting" or state.founds:
            self._stranded_since = None
            return
        if now < self._next_look:
            return
        self._next_look = now + 1
        if not stranded(self._name, ask_all(self._members, self._name, state)):
            self._stranded_since = None
        elif self._stranded_since is None:
            self._stranded_since = now
        elif now - self._stranded_since >= STRANDED:
            self._stranded_since = None
            show = ["systemctl", "show", "--property=MainPID", "--value", UNIT]
            pid = int(subprocess.run(show, capture_output=True, text=True, timeout=10, check=True).stdout)
            if pid and self.state().phase == "starting":
                print("end: it joins, and nobody is in a primary component", flush=True)
                os.kill(pid, signal.SIGKILL)

    def _settle(self) -> None:
        """Leave the clients to another member until this host has started, or has kept its group for a while. All
        proxies prefer the same member: back in the group, it would get every query of the cloud while all its daemons
        start beside it, or until it loses its group once more."""
        now = time.monotonic()
        if not self.synced()[0]:
            if self._back_since is not None:
                self._losses = [*self._losses[-9:], now]
            self._back_since, self._settled = None, False
            return
        if self._settled or now < self._next_look:
            return
        self._next_look = now + 1
        if self._back_since is None:
            self._back_since = now
        since = now - self._back_since
        self._starts = self._starts and since < SETTLES and host_starts()
        # One that returns to service starts its daemons too, and may yet lose packets again.
        starts = self._starts or (since < SETTLES and os.path.exists(OUT))
        # The last one takes nobody's clients, and stands by at once.
        after = {other: self._members[other] for other in [*self._members][[*self._members].index(self._name) + 1 :]}
        others = self._members if starts else after if since < rests(self._losses, now) else {}
        self._instead = another_serves(ask_all(others, self._name, self.state()), self._name)
        self._settled = not self._instead

    def _tell(self, statements: Sequence[str], why: str) -> None:
        print(f"mend: {why}", flush=True)
        with self._connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)

    def _once(self) -> None:
        import pymysql

        try:
            if self._connection is None:
                self._connection = pymysql.connect(
                    unix_socket="/run/mysqld/mysqld.sock",
                    user="mysql",
                    connect_timeout=1,
                    read_timeout=2,
                    write_timeout=2,
                    autocommit=True,
                )
            with self._connection.cursor() as cursor:
                cursor.execute(
                    "SHOW GLOBAL STATUS WHERE variable_name IN ('wsrep_local_state', 'wsrep_local_state_comment',"
                    " 'wsrep_ready', 'wsrep_cluster_status', 'wsrep_cluster_state_uuid', 'wsrep_last_committed',"
                    " 'wsrep_cluster_size', 'wsrep_desync_count', 'Threads_connected')"
                )
                if (view := last_view()) != self._view:
                    self._view = view
                    # A busy disk must not keep the watch from looking.
                    threading.Thread(target=keep_view, daemon=True).start()
                self._seen = {str(key): str(value) for key, value in cursor.fetchall()}
                # Before it counts as fresh: nobody must come in between.
                self._heard = self._heard and time.monotonic() - self._seen_at < FRESH
                self._seen_at = time.monotonic()
                self._note_handover(cursor)
                if not self._heard and self._in_group()[0]:
                    cursor.execute(HEAR)
                    self._heard = True
        except (pymysql.MySQLError, OSError) as error:
            self._error = str(error)[:200]
            if self._connection is not None:
                with contextlib.suppress(pymysql.MySQLError, OSError):
                    self._connection.close()
            self._connection = None

    def _note_handover(self, cursor: Any) -> None:
        lags = int(self._seen.get("wsrep_desync_count", "0"))
        running = lags > 0 and transfers()
        if lags:
            cursor.execute("SELECT @@GLOBAL.wsrep_desync")
            lags -= cursor.fetchone()[0]
        primary = self._seen.get("wsrep_cluster_status") == "Primary"
        self._handover = self._handover.seen(transfers=running, primary=primary, lags=lags > 0)

    def state(self) -> State:
        """What is no longer fresh counts as not running."""
        if self._connection is None and os.path.exists(LEAVING):
            uuid, seqno = saved()
            # Galera writes that file anew in place: one that is empty for a moment holds no position.
            if seqno is not None and uuid != NO_HISTORY:
                return State(self._name, "down", uuid, seqno, awaits=self._error)
        seen = self._seen
        if seen and time.monotonic() - self._seen_at < FRESH:
            seqno = int(seen.get("wsrep_last_committed", "-1"))
            return State(
                self._name,
                "running",
                seen.get("wsrep_cluster_state_uuid", NO_HISTORY) or NO_HISTORY,
                seqno,
                seen.get("wsrep_cluster_status"),
                seen.get("wsrep_local_state_comment", ""),
                seen.get("wsrep_ready") == "ON",
                "" if seen.get("wsrep_cluster_status") == "Primary" else self._awaits,
                view=self._view[0],
                view_size=self._view[1],
                size=int(seen.get("wsrep_cluster_size", "0")),
                stuck=self._handover.stuck,
            )
        try:
            with open(POSITION, encoding="utf-8") as file:
                return State.heard(json.load(file))
        except (OSError, ValueError, TypeError):
            return State(self._name, "down", awaits=self._error)

    def synced(self) -> tuple[bool, str]:
        """Whether it holds what is acknowledged, and why not."""
        good, why = self._in_group()
        if good and not self._heard:
            return False, "was silent, and has not heard from its group since"
        return good, why

    def _in_group(self) -> tuple[bool, str]:
        """Whether it takes itself for a synced member of the primary component, and why not."""
        state = self.state()
        good = state.phase == "running" and state.status == "Primary" and state.ready
        good = good and state.state in ("Synced", "Donor/Desynced")
        why = f"{state.phase} {state.status or ''} {state.state}".strip()
        return good, why + (f": {state.awaits}" if state.awaits else "")

    def serving(self) -> tuple[bool, str]:
        """Whether clients may come, and why not."""
        good, why = self.synced()
        if good and os.path.exists(LEAVING):
            return False, ABOUT_TO_LEAVE
        if good and not self._settled:
            return False, f"its host still starts, or it lost its group often; {self._instead or 'another'} serves"
        return good, why


def serve() -> int:
    """Answer on port 9200 for ever. Run as the user mysql, which mariadbd knows by its socket."""
    name, address, members = configuration()
    watch = Watch(name, members)

    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 2

        def do_GET(self) -> None:
            if self.path == "/state":
                told = replace(watch.state(), serves=watch.serving()[0])
                code, body = 200, json.dumps(asdict(told))
            else:
                good, body = watch.synced() if self.path == "/synced" else watch.serving()
                code = 200 if good else 404 if body == ABOUT_TO_LEAVE else 503
            data = body.encode() + b"\n"
            # Who asked may have gone: HAProxy resets a check that takes too long.
            with contextlib.suppress(ConnectionError):
                self.send_response(code)
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

        def log_message(self, format: str, *args: object) -> None:
            pass

    class Server(http.server.ThreadingHTTPServer):
        daemon_threads = True

    server = Server((address, PORT), Handler, bind_and_activate=False)
    server.socket = kept_port(address, PORT)
    # Who asked since the last process ended is told how the member is, not that nobody has looked yet: for that all
    # clients of the cloud would be sent to another one, and back.
    watch.look()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    # When it fails, as where there is no memory for a process, the program ends and is started again. Its answers alone
    # would say for ever that this member starts, and all others would wait for it.
    watch.forever()
    return 1


if __name__ == "__main__":
    sys.exit({"start": start, "leave": leave, "serve": serve}[sys.argv[1]]())
