"""The site around a resolved cloud: the hosts' BMCs, and how they reach packages."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Bmc:
    """The Redfish endpoint that can cut a host's power."""

    address: str
    port: int
    system: str
    """Path of the system resource, such as `/redfish/v1/Systems/c1`."""
    username: str
    password_file: str | None
    """Path of the operator's password file; None in a lab, which uses the vault's secret `bmc`."""
    feeds: tuple[str, ...] | None = None
    """The BMC's own power feeds; None: the same as the host's."""
    switches: tuple[str, ...] | None = None
    """Switches on the path to the BMC; None: the same as the host's."""
    verify: bool = True
    """Whether to verify the BMC's TLS certificate."""


@dataclass(frozen=True, slots=True)
class PackageSource:
    """Where the hosts get Debian packages. A field is None if the hosts' own configuration applies."""

    proxy: str | None = None
    mirror: str | None = None
    security_mirror: str | None = None
