"""A lab's names in the kernel. They are derived from the lab's name, so that `down` finds everything without a file.

Each name starts with the lab's scope, `nines.LAB`. A lab outside root's default state folder also has a digest of its
folder (`nines-1a2b3c.LAB`), so that labs with the same name in two folders never collide.

    nines.LAB                  network namespace with one bridge per network; cgroup of the whole lab
    nines.LAB.HOST             network namespace and machine name of a host
    nines.LAB.router_NETWORK   network namespace that routes between the subnets of one network
    nines.LAB/host.HOST        cgroup of a host
    nines.LAB/sparing          cgroup of low-priority commands in any host
    n_LAB_NETWORK              this machine's interface on a network (at most 15 characters, else a digest)
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from pathlib import Path

from fournines.errors import NinesError
from fournines.state import State

SPARING = "sparing"
"""Name of the cgroup for low-priority commands."""
WAN = "wan_"

_DEFAULT_ROOT = Path("/var/lib/fournines")
_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?")
_LINK_LENGTH = 15


def _digest(text: str, length: int) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:length]


def nic(network: str) -> str:
    """A host's interface on that network, and the network's bridge: the network's own name if it fits."""
    return network if len(network) <= _LINK_LENGTH else f"{network[:8]}-{_digest(network, 6)}"


@dataclass(frozen=True, slots=True)
class Names:
    """The names of one lab. Raises NinesError for a lab name that could collide with another lab's names."""

    lab: str
    root: Path
    """The state root folder."""

    def __post_init__(self) -> None:
        if not _NAME.fullmatch(self.lab):
            raise NinesError(
                f"invalid lab name {self.lab!r}",
                "use at most 32 lower-case letters, digits and inner hyphens",
                code="LAB-BAD-NAME",
            )

    @classmethod
    def of(cls, state: State) -> Names:
        return cls(state.cloud, state.folder.parent)

    @property
    def prefix(self) -> str:
        return "nines" if self.root == _DEFAULT_ROOT else f"nines-{_digest(str(self.root), 6)}"

    @property
    def scope(self) -> str:
        return f"{self.prefix}.{self.lab}"

    @property
    def fabric(self) -> str:
        """The network namespace that holds the bridges."""
        return self.scope

    def netns(self, host: str) -> str:
        return f"{self.scope}.{host}"

    def router(self, network: str) -> str:
        """No host name has an underscore."""
        return self.netns(f"router_{network}")

    def wan(self, lab: str) -> str:
        """A router's link to the router of another region's lab."""
        return f"{WAN}{_digest(lab, 8)}"

    def machine(self, host: str) -> str:
        name = self.netns(host)
        return name if len(name) <= 64 else f"{self.prefix}.{_digest(name, 16)}"

    def group(self, host: str) -> str:
        """Cgroup of a host, below each hierarchy's mount point."""
        return f"{self.scope}/host.{host}"

    def links_group(self, host: str) -> str:
        """Cgroup of the timer that restores a host's links."""
        return f"{self.scope}/links.{host}"

    def tagger_group(self, bridge: str) -> str:
        return f"{self.scope}/vlan.{bridge}"

    @property
    def bmc_group(self) -> str:
        return f"{self.scope}/bmc"

    @property
    def bgp_group(self) -> str:
        return f"{self.scope}/bgp"

    @property
    def sparing_group(self) -> str:
        return f"{self.scope}/{SPARING}"

    @property
    def preflight_group(self) -> str:
        """A temporary cgroup for the preflight checks."""
        return f"{self.scope}.preflight"

    def owns_netns(self, name: str) -> bool:
        return name == self.scope or name.startswith(f"{self.scope}.")

    def link(self, network: str) -> str:
        """This machine's own interface on that network."""
        name = f"n_{self.lab}_{network}"
        if self.prefix == "nines" and len(name) <= _LINK_LENGTH:
            return name
        return f"n_{_digest(self.scope, 7)}_{_digest(network, 4)}"

    def owns_link(self, name: str) -> bool:
        plain = self.prefix == "nines" and name.startswith(f"n_{self.lab}_")
        return plain or name.startswith(f"n_{_digest(self.scope, 7)}_")

    def port(self, host: str, network: str) -> str:
        """The fabric's end of a host's interface."""
        name = f"{host}_{network}"
        return name if len(name) <= _LINK_LENGTH else f"p_{_digest(name, 12)}"

    def mac(self, host: str, network: str) -> str:
        """Locally administered, the same at every boot."""
        digest = _digest(f"{self.scope}/{host}/{network}", 10)
        return ":".join(["02", *(digest[i : i + 2] for i in range(0, 10, 2))])
