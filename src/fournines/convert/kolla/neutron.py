"""Neutron's physical networks, their VLANs, and the MTUs."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from itertools import count

from fournines.convert.draft import Draft
from fournines.convert.kolla.networks import having
from fournines.convert.kolla.settings import Setting, take
from fournines.convert.kolla.variables import Variables, split
from fournines.model.spec.placeholders import FILL_IN
from fournines.model.spec.provider_networks import is_physical_name

_INTERFACE = "neutron_external_interface"
_ADDRESSED = (
    *("api_interface", "kolla_external_vip_interface", "migration_interface", "storage_interface", "tunnel_interface"),
)
_DEPLOYED = {
    *("router", "ovn-router", "segments", "qos", "trunk", "port_forwarding", "openvswitch", "l2population", "ovn"),
    *("port_security", "dns"),
}
_DEFAULT_MTU = 1500


def convert(draft: Draft, variables: Variables, names: Mapping[str, str], settings: list[Setting]) -> None:
    """Takes the options that describe the networks from `settings`."""
    neutron = draft.section("services").get("neutron", {})
    on_compute = variables.flag("enable_neutron_provider_networks", "compute")
    on_compute = on_compute or neutron.get("distributed_floating_ips", False)
    usual = {"network", "compute"} if on_compute else {"network"}
    number = max(len(_devices(variables, host)) for host in having(draft, names, usual))
    physical = _names(draft, variables.items("neutron_physical_networks", "network"), max(number, 1))
    for name in physical.values():
        draft.section("physical_networks")[name] = {"device": FILL_IN, "roles": []}
    _tenant_vlans(draft, settings, physical, "geneve" if neutron.get("backend") == "ovn" else "vxlan")
    for index, name in enumerate(physical.values()):
        section = draft.section("physical_networks", name)
        section["roles"] = ["network", "compute"] if on_compute or "tenant_vlans" in section else ["network"]
        hosts = having(draft, names, {*section["roles"]})
        devices = {own: [*_devices(variables, host)[index:], FILL_IN][0] for host, own in hosts.items()}
        ((common, _),) = Counter(devices.values()).most_common(1)
        draft.put(("physical_networks", name, "device"), common, _INTERFACE)
        for host, device in devices.items():
            if device != common:
                draft.put(("hosts", host, "devices", name), device, _INTERFACE)
    _mtus(draft, settings, physical)
    _shared_interfaces(draft, variables, having(draft, names, usual))
    _plugins(draft, settings)
    first = next(iter(physical.values()))
    draft.section("provider_networks")["public"] = {"physical": first, "cidr": FILL_IN, "gateway": FILL_IN}
    draft.to_fill.append("provider_networks: they are in Neutron's database; see `openstack network list --long`")


def _devices(variables: Variables, host: str) -> list[str]:
    return split(variables.on(host, _INTERFACE))


def _shared_interfaces(draft: Draft, variables: Variables, hosts: Mapping[str, str]) -> None:
    """An interface that becomes a port of Open vSwitch can no longer serve the host's own addresses."""
    for variable in _ADDRESSED:
        shared = {
            device for host in hosts for device in _devices(variables, host) if device == variables.on(host, variable)
        }
        if shared:
            draft.to_fill.append(
                f"{_INTERFACE} and {variable} both name {', '.join(sorted(shared))}, but a port of Open vSwitch "
                "cannot have an address: give one of them a VLAN or an interface of its own"
            )


def _plugins(draft: Draft, settings: list[Setting]) -> None:
    """Names what customers lose. `options` lists these settings themselves."""
    for each in settings:
        if each.service == "neutron" and each.key in ("service_plugins", "mechanism_drivers", "extension_drivers"):
            lost = [name for name in split(str(each.value)) if name not in _DEPLOYED]
            if lost:
                draft.dropped.append(f"{each.origin}: the new cloud lacks {', '.join(lost)}; find out who uses them")


