"""Networks. kolla-ansible names interfaces and finds their addresses on the hosts, so most addresses stay open."""

from __future__ import annotations

from collections.abc import Mapping

from fournines.convert.draft import Draft
from fournines.convert.kolla.hosts import address
from fournines.convert.kolla.variables import Variables
from fournines.model.spec.fields import public_name
from fournines.model.spec.placeholders import FILL_IN

_VIP = "kolla_{}_vip_address"
_NETWORKS = {
    "tunnel": ("tunnel_interface", {"network", "compute"}),
    "storage": ("storage_interface", {"control", "compute", "storage"}),
    "migration": ("migration_interface", {"compute"}),
}
"""Network -> the variable that names its interface, and the roles that are on it."""


def having(draft: Draft, names: Mapping[str, str], roles: set[str]) -> dict[str, str]:
    """The part of `names` whose hosts have one of these roles."""
    return {host: name for host, name in names.items() if roles & {*draft.section("hosts", name)["roles"]}}


def convert(draft: Draft, variables: Variables, names: Mapping[str, str]) -> None:
    def separate(variable: str, roles: set[str]) -> bool:
        hosts = having(draft, names, roles)
        return any(variables.on(host, variable) not in (None, variables.on(host, "api_interface")) for host in hosts)

    def add(network: str, variable: str, hosts: Mapping[str, str]) -> None:
        draft.section("networks", network)["cidr"] = FILL_IN
        for name in hosts.values():
            draft.section("hosts", name, "networks").setdefault(network, FILL_IN)
        devices = ", ".join(sorted({variables.on(host, variable) or variable for host in hosts}))
        draft.to_fill.append(f"networks.{network}: the subnet on {devices}, its gateway and MTU, the hosts' addresses")

    add("management", "api_interface", names)
    internal, public = ((variables.get(_VIP.format(side)) or "").partition("/")[0] for side in ("internal", "external"))
    _vip(draft, variables, "internal", "management", "vip")
    for network, (variable, roles) in _NETWORKS.items():
        if separate(variable, roles):
            add(network, variable, having(draft, names, roles))
    if public != internal:
        # kolla-ansible has its VIPs on the network hosts, nines on the controllers.
        if separate("kolla_external_vip_interface", {"control", "network"}):
            add("public", "kolla_external_vip_interface", having(draft, names, {"control"}))
            _vip(draft, variables, "external", "public", "vip")
        else:
            _vip(draft, variables, "external", "management", "public_vip")
    _names(draft, variables, internal, public)


def _vip(draft: Draft, variables: Variables, side: str, network: str, key: str) -> None:
    variable = _VIP.format(side)
    vip = address(value := variables.get(variable))
    if value and not vip:
        draft.dropped.append(f"{variable}: must be an IPv4 address")
    draft.put(("networks", network, key), str(vip.ip) if vip else FILL_IN, variable)
    if vip and vip.network.prefixlen < 32 and key == "vip":
        draft.put(("networks", network, "cidr"), str(vip.network), variable)


def _names(draft: Draft, variables: Variables, internal_vip: str, public_vip: str) -> None:
    """With one VIP, the public side inherits the internal side's name and TLS."""
    internal = _name(draft, variables, "kolla_internal_fqdn", internal_vip)
    one = internal_vip == public_vip
    variable = "kolla_internal_fqdn" if one and not variables.get("kolla_external_fqdn") else "kolla_external_fqdn"
    public = _name(draft, variables, variable, public_vip)
    tls = {"internal": variables.flag("kolla_enable_tls_internal")}
    tls["external"] = variables.flag("kolla_enable_tls_external", default=one and tls["internal"])
    if plain := [f"kolla_enable_tls_{side}" for side, on in tls.items() if not on]:
        draft.differences.append(f"{', '.join(plain)}: off, but every endpoint has TLS here")
    if public:
        draft.put(("public", "name"), public, variable)
    if public and tls["external"]:
        variable = "kolla_internal_fqdn_cert" if one and tls["internal"] else "kolla_external_fqdn_cert"
        certificate = variables.get(variable)
        draft.put(("public", "certificate"), certificate or FILL_IN, variable)
    for side, on in tls.items():
        if on and (side == "internal" or not public):
            draft.differences.append(f"kolla_enable_tls_{side}: the certificate comes from the cloud's own CA")
    if internal and internal == public and tls["external"]:
        draft.differences.append("kolla_internal_fqdn: it has your certificate, so only the public endpoints use it")
    elif internal:
        draft.put(("internal", "name"), internal, "kolla_internal_fqdn")


def _name(draft: Draft, variables: Variables, variable: str, vip: str) -> str | None:
    name = variables.get(variable)
    if not name or name.partition("/")[0] == vip:
        return None
    try:
        return public_name(name.removesuffix("."))
    except ValueError as error:
        draft.dropped.append(f"{variable}: {error}")
        return None
