"""`clouds.yaml`: the endpoint and credentials for OpenStack clients."""

from __future__ import annotations

import json
import re
import ssl
from pathlib import Path

from fournines.model import regions
from fournines.model.cloud import Cloud
from fournines.services.openstack.common.oslo import admin_password
from fournines.state import State, Vault, write_private


def render(cloud: Cloud, vault: Vault) -> str:
    """The file's text. It holds the administrator's password."""
    return _render(cloud, cloud.name, "admin", admin_password(cloud, vault), admin_interface(cloud), vault.api_ca_file)


def admin_interface(cloud: Cloud) -> str:
    """The operator's endpoints. Separate public ones may present another CA's certificate, or be out of reach."""
    return "internal" if cloud.internal_name or cloud.public or cloud.public_vips or regions.peers(cloud) else "public"


def render_customer(cloud: Cloud, name: str, password: str, authority: Path | None) -> str:
    """The file of the user and project with that name. Without `authority`, clients use the system's CAs."""
    return _render(cloud, name, name, password, "public", authority)


def customer_cas(cloud: Cloud, vault: Vault) -> str:
    """The CA bundle for this region's public APIs and its Keystone; empty if the system's CAs suffice."""
    external = [bool(each.public and each.public.certificate) for each in (cloud, cloud.identity or cloud)]
    if all(external):
        return ""
    # A client's `cacert` replaces its system's CAs.
    return vault.api_cas() + (_system_cas() if any(external) else "")


def _system_cas() -> str:
    """OpenSSL's default bundle or, if it has none, the one that OpenStack's clients use."""
    from requests.utils import DEFAULT_CA_BUNDLE_PATH

    return Path(ssl.get_default_verify_paths().cafile or DEFAULT_CA_BUNDLE_PATH).read_text(encoding="utf-8")


def _render(cloud: Cloud, entry: str, user: str, password: str, interface: str, authority: Path | None) -> str:
    auth = {
        "auth_url": cloud.public_url("keystone") if interface == "public" else cloud.url("keystone"),
        "username": user,
        "password": password,
        "project_name": user,
        "user_domain_name": "Default",
        "project_domain_name": "Default",
    }
    settings: dict[str, object] = {
        "region_name": cloud.region,
        "interface": interface,
        "identity_api_version": 3,
        **({"cacert": str(authority)} if authority else {}),
    }
    # Any JSON scalar is a valid YAML scalar.
    lines = ["clouds:", f"  {json.dumps(entry)}:", "    auth:"]
    lines += [f"      {key}: {json.dumps(value)}" for key, value in auth.items()]
    lines += [f"    {key}: {json.dumps(value)}" for key, value in settings.items()]
    return "\n".join(lines) + "\n"


def address_change_warning(cloud: Cloud, state: State) -> str:
    """A warning if the API's address has changed since the file was written; else empty."""
    path = state.clouds_yaml
    found = re.search(r'auth_url: "(.*)"', path.read_text(encoding="utf-8")) if path.exists() else None
    if not found or found[1] == cloud.url("keystone"):
        return ""
    return (
        f"the API moves from {found[1]} to {cloud.url('keystone')}: it is down until all services have restarted, "
        "and clients then need the new address; guests keep running"
    )


def write(cloud: Cloud, state: State) -> Path:
    """Write the state's `clouds.yaml` with mode 0600, unless it is up to date. Returns its path."""
    text = render(cloud, state.vault())
    path = state.clouds_yaml
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        write_private(path, text)
    return path
