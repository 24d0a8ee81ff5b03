"""Certificate files on hosts. Chain and key share one PEM file, so they are replaced atomically."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.resources import File
from fournines.services import Certificate
from fournines.state import Vault

CA_FILE_PREFIX = "/usr/local/share/ca-certificates/fournines-"
REGIONS_FILE = "/usr/local/share/ca-certificates/regions-fournines.crt"
"""`Vault.api_cas`, on every host of a cloud with other regions."""
NODES_FILE = "/usr/local/share/ca-certificates/nodes-fournines.crt"
"""`Vault.node_cas`, on every host."""


def authority_file(cloud: Cloud) -> str:
    """The path of the CA certificate on every host. The stage `base` installs it."""
    return f"{CA_FILE_PREFIX}{cloud.name}.crt"


def api_authority_file(cloud: Cloud) -> str:
    """The CAs with which daemons verify APIs, Keystone's among them."""
    return REGIONS_FILE if cloud.identity else authority_file(cloud)


def pem_file(vault: Vault, certificate: Certificate, owner: str = "root", readers: str | None = None) -> File:
    """The chain and key in one file, so a daemon never reads a mismatched pair. `readers`: a group with read access."""
    chain, key = vault.certificate(certificate.name, certificate.addresses, node=certificate.node)
    mode = 0o640 if readers else 0o600
    return File(path=certificate.path, content=chain + key, owner=owner, group=readers or owner, mode=mode, secret=True)
