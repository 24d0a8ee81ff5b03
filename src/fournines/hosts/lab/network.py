"""The lab's networks: a fabric namespace with one bridge per network, one namespace per host, and veths between them.

      this machine          nines.LAB (fabric)                  nines.LAB.HOST
    n_LAB_management ---- [management] ---- c1_management ---- management  10.71.0.11/24
                          [tunnel]     ---- c1_tunnel     ---- tunnel

This machine has an interface, with the gateway's addresses, on the networks that clients use: management, external,
public and provider networks. The others exist only inside the fabric, so labs may share their subnets. A network with
racks or other regions has a router namespace of its own. This machine never forwards: a lab reaches nothing beyond it.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import subprocess
import sys
from collections.abc import Iterable, Sequence
from ipaddress import ip_interface, ip_network
from pathlib import Path
from typing import Any

from fournines.errors import NinesError
from fournines.hosts.lab import tagger
from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import WAN, Names
from fournines.hosts.lab.wiring import Gateway, Vlan, plan
from fournines.hosts.lab.wiring import Nic as Nic
from fournines.hosts.lab.wiring import nics as nics
from fournines.model.networks import Network, PhysicalNetwork, ProviderNetwork, lab_router
from fournines.polling import wait_until

CONFLICT_REMEDY = "change the network's cidr, or remove the conflicting network"

_NETNS = Path("/run/netns")
_MNT_DETACH = 2
_USE_LOSS_BASED_TCP = 'now=/proc/sys/net/ipv4/tcp_congestion_control; grep -qx cubic "$now" || echo reno > "$now"'
"""Selects loss-based congestion control. A namespace inherits this machine's algorithm and may only switch to Reno.
Debian's default is CUBIC; under BBR a connection with packet loss stalls for seconds (`deploy/base.py`)."""
_BRIDGE = "mcast_snooping 0 stp_state 0 forward_delay 0"
_TAGGER_START_S = 60


# ip(8)


def _ip(*argv: str, stdin: str | None = None) -> str:
    try:
        done = subprocess.run(
            ["ip", *argv], input=stdin, capture_output=True, text=True, timeout=30, check=False, errors="replace"
        )
    except subprocess.TimeoutExpired:
        raise NinesError(f"timed out after 30 s: ip {' '.join(argv)}", code="LAB-NETWORK-FAILED") from None
    if done.returncode:
        raise NinesError(f"ip {' '.join(argv)}: {done.stderr.strip()[-500:]}", code="LAB-NETWORK-FAILED")
    return done.stdout


def _in(netns: str | None) -> tuple[str, ...]:
    return ("-netns", netns) if netns else ()


def _batch(netns: str | None, lines: Iterable[str]) -> None:
    """Run these lines of ip(8) in a namespace, all of them even when some fail; then raise for the failed ones."""
    text = "\n".join(lines)
    if text:
        _ip(*_in(netns), "-force", "-batch", "-", stdin=text + "\n")


def _links(netns: str | None = None) -> dict[str, dict[str, Any]]:
    """Interfaces by name, from ip(8)'s JSON output, with `addr_info`."""
    found = json.loads(_ip(*_in(netns), "-json", "-details", "addr", "show") or "[]")
    return {link["ifname"]: link for link in found if link}


# Namespaces


def _is_netns(name: str) -> bool:
    """Whether the namespace can be entered. A killed run can leave an empty file that only looks like one."""
    try:
        return os.stat(_NETNS / name).st_dev != os.stat(_NETNS).st_dev
    except OSError:
        return False


def _remove_netns(name: str) -> None:
    path = _NETNS / name
    libc = ctypes.CDLL(None, use_errno=True)
    # Mounted more than once if two runs raced to create it. EINVAL ends the loop: nothing is mounted.
    while libc.umount2(os.fsencode(path), _MNT_DETACH) == 0:
        pass
    path.unlink(missing_ok=True)


def _ensure_netns(name: str) -> None:
    if not _is_netns(name):
        _remove_netns(name)
        _ip("netns", "add", name)
        _ip("-netns", name, "link", "set", "lo", "up")


