"""The agent on each Galera member: gates its start, reports its health, recovers it, and drains it before a stop.

    galera_member.py serve    run by galera-member.service: monitors mariadbd and serves port 9200
    galera_member.py start    ExecStartPre of mariadb.service: returns when starting is safe
    galera_member.py leave    ExecStop of mariadb.service: returns when the clients have moved

Port 9200 serves HAProxy and the other members:

    GET /synced  200 while this member is Synced (or a donor) in the primary component, else 503; the body says why.
                 After a stall, 200 only once a round trip through the group has succeeded.
    GET /        The same, but also 503 while another member serves and this host is booting, is returning from an
                 ejection, or is flapping. 404 while draining: existing connections stay, new ones go elsewhere.
    GET /state   JSON; see `State`.

`galera_rule.py` decides which member may bootstrap, and how one outside the primary component is recovered.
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

from fournines.atomic import write_atomic
from fournines.services.galera.onhost.galera_data import GRASTATE, last_view, recover, saved_position, sync_view
from fournines.services.galera.onhost.galera_drain import EJECTED, LEAVING, Drain, leave
from fournines.services.galera.onhost.galera_peers import LOST, PORT, configuration, fetch_states
from fournines.services.galera.onhost.galera_rule import (
    NO_HISTORY,
    Decision,
    DonorState,
    State,
    decide,
    failback_delay,
    only_stopped_are_missing,
    other_serving,
    recovery_action,
    stranded,
)
from fournines.services.onhost.boot_state import is_booting
from fournines.services.onhost.fd_store import stored_listener

POSITION = "/run/mysqld/galera-position.json"
ENVIRONMENT = "/run/mysqld/galera-start.env"
MISSES = "/run/mysqld/galera-misses"
"""Exists from when this member waits for a stopped one until it is synced. Outlier ejection reports it to that host."""
UNIT = "mariadb.service"
SST_PID_FILE = "/var/lib/mysql/wsrep_sst.pid"
"""The PID file of a state transfer (SST). A power loss leaves it behind, the PID is soon reused, and the next SST then
waits forever for that process."""
SST_PORTS = range(4444, 4500)
"""A joiner receives each SST on a different port. The donor of a failed SST keeps connecting for half a minute; the
next attempt would mistake it for its own donor, fail, and leave another stale donor, in an endless loop."""
STATUS_MAX_AGE_S = 2.0
"""Seconds for which the last polled status is valid."""
RECOVERY_DELAY_S = 10.0
"""Seconds that Galera gets to recover a non-primary or stuck member by itself, before `recovery_action` applies.
Skipped when a majority is connected and all other members are stopped."""
STRANDED_TIMEOUT_S = 30.0
"""Seconds without a primary component before a joining member is killed. Generous, as it may be receiving an SST."""
BOOTSTRAP_DELAY_S = 5.0
"""Seconds for which a member that stopped cleanly must not bootstrap: others may be, based on its earlier state."""
DRAINING = "draining"
CONFIRM_MEMBERSHIP = "SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1"
"""Returns after a round trip through the group. After a stall, an evicted member still reports Synced for seconds; it
would receive all the cloud's clients and answer none."""
MAX_BOOT_DELAY_S = 600.0
"""Maximum seconds for which a member on a booting host leaves the clients to the others."""


