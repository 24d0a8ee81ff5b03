"""Listening ports and who may connect to them, as data for proxies, firewalls and the port conflict check."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, TypeVar

Member = TypeVar("Member")

Reach = Literal[
    "host", "control", "voters", "cluster", "links", "management", "routed", "everybody", "internal", "public"
]
"""The allowed sources of a connection, and the address that they connect to:

    host         the host itself, on 127.0.0.1
    control      this cloud's controllers, on the management address
    voters       the controllers and `tie_breaker` hosts, on the management address
    cluster      this cloud's hosts, on the management address
    links        this cloud's hosts, on any shared network
    management   the whole management network, on the management address
    routed       any source, on the management address
    everybody    any source, on any address
    internal     this cloud's hosts, on the VIP
    public       any source, on the public VIPs; on the VIP too, for customers only if there is no public IPv4 one

`control` matters because traffic between controllers accepts any certificate of the cloud's CA, and every compute host
has one.
"""


@dataclass(frozen=True, slots=True)
class Port:
    """A port or port range that a service listens on, on each of its hosts."""

    number: int
    protocol: Literal["tcp", "udp"] = "tcp"
    reach: Reach = "control"
    last: int | None = None
    """End of the range that starts at `number`, inclusive."""


@dataclass(frozen=True, slots=True)
class Proxy:
    """How the host-local proxy (`services/haproxy/local.py`) forwards to the members of a service."""

    port: int
    """Port on the client's 127.0.0.1 and on the members' management addresses. The proxy forwards plain TCP."""
    check_port: int
    """Port of the members' HTTP health check, which returns 200 while the member serves."""
    check: str = "/"
    """Path of the health check."""
    one_writer: bool = False
    """Send all traffic to the first healthy member in the service's order, instead of balancing it."""


@dataclass(frozen=True, slots=True)
class Mesh:
    """TLS tunnels between the members of a service that has no encryption of its own. The host-local proxies terminate
    them and accept only this service's client certificate."""

    port: int
    """TLS port on the members' management addresses."""
    hears: int
    """Port on 127.0.0.1 where a member receives its peers' traffic."""
    leads: int
    """Port on 127.0.0.1 that tunnels to the first member; the next port tunnels to the second member, and so on."""

    def ways(self, members: Sequence[Member], here: Member) -> tuple[tuple[Member, int], ...]:
        """The peers of `here`, each with the local port of its tunnel. Empty for a single member."""
        return tuple((member, self.leads + at) for at, member in enumerate(members) if member != here)


@dataclass(frozen=True, slots=True)
class Serving:
    """How a resource agent tells that a daemon serves (`services/pacemaker/agents.py`)."""

    name: str
    """The daemon's unit, without `.service`."""
    port: int | None = None
    path: str = "/"
    """It answers a GET of this path on that port."""
    broker_port: int | None = None
    """It keeps a connection to this port."""
    server: str = ""
    """It responds at this `mysql://` or `amqp://` address."""
    needs: tuple[str, ...] = ()
    """Such addresses of its dependencies. While one is down, the daemon is not to blame."""


@dataclass(frozen=True, slots=True)
class LivenessProbe:
    """A liveness probe that detects a hung local daemon (`services/supervision/liveness.py`). Any response passes."""

    address: str
    """ADDRESS:PORT or a socket path. `{management}` is the host's management address, `{pid}` the daemon's pid."""
    question: str
    """A request that the daemon answers without depending on any other daemon."""


@dataclass(frozen=True, slots=True)
class Exporter:
    """Where a member's Prometheus metrics are, in a cloud with monitoring."""

    job: str
    port: int
    package: str = ""
    """Of a separate exporter. Empty: the daemon serves its metrics itself."""
    command: tuple[str, ...] = ()
    """Its program, whose name is also that of Debian's unit, with arguments."""
    user: str = "prometheus"
    files: tuple[tuple[str, str], ...] = ()
    """Its configuration, as (path, content). World-readable."""
    active_only: bool = False
    """A standby member may refuse connections."""
