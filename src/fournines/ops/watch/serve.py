"""Serves /metrics with prometheus_client's HTTP server, in the text format or OpenMetrics as negotiated."""

from __future__ import annotations

import contextlib
from collections.abc import Generator
from dataclasses import dataclass
from typing import Self

from prometheus_client import CollectorRegistry, start_http_server

from fournines.errors import NinesError


@dataclass(frozen=True, slots=True)
class Listen:
    """A listen address."""

    host: str
    port: int
    """0 picks a free port."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """`127.0.0.1:9464`, `[::1]:9464`, `localhost:9464`. Raises ValueError."""
        host, colon, port = text.rpartition(":")
        if host.startswith("[") and host.endswith("]"):
            host = host[1:-1]
        elif ":" in host:
            raise ValueError(f"{text!r}: an IPv6 address needs brackets, as in [::1]:9464")
        if not host or not colon or not (port.isascii() and port.isdigit()) or int(port) > 65535:
            raise ValueError(f"{text!r} is not HOST:PORT, as in 127.0.0.1:9464")
        return cls(host, int(port))

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@contextlib.contextmanager
def served(registry: CollectorRegistry, listen: Listen) -> Generator[str]:
    """Serve the registry for the duration of this block, and yield the URL. Raises NinesError."""
    try:
        server, thread = start_http_server(listen.port, listen.host, registry)
    except OSError as error:
        raise NinesError(
            f"cannot listen on {listen}: {error.strerror or error}",
            "check for another nines watch, or pass a local address and a free port to --listen",
            code="WATCH-LISTEN-FAILED",
        ) from None
    try:
        yield f"http://{Listen(listen.host, int(server.server_port))}/metrics"
    finally:
        server.shutdown()
        server.server_close()
        thread.join(5)
