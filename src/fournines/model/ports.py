"""Where a service listens and who may connect. Plain data: proxies, firewalls and checks for clashes read it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, TypeVar

Member = TypeVar("Member")

Reach = Literal["host", "control", "cluster", "links", "management", "routed", "everybody", "internal", "public"]
"""Who may open a connection, and on which of the listening host's addresses:

    host         the host itself, on 127.0.0.1
    control      controllers of this cloud, on its management address
    cluster      hosts of this cloud, on its management address
    links        hosts of this cloud, on any network they share
    management   whoever is on the management network, on its management address
    routed       whoever can reach it, on its management address
    everybody    whoever can reach it, on any of its addresses
    internal     hosts of this cloud, on the VIP
    public       whoever can reach it, on the VIP

What controllers tell each other asks for no more than a certificate of the cloud, and every compute host has one.
"""


@dataclass(frozen=True, slots=True)
class Port:
    """One port, or a range of them, that a service listens on, on each of its hosts."""

    number: int
    protocol: Literal["tcp", "udp"] = "tcp"
    reach: Reach = "control"
    last: int | None = None
    """It listens on some of all ports from `number` to this one."""


@dataclass(frozen=True, slots=True)
class Proxy:
    """How each host's own proxy (`services/haproxy/local.py`) leads to the members of a service."""

    port: int
    """Of 127.0.0.1 on the client's host, and of the members on their management addresses; bytes pass as they are."""
    check_port: int
    """Where a member answers plain HTTP with 200 while it serves."""
    check: str = "/"
    """Path asked there."""
    one_writer: bool = False
    """All hosts keep to one member, the first healthy one in the service's order; else the load is spread."""


@dataclass(frozen=True, slots=True)
class Mesh:
    """How members of a service that encrypts nothing reach each other: through their hosts' own proxies, which speak
    TLS and let in only who shows a certificate of this service."""

    port: int
    """Of the members' management addresses."""
    hears: int
    """Of 127.0.0.1, where a member hears the others."""
    leads: int
    """Of 127.0.0.1: leads to the first member in the service's order, the next port to the second one, and so on."""

    def ways(self, members: Sequence[Member], here: Member) -> tuple[tuple[Member, int], ...]:
        """The other members, each with the port that leads to it from this one. Empty: it is alone."""
        return tuple((member, self.leads + at) for at, member in enumerate(members) if member != here)


@dataclass(frozen=True, slots=True)
class Pulse:
    """How a host asks a daemon of its own whether it hangs (`services/supervision/liveness.py`). Any answer will do."""

    address: str
    """ADDRESS:PORT, or the path of a socket. `{management}` stands for the host's address on that network, `{pid}`
    for the daemon's process."""
    question: str
    """One that it answers by itself, whoever else is away or slow."""
