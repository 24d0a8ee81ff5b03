"""Networks. kolla-ansible names interfaces and finds their addresses on the hosts, so most addresses stay open."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

from fournines.convert.draft import Draft
from fournines.convert.kolla.hosts import address
from fournines.convert.kolla.variables import Variables
from fournines.model.spec.placeholders import FILL_IN

_NETWORKS = {
    "tunnel": ("tunnel_interface", {"network", "compute"}),
    "storage": ("storage_interface", {"control", "compute", "storage"}),
    "migration": ("migration_interface", {"compute"}),
}
"""Network -> the variable that names its interface, and the roles that are on it."""


def convert(draft: Draft, variables: Variables, names: Mapping[str, str]) -> None:
    def having(roles: set[str]) -> dict[str, str]:
        return {host: name for host, name in names.items() if roles & {*draft.section("hosts", name)["roles"]}}

    def separate(variable: str, hosts: Mapping[str, str]) -> bool:
        return any(variables.get(variable, host) not in (None, variables.get("api_interface", host)) for host in hosts)

    def add(network: str, variable: str, hosts: Mapping[str, str]) -> None:
        draft.section("networks", network)["cidr"] = FILL_IN
        for name in hosts.values():
            draft.section("hosts", name, "networks").setdefault(network, FILL_IN)
        devices = ", ".join(sorted({variables.get(variable, host) or variable for host in hosts}))
        draft.to_fill.append(f"networks.{network}: the subnet on {devices}, its gateway and MTU, the hosts' addresses")

    add("management", "api_interface", names)
    internal = _vip(draft, "management", "vip", variables.get("kolla_internal_vip_address"))
    for network, (variable, roles) in _NETWORKS.items():
        if separate(variable, having(roles)):
            add(network, variable, having(roles))
    public = variables.get("kolla_external_vip_address")
    if public and public.partition("/")[0] != internal:
        # kolla-ansible has its VIPs on the network hosts, nines on the controllers.
        if separate("kolla_external_vip_interface", having({"control", "network"})):
            add("public", "kolla_external_vip_interface", having({"control"}))
            _vip(draft, "public", "vip", public)
        else:
            _vip(draft, "management", "public_vip", public)
    _public_name(draft, variables)
    on_compute = variables.flag("enable_neutron_provider_networks")
    _physical(draft, variables, having({"network", "compute"} if on_compute else {"network"}), on_compute=on_compute)


def _vip(draft: Draft, network: str, key: str, value: str | None) -> str:
    vip, section = address(value), draft.section("networks", network)
    section[key] = str(vip.ip) if vip else FILL_IN
    if vip and vip.network.prefixlen < 32:
        section["cidr"] = str(vip.network)
    return section[key]


def _public_name(draft: Draft, variables: Variables) -> None:
    name = variables.get("kolla_external_fqdn")
    if not name or address(name):
        return
    draft.section("public")["name"] = name.lower()
    if variables.flag("kolla_enable_tls_external"):
        certificate = variables.get("kolla_external_fqdn_cert")
        draft.section("public")["certificate"] = certificate if Path(certificate or "").is_absolute() else FILL_IN


def _physical(draft: Draft, variables: Variables, hosts: Mapping[str, str], *, on_compute: bool) -> None:
    devices = {name: _items(variables.get("neutron_external_interface", host)) for host, name in hosts.items()}
    given = _items(variables.get("neutron_physical_networks"))
    for index in range(max(map(len, devices.values()), default=0)):
        physical = given[index] if index < len(given) else f"physnet{index + 1}"
        own = {name: each[index] if index < len(each) else FILL_IN for name, each in devices.items()}
        ((usual, _),) = Counter(own.values()).most_common(1)
        roles = ["network", "compute"] if on_compute else ["network"]
        draft.section("physical_networks")[physical] = {"device": usual, "roles": roles}
        for name, device in own.items():
            if device != usual:
                draft.section("hosts", name, "devices")[physical] = device
    if first := next(iter(draft.section("physical_networks")), None):
        draft.section("provider_networks")["public"] = {"physical": first, "cidr": FILL_IN, "gateway": FILL_IN}
        draft.to_fill.append("provider_networks: they are in Neutron's database; see `openstack network list --long`")


def _items(text: str | None) -> list[str]:
    return re.findall(r"[^,\s]+", text or "")
