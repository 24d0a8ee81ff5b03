"""Tunnels for the userspace datapath, over an interface that must not depend on ovs-vswitchd.

Userspace tunnels need their address on a bridge. So the bridge gets a copy of the interface's MAC and IP address, and
stays down: the kernel never uses it. tc filters on the interface pass tunnel packets, and a copy of ARP, through a veth
to the bridge; what the bridge sends leaves through the interface. No other traffic enters Open vSwitch.

    interface --- tc --- nines-vxlan-tc === nines-vxlan --- bridge
"""

import json
from ipaddress import IPv4Address, IPv4Interface

from fournines.services.onhost.host_links import VXLAN_VETH
from fournines.services.openstack.neutron.onhost.openvswitch_commands import add_bridge, await_link, links, run, vsctl

VXLAN_PORT = 4789
_PEER = f"{VXLAN_VETH}-tc"
_VXLAN_FILTER, _ARP_FILTER = "4789", "4790"
"""tc preferences, by which our filters are told from the operator's."""
_ANY = ("match", "u32", "0", "0")


def attach_beside(
    bridge: str, interface: str, address: str, prefix: int, gateway: "str | None", port: int = VXLAN_PORT
) -> None:
    link = links()[interface]
    if VXLAN_VETH not in links():
        run("ip", "link", "add", VXLAN_VETH, "type", "veth", "peer", "name", _PEER)
    for end in (VXLAN_VETH, _PEER):
        # Without an address the kernel would still answer ARP here, and send IPv6 solicitations.
        run("ip", "link", "set", end, "addrgenmode", "none", check=False)
        run("ip", "link", "set", end, "mtu", str(link["mtu"]), "arp", "off", "up")
    # A veth leaves checksums to its peer, and a userspace switch would forward them uncomputed.
    run("ethtool", "--offload", _PEER, "tx", "off")
    add_bridge(bridge, "netdev", link["address"])
    vsctl("--may-exist", "add-port", bridge, VXLAN_VETH)
    await_link(bridge)
    run("ip", "address", "replace", f"{address}/{prefix}", "dev", bridge, "noprefixroute")
    # The firewall accepts the address only on the interface of its first local route.
    run("ip", "route", "del", "local", address, "dev", bridge, "table", "local", check=False)
    _filter(_PEER, _VXLAN_FILTER, "all", _ANY, "redirect", interface)
    _filter(interface, _ARP_FILTER, "arp", _ANY, "mirror", _PEER)
    vxlan = f"match ip dst {address}/32 match ip protocol 17 0xff match ip dport {port} 0xffff"
    # Only a first fragment has a port.
    _filter(
        interface, _VXLAN_FILTER, "ip", (*vxlan.split(), "match", "u16", "0", "0x1fff", "at", "6"), "redirect", _PEER
    )
    subnet = IPv4Interface(f"{address}/{prefix}").network
    # Open vSwitch prefers these to the kernel's routes, which lead to no bridge. The lowest metric comes last.
    routes = {"default": gateway} if gateway else {}
    for route in reversed(json.loads(run("ip", "-json", "route", "show", "dev", interface))):
        if "gateway" in route and IPv4Address(route["gateway"]) in subnet:
            routes[route["dst"]] = route["gateway"]
    run("ovs-appctl", "ovs/route/add", str(subnet), bridge)
    for destination, via in routes.items():
        run("ovs-appctl", "ovs/route/add", destination.replace("default", "0.0.0.0/0"), bridge, via)


def detach_beside(bridge: str) -> None:
    for interface in links():
        if _PEER in run("tc", "filter", "show", "dev", interface, "ingress", check=False):
            for preference in (_VXLAN_FILTER, _ARP_FILTER):
                _delete_filter(interface, preference)
    for line in run("ovs-appctl", "ovs/route/show").splitlines():
        if line.startswith("User:") and bridge in line.split():
            run("ovs-appctl", "ovs/route/del", line.split()[1])
    vsctl("del-br", bridge)
    run("ip", "link", "del", VXLAN_VETH, check=False)


def _filter(source: str, preference: str, protocol: str, match: "tuple[str, ...]", action: str, target: str) -> None:
    # Fails if the interface has an ingress or clsact qdisc, and either will do.
    run("tc", "qdisc", "add", "dev", source, "ingress", check=False)
    _delete_filter(source, preference)
    where = ("dev", source, "ingress", "pref", preference, "protocol", protocol)
    run("tc", "filter", "add", *where, "u32", *match, "action", "mirred", "egress", action, "dev", target)


def _delete_filter(interface: str, preference: str) -> None:
    run("tc", "filter", "del", "dev", interface, "ingress", "pref", preference, check=False)