def sst_running() -> bool:
    """Whether an SST script is running on this host."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as file:
            if b"wsrep_sst_" in file.read():
                return True
    return False


def sst_port(now: float) -> int:
    """The SST port for a start at that time. It changes every 3 s and repeats after about 3 minutes."""
    return SST_PORTS[int(now / 3) % len(SST_PORTS)]


def start() -> int:
    """Waits until this member may start, then writes mariadbd's options to ENVIRONMENT. Run as the user mysql."""
    had_left = os.path.exists(LEAVING)
    for stale in (LEAVING, SST_PID_FILE):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(stale)
    bootstrap_after = time.monotonic() + (BOOTSTRAP_DELAY_S if had_left else 0)
    name, address, members = configuration()
    uuid, seqno = recover()
    view, view_size = last_view()
    mine = State(name, "waiting", uuid, seqno, view=view, view_size=view_size)
    last = ""
    while True:
        write_atomic(POSITION, json.dumps(replace(mine, awaits=last).to_dict()))
        early = time.monotonic() < bootstrap_after
        states = fetch_states(members, name, mine)
        decision = decide(name, list(states), states)
        if early and decision.verb == "bootstrap":
            decision = Decision("wait", "this member was stopped, and the others may be bootstrapping without it")
        if decision.why != last:
            print(f"{decision.verb}: {decision.why}", flush=True)
            last = decision.why
        if decision.verb == "wait":
            time.sleep(0.25)
            continue
        bootstrap = decision.verb == "bootstrap"
        if bootstrap and os.path.exists(GRASTATE):
            if len(states) < len(members):
                # A lost member may be ahead. With a new cluster UUID it must rejoin by SST, and cannot diverge.
                uuid = str(new_uuid())
            with open(GRASTATE, encoding="utf-8") as file:
                text = re.sub(r"^safe_to_bootstrap:.*$", "safe_to_bootstrap: 1", file.read(), flags=re.M)
            write_atomic(GRASTATE, re.sub(r"^uuid:.*$", f"uuid: {uuid}", text, flags=re.M))
        write_atomic(POSITION, json.dumps(State(name, "starting", uuid, seqno, founds=bootstrap).to_dict()))
        # Without its recovered position, a crashed member would need a full SST instead of an IST.
        options = [f"--wsrep-start-position={uuid}:{seqno}"] if seqno >= 0 else []
        options += [f"--wsrep-sst-receive-address={address}:{sst_port(time.time())}"]
        options += ["--wsrep-new-cluster"] if bootstrap else []
        write_atomic(ENVIRONMENT, f"GALERA_OPTIONS={' '.join(options)}\n")
        return 0


