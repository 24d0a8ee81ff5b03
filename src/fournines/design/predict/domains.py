"""What the loss of a rack, or of an only feed or switch, does to the members of a service."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Literal

from fournines.design.predict.headroom import Headroom
from fournines.model.cloud import Cloud, Host
from fournines.model.evacuation import guests_per_host
from fournines.services.openstack.neutron.dhcp import one_agent_per_network

GUESTS = "compute-agent"
"""The service whose failover is the evacuation of a host's guests."""
Kind = Literal["rack", "feed", "switch"]


@dataclass(frozen=True, slots=True)
class Exposure:
    """The members of one service that fail with one shared part."""

    kind: Kind
    members: int
    fenceable: bool
    """Their hosts are fenced without an operator."""
    stranded: float
    """The share of their guests that no other host can take."""


def cuts_off_bmc(kind: str, name: str, host: Host) -> bool:
    """Whether the host has a BMC that fails with this part."""
    if host.bmc is None:
        return False
    path = {
        "rack": (host.rack,),
        "feed": host.feeds if host.bmc.feeds is None else host.bmc.feeds,
        "switch": host.switches if host.bmc.switches is None else host.bmc.switches,
    }
    return path.get(kind) == (name,)


@dataclass(frozen=True)
class Domains:
    """Facts about one design that no rate or timer changes. They are computed once for all its predictions."""

    cloud: Cloud
    _exposures: dict[str, Sequence[Exposure]] = field(default_factory=dict[str, "Sequence[Exposure]"])

    def exposures(self, service: str) -> Sequence[Exposure]:
        if service not in self._exposures:
            self._exposures[service] = tuple(self._exposed(service))
        return self._exposures[service]

    @cached_property
    def guests(self) -> int:
        """On each compute host."""
        return guests_per_host(self.cloud)

    @cached_property
    def stranded(self) -> float:
        """The mean share of a lost host's guests that no other host can take."""
        hosts = self.cloud.services[GUESTS].hosts
        return sum(self._headroom.stranded([host]) for host in hosts) / len(hosts)

    @cached_property
    def one_dhcp_agent(self) -> bool:
        return one_agent_per_network(self.cloud)

    @cached_property
    def _headroom(self) -> Headroom:
        return Headroom(self.cloud)

    def _exposed(self, service: str) -> Iterator[Exposure]:
        hosts = self.cloud.services[service].hosts
        for (kind, name), lost in _by_part(hosts).items():
            fenceable = all(host.bmc and not cuts_off_bmc(kind, name, host) for host in lost)
            stranded = 0.0
            if service == GUESTS:
                # Instance HA takes the silence of most hosts for a network fault.
                fenceable = fenceable and 2 * len(lost) <= len(hosts)
                stranded = self._headroom.stranded(lost)
            yield Exposure(kind, len(lost), fenceable, stranded)


def _by_part(hosts: Sequence[Host]) -> Mapping[tuple[Kind, str], Sequence[Host]]:
    found: dict[tuple[Kind, str], list[Host]] = {}
    for host in hosts:
        if host.rack:
            found.setdefault(("rack", host.rack), []).append(host)
        if len(host.feeds) == 1:
            found.setdefault(("feed", host.feeds[0]), []).append(host)
        if len(host.switches) == 1:
            found.setdefault(("switch", host.switches[0]), []).append(host)
    return found
