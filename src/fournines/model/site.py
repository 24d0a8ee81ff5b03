"""The site around a resolved cloud: the hosts' BMCs, and how they reach packages."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Literal

DEBIAN_MIRROR = "http://deb.debian.org/debian"
DEBIAN_SECURITY_MIRROR = "http://security.debian.org/debian-security"


@dataclass(frozen=True, slots=True)
class Bmc:
    """The Redfish or IPMI endpoint that can cut a host's power."""

    address: str
    port: int
    system: str
    """Path of the system resource, such as `/redfish/v1/Systems/c1`; empty for IPMI."""
    username: str
    password_file: str | None
    """Path of the operator's password file; None in a lab, which uses the vault's secret `bmc`."""
    feeds: tuple[str, ...] | None = None
    """The BMC's own power feeds; None: the same as the host's."""
    switches: tuple[str, ...] | None = None
    """Switches on the path to the BMC; None: the same as the host's."""
    verify: bool = True
    """Whether to verify the BMC's TLS certificate."""
    protocol: Literal["redfish", "ipmi"] = "redfish"
    cipher_suite: int = 3
    privilege: str = "operator"
    """The cipher suite and privilege level of an IPMI session."""

    @property
    def transport(self) -> Literal["tcp", "udp"]:
        return "udp" if self.protocol == "ipmi" else "tcp"

    @property
    def url(self) -> str:
        return f"{'ipmi' if self.protocol == 'ipmi' else 'https'}://{self.address}:{self.port}{self.system}"


@dataclass(frozen=True, slots=True)
class Release:
    """An apt suite with a later OpenStack release."""

    suite: str
    services: tuple[str, ...]
    """Empty: all."""
    mirror: str | None
    key_file: str | None


@dataclass(frozen=True, slots=True)
class PackageSource:
    """Where the hosts get Debian packages. A field is None if the hosts' own configuration applies."""

    proxy: str | None = field(default=None, repr=False)
    """May contain a password."""
    mirror: str | None = None
    security_mirror: str | None = None
    openstack: Release | None = None

    def sources(self, suite: str) -> list[str]:
        """The lines of a sources.list for that Debian release. Debian's own servers stand in for a missing mirror."""
        mirror, security = self.mirror or DEBIAN_MIRROR, self.security_mirror or DEBIAN_SECURITY_MIRROR
        return [
            f"deb {mirror} {suite} main",
            f"deb {mirror} {suite}-updates main",
            f"deb {security} {suite}-security main",
        ]


def without_url_passwords(text: str) -> str:
    """The text with `***` for the password of each URL. A valid cloud file stays valid."""
    return re.sub(r"(://[^\s/:@]+:)[^\s/@]+@", r"\1***@", text)
