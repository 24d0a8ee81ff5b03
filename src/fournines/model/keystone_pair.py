"""The two regions that can run a shared Keystone."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import IPv4Network

REPLICA = "keystone-replica"
"""The service that both regions run."""


@dataclass(frozen=True, slots=True)
class PairMember:
    cloud: str
    region: str
    controllers: tuple[str, ...]
    """Their management addresses."""
    subnets: tuple[IPv4Network, ...]
    """Those of the management network."""


@dataclass(frozen=True, slots=True)
class KeystonePair:
    """Cloud files name the two regions. Their roles are state, which `nines promote` changes."""

    home: str
    """The cloud whose file has `identity.standby`, and Keystone's options."""
    primary: PairMember
    standby: PairMember
    term: int
    """The number of promotions."""
    clouds: tuple[str, ...]
    """All that share the Keystone."""

    @property
    def names(self) -> tuple[str, str]:
        return self.primary.cloud, self.standby.cloud
