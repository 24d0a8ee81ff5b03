"""Drains a Galera member's clients to another member: before it stops, or when a preferred member is back."""

import contextlib
import os
import socket
import sys
import time
from collections.abc import Iterable
from typing import Any

from fournines.polling import wait_empty
from fournines.services.galera.onhost.galera_peers import configuration, fetch_states
from fournines.services.galera.onhost.galera_rule import State, other_serving

LEAVING = "/run/mysqld/galera-leaving"
EJECTED = "/run/fournines-outlier"
"""Exists while this host has ejected itself for packet loss or a full disk (`supervision/onhost/outlier.py`)."""
PROXY_SWITCH_S = 2.0
"""Seconds until every proxy has run two health checks and sends new connections to another member."""
DRAIN_S = 15.0
"""Maximum further seconds to wait for the clients to disconnect."""
EJECTED_DRAIN_S = 3.0
"""Replaces `DRAIN_S` on an ejected host: every commit waits for this member's acknowledgement, which may be lost."""
FORCE_CLOSE_S = 1.0
"""Seconds before the end of `EJECTED_DRAIN_S` at which busy connections are killed too. A member that is shutting down
answers a pool's ping but rejects the next query, and with packet loss that state lasts seconds."""
IDLE_CONNECTIONS = """
SELECT id FROM information_schema.processlist
WHERE host LIKE '%:%' AND command = 'Sleep' AND time_ms > 200
AND id NOT IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx)
"""
"""Client connections that are between transactions, and were not just checked out of their pool."""
KILL_IF_IDLE = """
BEGIN NOT ATOMIC
    IF EXISTS (SELECT 1 FROM information_schema.processlist WHERE id = {0} AND command = 'Sleep' AND time_ms > 200)
    THEN KILL CONNECTION {0}; END IF;
END
"""
"""Checks again just before the kill, because the client may have started a write since `IDLE_CONNECTIONS`."""
ALL_CONNECTIONS = "SELECT id FROM information_schema.processlist WHERE host LIKE '%:%'"


def count_clients(lines: Iterable[str], address: str) -> int:
    """The number of established client connections to this member in the lines of /proc/net/tcp."""
    local = f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{3306:04X}"
    return sum(fields[1] == local and fields[3] == "01" for fields in map(str.split, lines))


def connected_clients(address: str) -> int:
    with open("/proc/net/tcp", encoding="ascii") as file:
        return count_clients(file, address)


def leave() -> int:
    """Fails over the proxies while this member still serves, so that no client is refused or stalls, then waits for
    the clients to disconnect. The member agent closes their connections (`Drain`)."""
    name, address, members = configuration()
    # mariadbd has already exited, so there is nothing to drain.
    if "MAINPID" not in os.environ:
        return 0
    # A host ejects itself only if others serve, and its requests to them may be lost.
    ejected = os.path.exists(EJECTED)
    if not ejected:
        others = fetch_states(members, name, State(name, "down"))
        if not any(state and state.ready and state.status == "Primary" for state in others.values()):
            print("no other member is serving: not draining clients", flush=True)
            return 0
    open(LEAVING, "w", encoding="utf-8").close()
    if ejected and not connected_clients(address):
        return 0
    time.sleep(PROXY_SWITCH_S)
    timeout = EJECTED_DRAIN_S if ejected else DRAIN_S
    if remaining := wait_empty(lambda: connected_clients(address), timeout, 0.1):
        print(f"drain timed out after {timeout:g} s with {remaining} clients connected", flush=True)
    return 0


class Drain:
    """Closes client connections while this member is leaving, or while a preferred member serves."""

    def __init__(self, name: str, members: dict[str, str]) -> None:
        self._name = name
        self._members = members
        self._preferred = dict([*members.items()][: [*members].index(name)])
        """The members listed before this one, which every proxy prefers."""
        self._replaced_since: float | None = None
        self._next_poll = 0.0

    def poll(self, connection: Any, mine: State, alone: bool = False) -> None:
        """Closes each client connection between two transactions, which its pool tolerates, once the proxies use
        another member. The proxies themselves would cut all connections at once, including open transactions.

        `connection`: to the local mariadbd. `mine`: this member's state. `alone`: mariadbd has no other connection,
        which saves reading /proc/net/tcp (10 ms).
        """
        now = time.monotonic()
        leaving = os.path.exists(LEAVING)
        # As in `leave`. Otherwise each lost request to a peer would restart the delay, and the drain would time out.
        ejected = leaving and os.path.exists(EJECTED)
        # On an ejected host, poll at every call: a busy client is idle only for moments.
        if now < self._next_poll and not ejected:
            return
        self._next_poll = now + 1
        candidates = self._members if leaving else self._preferred
        due = candidates and not alone and self._has_clients()
        if not (due and (ejected or other_serving(fetch_states(candidates, self._name, mine), self._name))):
            self._replaced_since = None
            return
        if self._replaced_since is None:
            self._replaced_since = now
        if now - self._replaced_since < PROXY_SWITCH_S:
            return
        import pymysql

        graceful = now - self._replaced_since < (
            PROXY_SWITCH_S + EJECTED_DRAIN_S - FORCE_CLOSE_S if ejected else DRAIN_S
        )
        with connection.cursor() as cursor:
            cursor.execute(IDLE_CONNECTIONS if graceful else ALL_CONNECTIONS)
            for (client,) in cursor.fetchall():
                # The connection may have closed meanwhile.
                with contextlib.suppress(pymysql.MySQLError):
                    cursor.execute((KILL_IF_IDLE if graceful else "KILL CONNECTION {0}").format(client))

    def _has_clients(self) -> bool:
        return connected_clients(self._members[self._name]) > 0
