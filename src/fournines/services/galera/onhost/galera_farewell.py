"""How clients leave a Galera member for another one: because it is to stop, or because a preferred one is back."""

import contextlib
import os
import socket
import sys
import time
from collections.abc import Iterable
from typing import Any

from fournines.services.galera.onhost.galera_peers import ask_all, configuration
from fournines.services.galera.onhost.galera_rule import State, another_serves

LEAVING = "/run/mysqld/galera-leaving"
OUT = "/run/fournines-outlier"
"""There while this host has taken itself out of service: it loses packets, or its disk is full (`outlier.py`)."""
NOTICE = 2.0
"""Seconds within which every proxy has asked twice, and gives new clients to another member."""
FAREWELL = 15.0
"""Seconds at most, after that, until a leaving member's clients are gone."""
HASTE = 3.0
"""Instead, on a host that is out: every commit waits for this member's word, which may be lost."""
LAST = 1.0
"""Seconds before the end of `HASTE` in which also those are let go who are never idle. A member that shuts down
answers a pool's ping, and refuses the query after it: for seconds, where it loses packets."""
IDLE = """
SELECT id FROM information_schema.processlist
WHERE host LIKE '%:%' AND command = 'Sleep' AND time_ms > 200
AND id NOT IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx)
"""
"""Connections of clients that are between two transactions, and were not just taken from their pool."""
LET_GO = """
BEGIN NOT ATOMIC
    IF EXISTS (SELECT 1 FROM information_schema.processlist WHERE id = {0} AND command = 'Sleep' AND time_ms > 200)
    THEN KILL CONNECTION {0}; END IF;
END
"""
"""Looks once more at the last moment: a client that had begun to write since was cut off."""
EVERYBODY = "SELECT id FROM information_schema.processlist WHERE host LIKE '%:%'"


def clients(lines: Iterable[str], address: str) -> int:
    """How many connections of clients this member has, in the lines of /proc/net/tcp."""
    local = f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{3306:04X}"
    return sum(fields[1] == local and fields[3] == "01" for fields in map(str.split, lines))


def clients_now(address: str) -> int:
    with open("/proc/net/tcp", encoding="ascii") as file:
        return clients(file, address)


def leave() -> int:
    """Let the proxies move to another member while this one still serves: nobody is refused, and nobody waits. Whoever
    watches this member lets its clients go (`Farewell`)."""
    name, address, members = configuration()
    # A member that has died has nobody to let go.
    if "MAINPID" not in os.environ:
        return 0
    # Who is out knows that others serve, and may not get through to ask them.
    out = os.path.exists(OUT)
    if not out:
        others = ask_all(members, name, State(name, "down"))
        if not any(state and state.ready and state.status == "Primary" for state in others.values()):
            print("no other member serves: nobody to leave the clients to", flush=True)
            return 0
    open(LEAVING, "w", encoding="utf-8").close()
    if out and not clients_now(address):
        return 0
    time.sleep(NOTICE)
    patience = HASTE if out else FAREWELL
    end = time.monotonic() + patience
    while left := clients_now(address):
        if time.monotonic() >= end:
            print(f"{left} clients are still here after {patience:g} s", flush=True)
            break
        time.sleep(0.1)
    return 0


class Farewell:
    """Of a member that is to stop, or that serves while a preferred one is back."""

    def __init__(self, name: str, members: dict[str, str]) -> None:
        self._name = name
        self._members = members
        self._preferred = dict([*members.items()][: [*members].index(name)])
        """Those before it: whom every proxy takes where they serve."""
        self._taken_since: float | None = None
        self._next_look = 0.0

    def hand_over(self, connection: Any, mine: State, alone: bool = False) -> None:
        """Let clients go to a member that all proxies take instead: each between two transactions, which its pool does
        not notice. The proxies would cut off all at once, also who is in the middle of one.

        `connection`: to the local mariadbd; `mine`: what this member says of itself; `alone`: the server has no other
        connection, which spares the kernel a walk through all of the host's (10 ms).
        """
        now = time.monotonic()
        leaving = os.path.exists(LEAVING)
        # As in `leave`: else each question that is lost would begin the wait anew, and no client be let go in time.
        out = leaving and os.path.exists(OUT)
        # In haste it looks whenever it may: a busy client is idle for moments only.
        if now < self._next_look and not out:
            return
        self._next_look = now + 1
        instead = self._members if leaving else self._preferred
        due = instead and not alone and self._visited()
        if not (due and (out or another_serves(ask_all(instead, self._name, mine), self._name))):
            self._taken_since = None
            return
        if self._taken_since is None:
            self._taken_since = now
        if now - self._taken_since < NOTICE:
            return
        import pymysql

        patient = now - self._taken_since < (NOTICE + HASTE - LAST if out else FAREWELL)
        with connection.cursor() as cursor:
            cursor.execute(IDLE if patient else EVERYBODY)
            for (client,) in cursor.fetchall():
                # It may have ended by itself.
                with contextlib.suppress(pymysql.MySQLError):
                    cursor.execute((LET_GO if patient else "KILL CONNECTION {0}").format(client))

    def _visited(self) -> bool:
        return clients_now(self._members[self._name]) > 0