class Monitor:
    """Polls the local mariadbd on one connection, and recovers it when necessary."""

    def __init__(self, name: str, members: dict[str, str]) -> None:
        self._name = name
        self._members = members
        self._drain = Drain(name, members)
        self._unhealthy_since: float | None = None
        self._joinable_since: float | None = None
        self._stranded_since: float | None = None
        self._donor = DonorState()
        self._next_poll = 0.0
        self._booting = True
        """Whether the host may still be booting."""
        self._settled = False
        self._back_since: float | None = None
        self._losses: list[float] = []
        self._other_serving = ""
        self._awaits = ""
        self._status: dict[str, str] = {}
        self._view = ("", 0)
        self._status_at = 0.0
        self._confirmed = False
        self._error = "not polled yet"
        self._connection: Any = None

    def poll(self) -> None:
        self._read_status()
        self._delay_failback()

    def run(self) -> None:
        import pymysql

        while True:
            self.poll()
            # The monitor must survive a failed action, which is retried after RECOVERY_DELAY_S.
            try:
                self._recover()
                self._kill_if_stranded()
                if self._connection is not None:
                    alone = self._status.get("Threads_connected") == "1"
                    self._drain.poll(self._connection, self.state(), alone)
            except (pymysql.MySQLError, OSError, subprocess.SubprocessError, ValueError) as error:
                print(f"recovery failed: {error}", flush=True)
            time.sleep(0.3)

    def _recover(self) -> None:
        """Recovers a running member that is stuck or outside the primary component, if the rule allows it."""
        state = self.state()
        if state.status == "Primary":
            with contextlib.suppress(FileNotFoundError):
                os.unlink(LOST)
        if self._in_group()[0]:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(MISSES)
        healthy = state.status == "Primary" and not state.stuck
        if state.phase != "running" or healthy or self._connection is None or os.path.exists(LEAVING):
            self._unhealthy_since = self._joinable_since = None
            self._awaits = ""
            return
        now = time.monotonic()
        if self._unhealthy_since is None:
            self._unhealthy_since = now
        early = now - self._unhealthy_since < RECOVERY_DELAY_S
        if early and (state.status == "Primary" or 2 * state.size <= len(self._members)):
            return
        states = fetch_states(self._members, self._name, state)
        decision = decide(self._name, list(states), states)
        if decision.verb != "join" and only_stopped_are_missing(state, states):
            open(MISSES, "w", encoding="utf-8").close()
        elif early:
            return
        if decision.verb == "wait" and decision.why != self._awaits:
            print(f"wait: {decision.why}", flush=True)
        self._awaits = decision.why
        # Count from when a primary component is reachable, not from the partition: otherwise a member is shut down
        # the moment a long partition heals.
        if self._joinable_since is None or decision.verb != "join":
            self._joinable_since = now
        action = recovery_action(state, decision, now - self._joinable_since, lost=len(states) < len(self._members))
        if action and (state.stuck or self.state().status != "Primary"):
            self._unhealthy_since = None
            self._execute(*action)

    def _kill_if_stranded(self) -> None:
        """Kills mariadbd if it waits to join a group that no longer exists. It has no clients yet and accepts no SQL,
        so it cannot be shut down. Peers are polled at most once a second."""
        state, now = self.state(), time.monotonic()
        if state.phase != "starting" or state.founds:
            self._stranded_since = None
            return
        if now < self._next_poll:
            return
        self._next_poll = now + 1
        if not stranded(self._name, fetch_states(self._members, self._name, state)):
            self._stranded_since = None
        elif self._stranded_since is None:
            self._stranded_since = now
        elif now - self._stranded_since >= STRANDED_TIMEOUT_S:
            self._stranded_since = None
            show = ["systemctl", "show", "--property=MainPID", "--value", UNIT]
            pid = int(subprocess.run(show, capture_output=True, text=True, timeout=10, check=True).stdout)
            if pid and self.state().phase == "starting":
                print("killing mariadbd: it is joining, but no member is in a primary component", flush=True)
                os.kill(pid, signal.SIGKILL)

    def _delay_failback(self) -> None:
        """Delays failback until this host has booted, or has stopped flapping. All proxies prefer the same member, so
        on rejoining it would get every query while the host's daemons are starting, or until it drops out again."""
        now = time.monotonic()
        if not self.synced()[0]:
            if self._back_since is not None:
                self._losses = [*self._losses[-9:], now]
            self._back_since, self._settled = None, False
            return
        if self._settled or now < self._next_poll:
            return
        self._next_poll = now + 1
        if self._back_since is None:
            self._back_since = now
        since = now - self._back_since
        self._booting = self._booting and since < MAX_BOOT_DELAY_S and is_booting()
        # A host that returns from an ejection also starts its daemons, and may lose packets again.
        booting = self._booting or (since < MAX_BOOT_DELAY_S and os.path.exists(EJECTED))
        # A flapping member defers only to less preferred ones. The last takes no clients, so it is a backup at once.
        after = {other: self._members[other] for other in [*self._members][[*self._members].index(self._name) + 1 :]}
        others = self._members if booting else after if since < failback_delay(self._losses, now) else {}
        self._other_serving = other_serving(fetch_states(others, self._name, self.state()), self._name)
        self._settled = not self._other_serving

    def _execute(self, statements: Sequence[str], why: str) -> None:
        print(f"recovery: {why}", flush=True)
        with self._connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)

    def _read_status(self) -> None:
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
                    # In a thread, so that a busy disk does not block polling.
                    threading.Thread(target=sync_view, daemon=True).start()
                self._status = {str(key): str(value) for key, value in cursor.fetchall()}
                # Must precede the new timestamp, or a health check in between would pass after a stall.
                self._confirmed = self._confirmed and time.monotonic() - self._status_at < STATUS_MAX_AGE_S
                self._status_at = time.monotonic()
                self._update_donor_state(cursor)
                if not self._confirmed and self._in_group()[0]:
                    cursor.execute(CONFIRM_MEMBERSHIP)
                    self._confirmed = True
        except (pymysql.MySQLError, OSError) as error:
            self._error = str(error)[:200]
            if self._connection is not None:
                with contextlib.suppress(pymysql.MySQLError, OSError):
                    self._connection.close()
            self._connection = None

    def _update_donor_state(self, cursor: Any) -> None:
        desynced = int(self._status.get("wsrep_desync_count", "0"))
        running = desynced > 0 and sst_running()
        if desynced:
            cursor.execute("SELECT @@GLOBAL.wsrep_desync")
            desynced -= cursor.fetchone()[0]
        primary = self._status.get("wsrep_cluster_status") == "Primary"
        self._donor = self._donor.updated(sst_running=running, primary=primary, desynced=desynced > 0)

    def state(self) -> State:
        """This member's state. A stale status counts as not running."""
        if self._connection is None and os.path.exists(LEAVING):
            uuid, seqno = saved_position()
            # Galera rewrites grastate.dat in place, so it may be empty for a moment.
            if seqno is not None and uuid != NO_HISTORY:
                return State(self._name, "down", uuid, seqno, awaits=self._error)
        status = self._status
        if status and time.monotonic() - self._status_at < STATUS_MAX_AGE_S:
            seqno = int(status.get("wsrep_last_committed", "-1"))
            return State(
                self._name,
                "running",
                status.get("wsrep_cluster_state_uuid", NO_HISTORY) or NO_HISTORY,
                seqno,
                status.get("wsrep_cluster_status"),
                status.get("wsrep_local_state_comment", ""),
                status.get("wsrep_ready") == "ON",
                "" if status.get("wsrep_cluster_status") == "Primary" else self._awaits,
                view=self._view[0],
                view_size=self._view[1],
                size=int(status.get("wsrep_cluster_size", "0")),
                stuck=self._donor.stuck,
            )
        try:
            with open(POSITION, encoding="utf-8") as file:
                return State.from_dict(json.load(file))
        except (OSError, ValueError, TypeError):
            return State(self._name, "down", awaits=self._error)

    def synced(self) -> tuple[bool, str]:
        """Whether this member has all acknowledged writes, and its status as text."""
        good, why = self._in_group()
        if good and not self._confirmed:
            return False, "stalled, and has not confirmed its membership since"
        return good, why

    def _in_group(self) -> tuple[bool, str]:
        """Whether mariadbd reports itself as a synced member of the primary component, and its status as text."""
        state = self.state()
        good = state.phase == "running" and state.status == "Primary" and state.ready
        good = good and state.state in ("Synced", "Donor/Desynced")
        why = f"{state.phase} {state.status or ''} {state.state}".strip()
        return good, why + (f": {state.awaits}" if state.awaits else "")

    def serving(self) -> tuple[bool, str]:
        """Whether this member should get new clients, and its status as text."""
        good, why = self.synced()
        if good and os.path.exists(LEAVING):
            return False, DRAINING
        if good and not self._settled:
            return (
                False,
                f"failback delayed (booting or flapping); {self._other_serving or 'another member'} is serving",
            )
        return good, why


def serve() -> int:
    """Serves port 9200 forever. Run as the user mysql, which mariadbd authenticates by unix_socket."""
    name, address, members = configuration()
    monitor = Monitor(name, members)

    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 2

        def do_GET(self) -> None:
            if self.path == "/state":
                state = replace(monitor.state(), serves=monitor.serving()[0])
                code, body = 200, json.dumps(asdict(state))
            else:
                good, body = monitor.synced() if self.path == "/synced" else monitor.serving()
                code = 200 if good else 404 if body == DRAINING else 503
            data = body.encode() + b"\n"
            # The client may be gone: HAProxy resets a health check that takes too long.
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
    server.socket = stored_listener(address, PORT)
    # Poll before answering the checks that queued during a restart. Otherwise they would fail, and all clients would
    # fail over and back.
    monitor.poll()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    # In the main thread, so that a crash (out of memory, say) exits and systemd restarts the agent. The HTTP server
    # alone would report `starting` forever, and all other members would wait.
    monitor.run()
    return 1


if __name__ == "__main__":
    sys.exit({"start": start, "leave": leave, "serve": serve}[sys.argv[1]]())
