"""Serves the page and /metrics with prometheus_client's HTTP server. Only GET and OPTIONS are accepted."""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Generator, Iterable
from dataclasses import dataclass
from typing import Self, cast
from urllib.parse import parse_qsl, urlsplit
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from prometheus_client import CollectorRegistry, start_http_server

from fournines.errors import NinesError
from fournines.ops.watch.page.render import Page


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
        if page:
            loopback = _is_loopback(str(server.server_address[0]))
            server.set_app(_with_page(cast(WSGIApplication, server.get_app()), page, listen, loopback))
        yield f"http://{Listen(listen.host, int(server.server_port))}/metrics"
    finally:
        server.shutdown()
        server.server_close()
        thread.join(5)


def _with_page(metrics: WSGIApplication, page: Page, listen: Listen, loopback: bool) -> WSGIApplication:
    """Browsers get the page at `/`. Scrapers get the metrics at any path but those of the SLA report."""

    def application(request: WSGIEnvironment, respond: StartResponse) -> Iterable[bytes]:
        browser = "text/html" in request.get("HTTP_ACCEPT", "")
        path = request["PATH_INFO"]
        if request["REQUEST_METHOD"] != "GET" or path not in ("/report", "/report.csv", *["/"] * browser):
            return metrics(request, respond)
        if loopback and not _is_local(request.get("HTTP_HOST", ""), listen):
            respond("403 Forbidden", [("Content-Type", "text/plain")])
            return [b"Open this page as localhost. A reverse proxy must send the header Host: localhost.\n"]
        month, as_csv = dict(parse_qsl(request.get("QUERY_STRING", ""))).get("month", ""), path.endswith(".csv")
        try:
            body = (page.html() if path == "/" else page.report(month, as_csv=as_csv)).encode(errors="replace")
        except ValueError as error:
            respond("400 Bad Request", [("Content-Type", "text/plain")])
            return [f"{error}\n".encode()]
        headers = {
            "Content-Type": f"text/{'csv' if as_csv else 'html'}; charset=utf-8",
            "Content-Security-Policy": page.policy,
            "Cache-Control": "no-store",
            "X-Content-Type-Options": "nosniff",
        }
        respond("200 OK", [*headers.items()])
        return [body]

    return application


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
