"""Verifies a host's name, addresses, routes, devices and MTUs against the cloud file.

`look` reports a problem as the action `refuse`, with the remedy on the diff's second line. On a deployed host a missing
address means a dead interface: health checks report that, and it must not block the rest of the cloud.
"""

from __future__ import annotations

import fcntl
import json
import re
import socket
import struct

from fournines.deploy.agent import programs
from fournines.deploy.agent.machine import Data, Differences, Machine, Refusal
from fournines.deploy.agent.units import deployed

_RTM_NEWADDR, _RTM_GETADDR, _DUMP, _IFA_LOCAL, _SIOCGIFMTU = 20, 22, 0x301, 2, 0x8921


def diff_identity(machine: Machine, wanted: Data) -> Differences:
    problems: list[tuple[str, str, str]] = []
    name, own = (machine.read("/proc/sys/kernel/hostname") or b"").decode().strip(), wanted["name"]
    new, links = not deployed(machine), _links()
    if new and name != own:
        remedy = f"if this is the right host, run on it: hostnamectl hostname {own}"
        if name.lower() == own:
            # The watchdog and the VIP's agent compare it with Pacemaker's node names, letter by letter.
            remedy = f"clusters compare names exactly, so it must be in lower case. Run: hostnamectl hostname {own}"
        elif name.lower().partition(".")[0] == own:
            # The watchdog and the VIP's agent look the host up by it, under the short name.
            remedy = f"the kernel needs the short name; /etc/hosts gets the full one. Run: hostnamectl hostname {own}"
        problems.append((f"host name is {name}, not {own}", remedy, "PREFLIGHT-HOSTNAME"))
    for address, mtu in wanted["addresses"]:
        link = links.get(address, {})
        if not link and new:
            remedy = f"configure {address} on {own}, or correct hosts.{own}.networks"
            problems.append((f"no interface has the address {address}", remedy, "PREFLIGHT-ADDRESS"))
        elif link and link["mtu"] < mtu:
            problem = f"{link['ifname']} ({address}) has MTU {link['mtu']}, but its network needs {mtu}"
            remedy = f"raise the MTU of {link['ifname']} on {own}, or lower the network's mtu"
            problems.append((problem, remedy, "PREFLIGHT-MTU"))
    if wanted["bridged"]:
        problems += _shared(wanted, links)
    problems += _routes(wanted, links, new) + _vlans(machine, wanted)
    for device, mtu, network in wanted["devices"]:
        problems += _device(machine, own, device, mtu, network, links)
    return [("refuse", f"{problem}\n{remedy}", code) for problem, remedy, code in problems]


def _routes(wanted: Data, links: dict[str, Data], new: bool) -> list[tuple[str, str, str]]:
    """Report each subnet of another rack to which the host would not send from its address on that network."""
    problems: list[tuple[str, str, str]] = []
    for address, peer, subnet, gateway in wanted["routes"]:
        link = links.get(address)
        # A dead interface loses its routes.
        if not link or not (new or "LOWER_UP" in link.get("flags", ())) or (source := _source(peer)) == address:
            continue
        problem = f"traffic to {subnet} leaves from {source}, not {address}" if source else f"no route to {subnet}"
        route = f"ip route add {subnet} via {gateway} dev {link['ifname']}"
        problems.append((problem, f"add this route to the host's network configuration: {route}", "PREFLIGHT-ADDRESS"))
    return problems


def _vlans(machine: Machine, wanted: Data) -> list[tuple[str, str, str]]:
    """A VLAN interface of the host receives its frames before Open vSwitch's kernel datapath could."""
    table = (machine.read("/proc/net/vlan/config") or b"").decode()
    return [
        (
            f"{name} takes VLAN {number} of {device}, so guests on that VLAN would receive nothing",
            f"remove {name}, or leave {number} out of {key}",
            "PREFLIGHT-SHARED-NIC",
        )
        for name, number, parent in re.findall(r"^([^\s|]+) *\| (\d+) *\| (\S+)", table, re.MULTILINE)
        for device, first, last, key in wanted["vlans"]
        if parent == device and first <= int(number) <= last
    ]


