"""The APIs behind the load balancer."""

from __future__ import annotations

from dataclasses import dataclass

ALIVE = "/alive"
"""Path of uWSGI's health check (`services/openstack/common/uwsgi.py`)."""
TLS_OFFSET = 10_000
"""From an API server's port to that of its TLS proxy (`services/haproxy/backend_tls.py`)."""


@dataclass(frozen=True, slots=True)
class Endpoint:
    """Where clients of a service connect through the VIP."""

    name: str
    """Unique in the cloud. A service's first endpoint has the service's name."""
    port: int
    path: str = ""
    kind: str = ""
    """Service type in Keystone's catalog, such as `identity`; empty for an endpoint that is not in the catalog."""
    also: tuple[tuple[str, str], ...] = ()
    """(type, path) of further catalog entries on the same port, for a daemon with several APIs."""
    check: str = f"GET {ALIVE}"
    """The load balancer's health check. It must not use the database, or a slow database would eject every server."""
    check_factor: float = 1
    """Multiplies `timers.api_check_interval`, for a check much costlier or cheaper than an API request."""
    public: bool = True
    """Open to the cloud's clients; otherwise only to its own hosts."""
    published: int | None = None
    """Port on the VIP, if it differs from the daemons' port."""
    plain: int | None = None
    """Port on the VIP that redirects plain HTTP to HTTPS on 443, for browsers."""
    balance: str = "leastconn"
    """HAProxy's `balance` algorithm. With `leastconn` a hung server gets no second request while the first is open."""
    idle_s: float = 60
    """Idle timeout of a request or an open console, in seconds."""
    lasting: str = ""
    """Path suffix of long-running requests, such as uploads from a slow client. They get at most two thirds of the
    servers' threads, so that other requests are still served."""
    whole: bool = False
    """HAProxy buffers each request completely and limits it to 14 kB with headers. For a server that reads a request
    before authenticating it, where nine slow clients would otherwise occupy every thread (slowloris)."""
    http2: bool = True
    """Offer HTTP/2 to clients."""
    keep_alive: bool = False
    """Keep client connections open between requests. A request on a reused connection fails when the VIP's holder dies,
    whereas a new connection waits for the failover."""
    page_sizes: tuple[tuple[str, int], ...] = ()
    """(path of a list, the `limit` that a request without one gets)."""
    logins: tuple[str, int] | None = None
    """(HAProxy's condition for the paths that check a password, the status of a failed login)."""
    rules: tuple[str, ...] = ()
    """Further directives for HAProxy's listener."""
    names: tuple[str, ...] = ()
    """Further DNS names that clients use, for the VIPs' certificates. They may be wildcards."""
    idempotent: tuple[str, ...] = ()
    """ACLs of requests that HAProxy may send twice, besides GETs."""

    @property
    def hashed(self) -> bool:
        """Whether the server is chosen by a hash of the request, not by load or round robin."""
        return self.balance not in ("leastconn", "roundrobin")

    @property
    def tls_port(self) -> int:
        return self.port + TLS_OFFSET

    @property
    def vip_port(self) -> int:
        return self.published or self.port

    @property
    def vip_ports(self) -> tuple[int, ...]:
        """All of this endpoint's ports on the VIP."""
        return (self.vip_port,) if self.plain is None else (self.vip_port, self.plain)
