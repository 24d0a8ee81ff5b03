"""A minimal client for OVSDB (RFC 7047) and for the control sockets of its daemons.

Open vSwitch's Python binding (3.5) does not verify the server's name, and its blocking requests have no timeout.
"""

import json
import socket
import ssl
from typing import Any

Row = dict[str, Any]


class Server:
    """A Unix socket's path, or (address, port) with `tls`: {authority, certificate}. All methods raise OSError."""

    def __init__(self, where: "str | tuple[str, int]", tls: "Row | None" = None, timeout: float = 3) -> None:
        self._where, self._tls, self._timeout = where, tls, timeout

    def call(self, method: str, *params: object) -> Any:
        with self._socket() as connection:
            connection.settimeout(self._timeout)
            connection.connect(self._where)
            connection.sendall(json.dumps({"id": 0, "method": method, "params": params}).encode())
            received = bytearray()
            while chunk := connection.recv(1 << 20):
                received += chunk
                if not chunk.endswith(b"}"):
                    continue
                try:
                    reply, _ = json.JSONDecoder().raw_decode(received.decode())
                except ValueError:
                    continue
                if reply.get("error") or "result" not in reply:
                    raise OSError(f"{method}: {reply.get('error') or 'no reply'}")
                return reply["result"]
        raise OSError(f"{method}: connection closed")

    def transact(self, database: str, *operations: Row) -> "list[Row]":
        results = self.call("transact", database, *operations)
        if failed := [each for each in results if each and "error" in each]:
            raise OSError(f"{database}: {failed[0]}")
        return results

    def select(self, database: str, table: str, *columns: str, **equal: str) -> "list[Row]":
        where = [[column, "==", value] for column, value in equal.items()]
        return self.transact(database, {"op": "select", "table": table, "where": where, "columns": columns})[0]["rows"]

    def state(self, database: str) -> Row:
        """`cid` (zero until it has joined a cluster), `connected` (to a quorum) and `leader`."""
        rows = self.select("_Server", "Database", "cid", "connected", "leader", name=database)
        if not rows:
            raise OSError(f"{database} is not open yet")
        return rows[0]

    def _socket(self) -> socket.socket:
        if not self._tls:
            return socket.socket(socket.AF_UNIX)
        context = ssl.create_default_context(cafile=self._tls["authority"])
        context.load_cert_chain(self._tls["certificate"])
        return context.wrap_socket(socket.socket(), server_hostname=self._where[0])


def uuids(value: Any) -> "list[str]":
    """The UUIDs in a column that holds any number of them."""
    return [each[1] for each in value[1]] if value[0] == "set" else [value[1]]


def mapping(value: Any) -> "dict[str, str]":
    return dict(value[1])
