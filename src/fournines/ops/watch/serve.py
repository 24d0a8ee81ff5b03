"""Serves the page, its JSON and the metrics with prometheus_client's HTTP server. Accepts only GET and OPTIONS."""

from __future__ import annotations

import contextlib
import ipaddress
import json
from collections.abc import Generator, Iterable
from dataclasses import dataclass
from typing import Self, cast
from urllib.parse import parse_qsl, urlsplit
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from prometheus_client import CollectorRegistry, start_http_server

from fournines.errors import NinesError
from fournines.ops.watch.page.render import Page

_HTML = "text/html; charset=utf-8"
_CONTENT_TYPES = {
    "/": _HTML,
    "/status.json": "application/json",
    "/report": _HTML,
    "/report.csv": "text/csv; charset=utf-8",
}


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
def served(registry: CollectorRegistry, listen: Listen, page: Page | None = None) -> Generator[str]:
    """Serve for the duration of this block, and yield the URL of the metrics. Raises NinesError."""
    try:
        server, thread = start_http_server(listen.port, listen.host, registry)
    except OSError as error:
        raise NinesError(
            f"cannot listen on {listen}: {error.strerror or error}",
            "check for another nines watch, or pass a local address and a free port to --listen",
            code="WATCH-LISTEN-FAILED",
        ) from None
    try:
        loopback = _is_loopback(str(server.server_address[0]))
        server.set_app(_routed(cast(WSGIApplication, server.get_app()), page, listen, loopback))
        yield f"http://{Listen(listen.host, int(server.server_port))}/metrics"
    finally:
        server.shutdown()
        server.server_close()
        thread.join(5)


def _routed(metrics: WSGIApplication, page: Page | None, listen: Listen, loopback: bool) -> WSGIApplication:
    """The path alone decides the response, whatever the client accepts."""

    def application(request: WSGIEnvironment, respond: StartResponse) -> Iterable[bytes]:
        path = request["PATH_INFO"]
        if request["REQUEST_METHOD"] != "GET" or path == "/metrics":
            return metrics(request, respond)
        if page is None or path not in _CONTENT_TYPES:
            respond("404 Not Found", [("Content-Type", "text/plain")])
            return [b"Not found. See /, /status.json and /metrics.\n"]
        if loopback and not _is_local(request.get("HTTP_HOST", ""), listen):
            respond("403 Forbidden", [("Content-Type", "text/plain")])
            return [b"Open this page as localhost. A reverse proxy must send the header Host: localhost.\n"]
        try:
            body = _body(page, path, request.get("QUERY_STRING", "")).encode(errors="replace")
        except ValueError as error:
            respond("400 Bad Request", [("Content-Type", "text/plain")])
            return [f"{error}\n".encode()]
        headers = {
            "Content-Type": _CONTENT_TYPES[path],
            "Content-Security-Policy": page.policy,
            "Cache-Control": "no-store",
            "X-Content-Type-Options": "nosniff",
        }
        respond("200 OK", [*headers.items()])
        return [body]

    return application


def _body(page: Page, path: str, query: str) -> str:
    """Raises ValueError for an invalid month."""
    if path == "/":
        return page.html()
    if path == "/status.json":
        return json.dumps(page.data()) + "\n"
    return page.report(dict(parse_qsl(query)).get("month", ""), as_csv=path.endswith(".csv"))


def _is_local(host_header: str, listen: Listen) -> bool:
    """Guards against DNS rebinding, by which a web site could read a page on loopback."""
    try:
        name = urlsplit(f"//{host_header}").hostname or ""
    except ValueError:
        return False
    return name in ("localhost", listen.host.lower()) or _is_loopback(name)


def _is_loopback(address: str) -> bool:
    try:
        return ipaddress.ip_address(address).is_loopback
    except ValueError:
        return False
