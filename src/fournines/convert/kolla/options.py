"""Single oslo.config options: which can be carried over, and which have a key of their own in a cloud file."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from fournines.convert.draft import Draft
from fournines.convert.kolla.files import Ini
from fournines.convert.kolla.variables import Variables, is_true
from fournines.model import json_schema_of
from fournines.model.spec.explain import keys
from fournines.model.spec.placeholders import FILL_IN
from fournines.services import catalogue

Values = dict[tuple[str, str], Any]
"""(section, key) -> its value in a cloud file."""

_WIRING = re.compile(r"transport_url|(slave_)?connection|memcached?_servers|auth_url|www_authenticate_uri|backend_url")
_SECRET = re.compile(r"(password|passwd|passphrase|secret|_key|_token|kek|pin)$")
_KEYS: dict[tuple[str, str], tuple[str, ...]] = {
    ("DEFAULT", "cpu_allocation_ratio"): ("nova-compute", "cpu_allocation_ratio"),
    ("DEFAULT", "ram_allocation_ratio"): ("nova-compute", "ram_allocation_ratio"),
    ("DEFAULT", "reserved_host_memory_mb"): ("nova-compute", "reserved_memory_megabytes"),
    ("compute", "cpu_dedicated_set"): ("nova-compute", "dedicated_cpus"),
    ("compute", "cpu_shared_set"): ("nova-compute", "shared_cpus"),
    ("libvirt", "cpu_models"): ("nova-compute", "cpu_model"),
    ("security_compliance", "lockout_failure_attempts"): ("keystone", "lockout", "attempts"),
    ("security_compliance", "lockout_duration"): ("keystone", "lockout", "seconds"),
}
"""Option -> its service and key path."""
_COMPUTE_SECTIONS = ("compute", "libvirt")
_VLAN_RANGES = ("ml2_type_vlan", "network_vlan_ranges")


def portable(draft: Draft, variables: Variables, ini: Ini, file: Path, host: str | None) -> Values:
    """The options that mean the same outside kolla-ansible. Secrets become placeholders."""
    found: Values = {}
    for section, options in ini.items():
        for key, written in options.items():
            where = f"{file}: [{section}] {key}"
            if _WIRING.fullmatch(key):
                draft.dropped.append(f"{where}: nines connects the services itself")
            elif _SECRET.search(key) or any(re.search(r"://[^/\s]*@", each) for each in written):
                found[section, key] = {"file": FILL_IN}
                draft.to_fill.append(f"a file with the secret of {where}")
            elif None in (values := [_literal(variables.expand(each, host)) for each in written]):
                draft.dropped.append(f"{where}: a template, several lines, or a reference to another option")
            else:
                found[section, key] = values if len(values) > 1 else values[0]
    return found


def _literal(value: str | None) -> str | None:
    """oslo.config substitutes `$name`, and reads `$$` and `\\$` as `$`. A cloud file has plain text."""
    if value is None or "\n" in value or re.search(r"\$[{a-zA-Z_]", re.sub(r"[$\\]\$", "", value)):
        return None
    return re.sub(r"[$\\]\$", "$", value)


def place(draft: Draft, services: list[str], host: str | None, values: Values) -> None:
    """Add a file's options to its services, for the whole cloud or for one host."""
    base = ("hosts", host, "services") if host else ("services",)
    values = dict(values)
    if (mode := values.pop(("libvirt", "cpu_mode"), "custom")) != "custom":
        values["libvirt", "cpu_models"] = mode
    for (section, key), value in values.items():
        if own := _KEYS.get((section, key)):
            if own[0] in services:
                draft.section(*base, *own[:-1])[own[-1]] = value
        elif (section, key) == _VLAN_RANGES:
            _vlan_ranges(draft, str(value))
        else:
            # nova-compute inherits from nova, so one of the two is enough.
            both = {"nova", "nova-compute"} <= {*services}
            redundant = ("nova" if section in _COMPUTE_SECTIONS else "nova-compute") if both else None
            for service in services:
                if service != redundant:
                    draft.section(*base, service, "config", section)[key] = value


def _vlan_ranges(draft: Draft, text: str) -> None:
    physical = draft.section("physical_networks")
    for name, low, high in re.findall(r"([^,:\s]+):([0-9]+):([0-9]+)", text):
        if name in physical:
            physical[name].setdefault("tenant_vlans", []).append([low, high])
            physical[name]["roles"] = ["network", "compute"]
            draft.to_fill.append(f"verify physical_networks.{name}: its VLANs need the device on compute hosts too")
        else:
            draft.dropped.append(f"network_vlan_ranges of {name}: no interface in neutron_external_interface")


def ldap_domain(draft: Draft, variables: Variables, name: str, ini: Ini, file: Path) -> None:
    known = keys(json_schema_of(catalogue()), ("services", "keystone", "domains", name, "ldap"))
    ldap: dict[str, Any] = {}
    for (section, key), value in portable(draft, variables, ini, file, None).items():
        if section == "ldap" and key in known:
            ldap[key] = value
        elif key == "password":
            ldap["password_file"] = FILL_IN
        elif key not in ("driver", "use_tls", "tls_cacertfile"):
            draft.dropped.append(f"{file}: [{section}] {key}")
    # The CA's path is one inside a container.
    if "ldaps:" in str(ldap.get("url")) or any(map(is_true, ini.get("ldap", {}).get("use_tls", ()))):
        ldap["ca_file"] = FILL_IN
    domain = draft.section("services", "keystone", "domains", name)
    if "ldap" in ini:
        domain["ldap"] = {"url": FILL_IN, "suffix": FILL_IN} | ldap
