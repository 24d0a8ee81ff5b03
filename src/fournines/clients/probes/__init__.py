"""Probes: the requests that measure the cloud as a client sees it. Each module here is one probe, found automatically.

    ApiProbe    one request from this machine, never retried, since retries hide outages. The connection is fresh or
                keep-alive (`_connections`). An optional probe may send several requests, each once, and poll for their
                effect
    HostProbe   a program on a cloud host, for storage that only hosts can reach, where I/O stalls instead of failing

Scheduling, deadlines and samples belong to the prober: `fournines.clients.prober.run` for an ApiProbe, and
`onhost/schedule.py` for a HostProbe.

An API request succeeds only with the expected status and body; anything else raises ProbeError. The prober enforces
deadlines by cancelling.

Rates
-----
A drill shares its cores with the lab that it measures, so the probes' load is limited. Keystone, which everything else
depends on, gets six requests a second. Every other API is read every second (the dashboard every two) and written every
two. A request costs the cloud 10 to 40 ms of CPU (measured, including load balancer and database), and the prober
staggers the starts. A Keystone token or read has a deadline of 2 s. The dashboard and the other APIs, some of which
serve one request at a time, have 5 s. Disks are written and read twice a second. The demo guest, whose CPU may be
emulated, gets seven requests in two seconds.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, ClassVar

from fournines.clients.probes._connections import Connections
from fournines.clients.probes._http import BALANCER, GUEST, Answer, Api, ProbeError, Session, describe
from fournines.clients.probes._rows import Rows
from fournines.model.cloud import Cloud, Host
from fournines.model.columns import Column
from fournines.registry import instances

__all__ = [
    "BALANCER",
    "GUEST",
    "Answer",
    "Api",
    "ApiProbe",
    "Column",
    "Connections",
    "HostProbe",
    "Probe",
    "ProbeError",
    "Rows",
    "Session",
    "api_probe",
    "catalogue",
    "describe",
]


class Probe(ABC):
    """One kind of client request. Instances are stateless."""

    name: ClassVar[str]
    service: ClassVar[str]
    """The service that it targets. The probe runs only if the cloud has this service."""
    column: ClassVar[Column]
    """The budget column that applies to it."""
    title: ClassVar[str] = ""
    """A label for reports, where the probe borrows a column's budgets but the column's name does not describe it."""
    through: ClassVar[tuple[Column, ...]] = ()
    """The columns that its requests depend on. Their budgets apply as well."""
    interval_s: ClassVar[float]
    """Seconds between two scheduled starts."""
    deadline_s: ClassVar[float]
    """Seconds from the scheduled start after which even a correct response is a failure."""
    stall_s: ClassVar[float | None] = None
    """For requests that block instead of failing: the latency that counts as a stall. None: only the deadline
    counts."""
    all_copies: ClassVar[bool] = False
    """It writes to disks, and is acknowledged only when all replicas have the write."""
    rows: ClassVar[Rows | None] = None
    """The database rows that it writes. The ids that it returns are acknowledged writes."""
    stores: ClassVar[bool] = False
    """It writes objects to the probes' bucket (`_objects`). The keys that it returns are acknowledged writes."""
    guest_path: ClassVar[str] = ""
    """The path that it requests from the demo guest (`Api.guest`). It runs only if there is a guest with that path."""
    guest_endpoint: ClassVar[str] = GUEST
    """The key in `Api.endpoints` at which it requests that path."""
    fetches: ClassVar[str | None] = None
    """The key of the object that it reads, which is stored before its first request."""
    creates_resources: ClassVar[bool] = False
    """It creates guests, floating IPs or volumes, named by `_cleanup.name_of` and deleted after each request."""
    on_request: ClassVar[bool] = False
    """It is optional: it runs only when requested by name, because it is costly for the cloud."""

    @property
    def columns(self) -> tuple[Column, ...]:
        return (self.column, *self.through)

    @property
    def writes(self) -> bool:
        """Whether an audit checks its acknowledged writes."""
        return self.rows is not None or self.stores

    @property
    def commits(self) -> bool:
        """Whether it needs a database commit."""
        return self.rows is not None or self.creates_resources


class ApiProbe(Probe):
    """Runs on this machine, over HTTPS."""

    @abstractmethod
    async def once(self, session: Session, seq: int) -> str | None:
        """Send one request. `seq` counts from 0 and is unique within a run.

        Returns the id of the acknowledged write, for the audits, or None. Raises ProbeError, and passes on
        aiohttp.ClientError and OSError.
        """


class HostProbe(Probe):
    """Runs on a cloud host, as a program from `probes/onhost/` that uses the host's libraries."""

    program: ClassVar[str]
    """The program's module name."""

    @abstractmethod
    def clients(self, cloud: Cloud) -> Sequence[Host]:
        """The hosts that can run it, in order of preference."""

    @abstractmethod
    def request(self) -> Mapping[str, Any]:
        """The program's parameters, apart from the schedule."""


@cache
def catalogue() -> Mapping[str, Probe]:
    """Every probe of this folder by name, sorted. Raises TypeError when two modules claim one name."""
    return instances(sys.modules[__name__], Probe)


def api_probe(name: str) -> ApiProbe:
    """The ApiProbe with this name. Raises TypeError for a HostProbe."""
    probe = catalogue()[name]
    if not isinstance(probe, ApiProbe):
        raise TypeError(f"{name} is not an API probe")
    return probe