def _source(peer: str) -> str | None:
    """The source address of the route to a peer; None without a route. Connecting a UDP socket sends nothing."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        return None if probe.connect_ex((peer, 9)) else probe.getsockname()[0]


def _device(
    machine: Machine, host: str, device: str, mtu: int, network: str, links: dict[str, Data]
) -> list[tuple[str, str, str]]:
    """Report why an interface cannot become the port of a physical network's bridge."""
    named = f"correct physical_networks.{network}.device or hosts.{host}.devices.{network}"
    found = machine.read(f"/sys/class/net/{device}/mtu")
    if found is None:
        problem = f"there is no interface {device} for the physical network {network}"
        return [(problem, f"create it on {host}, or {named}", "PREFLIGHT-ADDRESS")]
    if addresses := [address for address, link in links.items() if link["ifname"] == device and "." in address]:
        problem = (
            f"{device} has the address {', '.join(addresses)}, which would stop working in the bridge of {network}"
        )
        return [(problem, f"move the address to a VLAN interface, or {named}", "PREFLIGHT-SHARED-NIC")]
    uevent = (machine.read(f"/sys/class/net/{device}/master/uevent") or b"").decode()
    if (master := re.search(r"^INTERFACE=(.+)$", uevent, re.MULTILINE)) and master[1] != "ovs-system":
        problem = f"{device} is a port of {master[1]}, so it cannot join the bridge of {network}"
        return [(problem, f"name the bond itself, or a free interface: {named}", "PREFLIGHT-SHARED-NIC")]
    if int(found) < mtu:
        problem = f"{device} has MTU {int(found)}, but the physical network {network} needs {mtu}"
        return [(problem, f"raise the MTU of {device} on {host}, or lower the network's mtu", "PREFLIGHT-MTU")]
    return []


def _shared(wanted: Data, links: dict[str, Data]) -> list[tuple[str, str, str]]:
    """Report other networks on the interface that will join the external bridge.

    Once the interface is in the bridge, refusing would undo nothing.
    """
    external, bridge = wanted["bridged"]
    link = links.get(external, {}).get("ifname", bridge)
    others = [it for it, _ in wanted["addresses"] if it != external and links.get(it, {}).get("ifname") == link]
    if link == bridge or not others:
        return []
    problem = (
        f"{link} has both the external address {external} and {', '.join(others)}: all its addresses would move to "
        f"{bridge}, which guests are on and where the firewall drops SSH"
    )
    remedy = "give the external network its own interface; a VLAN interface is enough"
    return [(problem, remedy, "PREFLIGHT-SHARED-NIC")]


def _links() -> dict[str, Data]:
    """Address -> {ifname, mtu} of its interface."""
    result = programs.execute(["ip", "-json", "address", "show"], timeout=20)
    if result.exit == -1:
        return kernel_links()
    if result.exit != 0:
        raise Refusal("ip address show: " + result.message(), code="HOST-COMMAND-FAILED")
    return {each.get("local", ""): link for link in json.loads(result.out) for each in link.get("addr_info", ())}


def kernel_links() -> dict[str, Data]:
    """`_links` through rtnetlink(7), for a host that has no iproute2 yet."""
    found: dict[str, Data] = {}
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.settimeout(20)
        kernel.send(struct.pack("=IHHIIB7x", 24, _RTM_GETADDR, _DUMP, 1, 0, socket.AF_INET))
        while True:
            data = kernel.recv(1 << 16)
            while data:
                length, kind = struct.unpack_from("=IH", data)
                if kind != _RTM_NEWADDR:
                    return found
                name = socket.if_indextoname(struct.unpack_from("=I", data, 20)[0])
                mtu = struct.unpack_from("=16xi", fcntl.ioctl(kernel, _SIOCGIFMTU, struct.pack("40s", name.encode())))
                attributes, data = data[24:length], data[(length + 3) & ~3 :]
                while attributes:
                    size, key = struct.unpack_from("=HH", attributes)
                    if key == _IFA_LOCAL:
                        found[socket.inet_ntoa(attributes[4:8])] = {"ifname": name, "mtu": mtu[0]}
                    attributes = attributes[(size + 3) & ~3 :]