def _names(draft: Draft, given: list[str], number: int) -> dict[str, str]:
    """The site's name of each physical network -> its name here."""
    if given[number:]:
        draft.dropped.append(f"neutron_physical_networks: no interface for {', '.join(given[number:])}")
    free = (name for index in count(1) if (name := f"physnet{index}") not in given)
    found: dict[str, str] = {}
    for index in range(number):
        name = given[index] if index < len(given) and given[index] not in found else next(free)
        found[name] = name if is_physical_name(name) else next(free)
        if found[name] != name:
            draft.differences.append(f"neutron_physical_networks: {name} is called {found[name]}")
    return found


def _tenant_vlans(draft: Draft, settings: list[Setting], physical: Mapping[str, str], tunnel: str) -> None:
    """Neutron tries `tenant_network_types` in order, so projects get VLANs only if those come before the tunnels."""
    types = take(draft, settings, "neutron", "ml2", "tenant_network_types")
    ranges = take(draft, settings, "neutron", "ml2_type_vlan", "network_vlan_ranges")
    # Flat networks are never allocated to projects.
    wanted = [each for each in split(str(types.value)) if each != "flat"] if types else [tunnel]
    found: dict[str, list[list[str]]] = {}
    if ranges and wanted[:1] != ["vlan"]:
        why = "tenant_network_types does not begin with vlan, and a provider network needs no range here"
        draft.dropped.append(f"{ranges.origin}: {why}")
    elif ranges:
        for name, *ends in (each.split(":") for each in split(str(ranges.value))):
            if name in physical and len(ends) == 2:
                found.setdefault(physical[name], []).append(ends)
            else:
                draft.dropped.append(f"{ranges.origin}: {name} has no range, or no interface in {_INTERFACE}")
        for name, own in found.items():
            draft.put(("physical_networks", name, "tenant_vlans"), own, ranges.origin)
            draft.to_fill.append(f"verify physical_networks.{name}: its VLANs need the device on compute hosts too")
    actual = ["vlan", tunnel] if found else [tunnel]
    if types and wanted != actual:
        draft.differences.append(f"{types.origin}: projects' networks use {', then '.join(actual)}")


def _mtus(draft: Draft, settings: list[Setting], physical: Mapping[str, str]) -> None:
    """`global_physnet_mtu` is that of every network. `path_mtu` and `physical_network_mtus` can only lower it."""
    tunnel = ("networks", "tunnel" if "tunnel" in draft.section("networks") else "management", "mtu")
    paths = {name: ("physical_networks", own, "mtu") for name, own in physical.items()}
    ceiling = _DEFAULT_MTU
    limits: dict[tuple[str, str, str], tuple[int, str]] = {}

    def lower(path: tuple[str, str, str] | None, text: str, origin: str) -> None:
        if path and 0 < _number(text) <= ceiling:
            limits[path] = _number(text), origin
        else:
            draft.dropped.append(f"{origin}: only an MTU of a known network, up to global_physnet_mtu, has an effect")

    if overall := take(draft, settings, "neutron", "DEFAULT", "global_physnet_mtu"):
        if mtu := _number(str(overall.value)):
            ceiling, limits = mtu, dict.fromkeys((tunnel, *paths.values()), (mtu, overall.origin))
            draft.to_fill.append(f"verify each `mtu` against the interfaces: they follow {overall.origin}")
        else:
            draft.dropped.append(f"{overall.origin}: must be a positive integer")
    if setting := take(draft, settings, "neutron", "ml2", "path_mtu"):
        lower(tunnel, str(setting.value), setting.origin)
    if setting := take(draft, settings, "neutron", "ml2", "physical_network_mtus"):
        for name, _, text in (each.partition(":") for each in str(setting.value).split(",")):
            lower(paths.get(name.strip()), text.strip(), setting.origin)
    for path, (mtu, origin) in limits.items():
        draft.put(path, mtu, origin)


def _number(text: str) -> int:
    return int(text) if re.fullmatch(r"[0-9]{1,9}", text) else 0
