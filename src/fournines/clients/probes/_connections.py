"""The connection modes of a drill's clients.

    fresh   a new connection for each request, like a one-off client
    kept    keep-alive connections, like a long-running application

A keep-alive connection is reused if its last response was read completely and allows reuse (RFC 9112, 9.3 and 9.6), and
it has been idle for at most `IDLE_S`. It is dropped if the server has closed it (9.5) or sent unsolicited data (6.3),
and after a failed or cancelled request.

The server may close a connection while a request is in flight, which leaves the outcome unknown. A client may retry an
idempotent request then, but need not, and must not retry any other (9.3.1; RFC 9110, 9.2.2). Probes never retry: the
request has failed, as it would for any application without retries.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, cast
from weakref import WeakSet

import aiohttp

if TYPE_CHECKING:
    from aiohttp.client_proto import ResponseHandler
    from aiohttp.connector import Connection
    from aiohttp.tracing import Trace

Connections = Literal["fresh", "kept"]

IDLE_S = 5.0
"""Half of HAProxy's idle timeout (`timeout http-request`, as no keep-alive timeout is set). A well-configured client
closes first."""

POOL = 100
"""Keep-alive connections per API. A drill's probes never have this many requests pending, so none waits for another. A
faster client queues, as an application does. Without a limit, a 0.2 s stall at 1,000 requests a second opens a
connection for each overdue request, and the process never catches up."""


def connector(connections: Connections) -> aiohttp.TCPConnector:
    """Call inside a running event loop."""
    if connections == "fresh":
        return aiohttp.TCPConnector(force_close=True, use_dns_cache=False, limit=0)
    return _Pool()


class _Pool(aiohttp.TCPConnector):
    """Drops connections with unsolicited data, which aiohttp would take for the response to the next request."""

    def __init__(self) -> None:
        super().__init__(keepalive_timeout=IDLE_S, use_dns_cache=False, limit=0, limit_per_host=POOL)  # pyright: ignore[reportUnknownMemberType]
        self._used: WeakSet[ResponseHandler] = WeakSet()

    async def connect(
        self, req: aiohttp.ClientRequest, traces: list[Trace], timeout: aiohttp.ClientTimeout
    ) -> Connection:
        while True:
            connection = await super().connect(req, traces, timeout)
            protocol = cast("ResponseHandler", connection.protocol)
            # Never reject a new connection: that would be a retry.
            if protocol not in self._used or not protocol.should_close:
                self._used.add(protocol)
                return connection
            connection.close()
