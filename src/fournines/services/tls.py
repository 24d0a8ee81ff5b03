"""Certificate files on hosts. Chain and key share one PEM file, so they are replaced atomically."""

from __future__ import annotations

from dataclasses import dataclass, field

from fournines.model.cloud import Cloud
from fournines.model.resources import File
from fournines.services import Certificate
from fournines.state import Vault
from fournines.state.series import Entry
from fournines.state.vault import LIFE_DAYS

CA_FILE_PREFIX = "/usr/local/share/ca-certificates/fournines-"
REGIONS_FILE = "/usr/local/share/ca-certificates/regions-fournines.crt"
"""`Vault.api_cas`, on every host of a cloud with other regions."""
NODES_FILE = "/usr/local/share/ca-certificates/nodes-fournines.crt"
"""`Vault.node_cas`, on every host."""
RENEWAL_JOB = "fournines-certificates"
RENEWAL_CONFIG = "/etc/fournines/certificates.json"


@dataclass(frozen=True, slots=True, kw_only=True)
class RenewedFile(File):
    """A PEM file whose certificate the host replaces by the next of `series`. `content` begins with the first.

    Its daemon must read it for each connection, or list it in `reload_reads` and reload without an interruption.
    """

    series: tuple[Entry, ...] = field(hash=False)


def authority_file(cloud: Cloud) -> str:
    """The path of the CA certificate on every host. The stage `base` installs it."""
    return f"{CA_FILE_PREFIX}{cloud.name}.crt"


def api_authority_file(cloud: Cloud) -> str:
    """The CAs with which daemons verify APIs, Keystone's among them."""
    return REGIONS_FILE if cloud.identity else authority_file(cloud)


def pem_file(vault: Vault, certificate: Certificate, owner: str = "root", readers: str | None = None) -> File:
    """The chain and key in one file, so a daemon never reads a mismatched pair. `readers`: a group with read access."""
    name = certificate.name
    days = LIFE_DAYS if certificate.renewed else None
    content = "".join(vault.certificate(name, certificate.addresses, days, node=certificate.node))
    if not certificate.renewed:
        return File.private(certificate.path, content, owner, readers or "")
    series = tuple(vault.series(name, node=certificate.node))
    return RenewedFile.private(certificate.path, content, owner, readers or "", series=series)