def _netns_names(names: Names) -> list[str]:
    return sorted(path.name for path in _NETNS.glob("*") if names.owns_netns(path.name))


# The fabric


def conflicts(
    names: Names,
    networks: Iterable[Network],
    physical: Iterable[PhysicalNetwork] = (),
    providers: Iterable[ProviderNetwork] = (),
) -> list[str]:
    """One message for each subnet that would shadow an existing route of this machine."""
    wanted = [
        (gateway.label, ip_network(text.split()[0], strict=False))
        for gateway in plan(names, networks, physical, providers).gateways
        for text in (*gateway.addresses, *gateway.routes)
        if gateway.netns is None
    ]
    found: list[str] = []
    for route in json.loads(_ip("-json", "route", "show", "table", "all", "type", "unicast") or "[]"):
        device = route.get("dev", "")
        try:
            destination = ip_network(route["dst"], strict=False)
        except ValueError:
            continue
        if destination.prefixlen and not destination.is_link_local and not names.owns_link(device):
            found += [
                f"network {name} ({cidr}) overlaps this machine's route to {destination} ({device})"
                for name, cidr in wanted
                if cidr.version == destination.version and cidr.overlaps(destination)
            ]
    return sorted(set(found))


def ensure_fabric(
    names: Names,
    networks: Iterable[Network],
    physical: Iterable[PhysicalNetwork] = (),
    providers: Iterable[ProviderNetwork] = (),
) -> None:
    """Give the lab these networks, and remove the gateways and VLANs of all others. Attached hosts stay attached."""
    networks = tuple(networks)
    wiring = plan(names, networks, physical, providers)
    _ensure_netns(names.fabric)
    fabric = _links(names.fabric)
    taps = {tap for vlan in wiring.vlans for tap in (vlan.tagged, vlan.untagged)}
    lines = [
        f"link del dev {name}"
        for name, link in fabric.items()
        if link.get("linkinfo", {}).get("info_kind") == "tun" and name not in taps
    ]
    lines += [f"tuntap add dev {tap} mode tap" for tap in taps if tap not in fabric]
    for bridge, mtu in wiring.bridges.items():
        if bridge not in fabric:
            lines.append(f"link add name {bridge} type bridge {_BRIDGE}")
        lines.append(f"link set dev {bridge} mtu {mtu} addrgenmode none up")
    for vlan in wiring.vlans:
        for tap, bridge in ((vlan.untagged, vlan.bridge), (vlan.tagged, vlan.trunk)):
            lines.append(f"link set dev {tap} mtu {wiring.bridges[bridge]} addrgenmode none master {bridge} up")
    _batch(names.fabric, lines)
    routers = {gateway.netns for gateway in wiring.gateways if gateway.netns}
    for netns in routers:
        _ensure_netns(netns)
        _ip("netns", "exec", netns, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
    for netns in _netns_names(names):
        if netns.startswith(names.router("")) and netns not in routers:
            _remove_with_links(netns)
    for netns in (None, *routers):
        _ensure_gateways(names, netns, [gateway for gateway in wiring.gateways if gateway.netns == netns])
    for vlan in wiring.vlans:
        _ensure_tagger(names, vlan)
    for network in networks:
        for lab in network.routed:
            _link_region(names, network, lab)


def _link_region(names: Names, network: Network, lab: str) -> None:
    """Join the routers of two labs. Whichever lab comes second does so, for both."""
    here, there = names.router(network.name), Names(lab, names.root).router(network.name)
    if not _is_netns(there):
        return
    near, far = names.wan(lab), names.wan(names.lab)
    if near not in _links(here):
        _batch(here, [f"link add name {near} type veth peer name {far} netns {there}"])
    for netns, link, subnets in ((here, near, network.routed[lab]), (there, far, network.prefixes)):
        routes = [f"route replace {cidr} via {lab_router(subnets[0])} dev {link} onlink" for cidr in subnets]
        _batch(netns, [f"link set dev {link} addrgenmode none up", *routes])


def _ensure_gateways(names: Names, netns: str | None, gateways: Sequence[Gateway]) -> None:
    """Give a router, or this machine, exactly these interfaces to the fabric, with their addresses and routes."""
    links = {name: link for name, link in _links(netns).items() if (name != "lo" if netns else names.owns_link(name))}
    _batch(
        netns,
        [f"link del dev {name}" for name in links.keys() - {one.name for one in gateways} if not name.startswith(WAN)],
    )
    ports = _links(names.fabric)
    for one in gateways:
        lines: list[str] = []
        if one.name not in links:
            lines += [f"link del dev {one.port}"] if one.port in ports else []
            # Created in the fabric with its peer in place, in one step, so that no half is ever left behind.
            lines.append(f"link add name {one.port} type veth peer name {one.name} netns {netns or os.getpid()}")
        lines.append(f"link set dev {one.port} mtu {one.mtu} addrgenmode none master {one.bridge} up")
        _batch(names.fabric, lines)
        wanted = [ip_interface(address) for address in one.addresses]
        if any(address.version == 6 for address in wanted):
            _enable_ipv6(one.name)
            # Neighbour discovery probes from a link-local address.
            wanted.append(ip_interface("fe80::1/64"))
        had = [f"{each['local']}/{each['prefixlen']}" for each in links.get(one.name, {}).get("addr_info", ())]
        routes = json.loads(_ip(*_in(netns), "-json", "route", "show", "dev", one.name, "proto", "static") or "[]")
        stale = {f"{route['dst']} via {route['gateway']}" for route in routes} - {*one.routes}
        lines = [f"link set dev {one.name} mtu {one.mtu} addrgenmode none up"]
        lines += [f"route del {route}" for route in stale]
        lines += [f"address del {each} dev {one.name}" for each in had if ip_interface(each) not in wanted]
        lines += [f"address replace {each} dev {one.name}{' nodad' if each.version == 6 else ''}" for each in wanted]
        lines += [f"route replace {route} dev {one.name} proto static" for route in one.routes]
        _batch(netns, lines)


def _enable_ipv6(link: str) -> None:
    """On one of this machine's links. A guest's router advertisement must not change this machine's routes."""
    try:
        for key in ("accept_ra", "disable_ipv6"):
            Path("/proc/sys/net/ipv6/conf", link, key).write_text("0")
    except OSError as error:
        message, remedy = f"cannot enable IPv6 on {link}: {error}", "use a kernel with IPv6, or remove cidr6"
        raise NinesError(message, remedy, code="LAB-NETWORK-FAILED") from error


def _ensure_tagger(names: Names, vlan: Vlan) -> None:
    def runs() -> bool:
        """A tap has carrier while a program holds it open."""
        return "LOWER_UP" in _links(names.fabric)[vlan.tagged]["flags"]

    if runs():
        return
    group = Group(names.tagger_group(vlan.bridge))
    group.remove()
    program = [sys.executable, "-IS", tagger.__file__, str(vlan.id), vlan.untagged, vlan.tagged]
    failed = f"cannot start the tagger of VLAN {vlan.id}"
    try:
        group.start(["nsenter", f"--net={_NETNS / names.fabric}", *program])
    except (OSError, subprocess.SubprocessError) as error:
        raise NinesError(f"{failed}: {error}", code="LAB-NETWORK-FAILED") from error
    if not wait_until(runs, _TAGGER_START_S, 0.05):
        raise NinesError(f"{failed}: timed out after {_TAGGER_START_S} s", code="LAB-NETWORK-FAILED")


def _remove_with_links(netns: str) -> None:
    """The kernel would remove the links too, but only some time later."""
    if _is_netns(netns):
        with contextlib.suppress(NinesError):
            _batch(netns, [f"link del dev {link}" for link in _links(netns) if link != "lo"])
    _remove_netns(netns)


def remove(names: Names) -> None:
    """Remove every link and namespace of the lab. Idempotent; the hosts must be off."""
    for name in _netns_names(names):
        _remove_with_links(name)
    for link in _links():
        if names.owns_link(link):
            with contextlib.suppress(NinesError):
                _ip("link", "del", link)
    if left := [link for link in _links() if names.owns_link(link)] + _netns_names(names):
        raise NinesError(f"cannot remove these links and namespaces: {', '.join(left)}", code="LAB-CLEANUP-FAILED")


def leftovers(names: Names) -> list[str]:
    """Links and namespaces of the lab that exist now."""
    return [*_netns_names(names), *(link for link in _links() if names.owns_link(link))]


# Hosts


def plug(names: Names, host: str, interfaces: Sequence[Nic], gateway: str | None) -> None:
    """Recreate a host's namespace, with its interfaces up, addressed and attached to their bridges."""
    unplug(names, host, interfaces)
    netns = names.netns(host)
    _ensure_netns(netns)
    _ip("netns", "exec", netns, "sh", "-c", _USE_LOSS_BASED_TCP)
    attach(names, host, interfaces)
    if gateway:
        _batch(netns, [f"route add default via {gateway}"])


def attach(names: Names, host: str, interfaces: Sequence[Nic]) -> None:
    """Add these interfaces to a host's existing namespace, replacing what a killed run left of them."""
    _remove_ports(names, interfaces)
    inside: list[str] = []
    fabric: list[str] = []
    for one in interfaces:
        inside += [
            f"link add name {one.name} address {one.mac} mtu {one.mtu} type veth"
            f" peer name {one.port} mtu {one.mtu} netns {names.fabric}",
            f"link set dev {one.name} addrgenmode none up",
            *([f"address add {one.address} brd + dev {one.name}"] if one.address else []),
        ]
        fabric.append(f"link set {one.port} addrgenmode none master {one.bridge} up")
    _batch(names.netns(host), inside)
    _batch(names.fabric, fabric)
    for one in interfaces:
        configure(names, host, one)


def configure(names: Names, host: str, one: Nic, old_routes: Iterable[str] = ()) -> None:
    """Apply the settings of an interface that may change while the host runs. Idempotent."""
    netns = names.netns(host)
    with contextlib.suppress(NinesError):
        _batch(netns, [f"route del {route}" for route in old_routes if route not in one.routes])
    # Without `dev`: the address may have moved to a bridge of Open vSwitch.
    _batch(netns, [f"route replace {route}" for route in one.routes])
    if one.ipv6:
        # A new namespace may inherit this machine's default.
        _ip("netns", "exec", netns, "sh", "-c", f"echo 0 > /proc/sys/net/ipv6/conf/{one.name}/disable_ipv6")
        digits = one.mac.replace(":", "")
        _batch(netns, [f"address replace fe80::{digits[:4]}:{digits[4:8]}:{digits[8:]}/64 dev {one.name} nodad"])
    if one.switched:
        # A veth offloads checksums to its peer, and a userspace switch would forward them uncomputed.
        _ip("netns", "exec", names.fabric, "ethtool", "--offload", one.port, "tx", "off")


def silence(names: Names, interfaces: Sequence[Nic]) -> None:
    """Take the fabric's end of a host's interfaces down, so that none of its packets get out."""
    if _is_netns(names.fabric):
        # A missing port is just as silent.
        with contextlib.suppress(NinesError):
            _batch(names.fabric, [f"link set {one.port} down" for one in interfaces])


def cut(names: Names, interfaces: Sequence[Nic]) -> None:
    """Like `silence`, for a host that keeps running: raises NinesError if any port could not be taken down."""
    _batch(names.fabric, [f"link set {one.port} down" for one in interfaces])


def join(names: Names, interfaces: Sequence[Nic]) -> None:
    """Bring a host's existing ports up. A host that is off has none, and gets them when it boots."""
    if _is_netns(names.fabric):
        ports = _links(names.fabric)
        _batch(names.fabric, [f"link set {one.port} up" for one in interfaces if one.port in ports])


def unplug(names: Names, host: str, interfaces: Sequence[Nic]) -> None:
    """Remove a host's interfaces and its namespace, and with them every address, route and rule it ever set."""
    _remove_ports(names, interfaces)
    _remove_netns(names.netns(host))


def _remove_ports(names: Names, interfaces: Sequence[Nic]) -> None:
    if _is_netns(names.fabric):
        ports = _links(names.fabric)
        _batch(names.fabric, [f"link del {one.port}" for one in interfaces if one.port in ports])
