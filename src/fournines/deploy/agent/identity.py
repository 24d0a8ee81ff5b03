"""Whether a host is the one that is meant, with the networks that it was said to have.

What is wrong is told with the look, as the action `refuse`: the problem, and its remedy on a second line. On a deployed
host a missing address is a dead interface, and its daemons' health tells of that: the rest of the cloud goes on.
"""

from __future__ import annotations

import fcntl
import json
import socket
import struct

from fournines.deploy.agent import programs
from fournines.deploy.agent.machine import Data, Machine, Pairs, Refusal
from fournines.deploy.agent.units import deployed

_RTM_NEWADDR, _RTM_GETADDR, _DUMP, _IFA_LOCAL, _SIOCGIFMTU = 20, 22, 0x301, 2, 0x8921


def see_identity(machine: Machine, wanted: Data) -> Pairs:
    told: list[tuple[str, str]] = []
    name, own = (machine.read("/proc/sys/kernel/hostname") or b"").decode().strip(), wanted["name"]
    new, links = not deployed(machine), _links()
    if new and name != own:
        told.append((f"its host name is {name}", f"if it is the right host, run there: hostnamectl hostname {own}"))
    for address, mtu in wanted["addresses"]:
        link = links.get(address, {})
        if not link and new:
            remedy = f"configure {address} on {own}, or correct hosts.{own}.networks"
            told.append((f"none of its interfaces has the address {address}", remedy))
        elif link and link["mtu"] < mtu:
            problem = f"the MTU of {link['ifname']}, with {address}, is {link['mtu']}; that of its network is {mtu}"
            told.append((problem, f"raise the MTU of {link['ifname']} on {own}, or lower the network's mtu"))
    if wanted["bridged"]:
        told += _shared(wanted, links)
    return [("refuse", f"{problem}\n{remedy}") for problem, remedy in told]


def _shared(wanted: Data, links: dict[str, Data]) -> list[tuple[str, str]]:
    """Other networks on the interface that goes into the external bridge. Where it is in there already, refusing would
    undo nothing."""
    external, bridge = wanted["bridged"]
    link = links.get(external, {}).get("ifname", bridge)
    others = [it for it, _ in wanted["addresses"] if it != external and links.get(it, {}).get("ifname") == link]
    if link == bridge or not others:
        return []
    problem = (
        f"{link} has both the external address {external} and {', '.join(others)}: all its addresses would move to "
        f"{bridge}, which guests are on and where the firewall drops SSH"
    )
    return [(problem, "give the external network its own interface; a VLAN interface is enough")]


def _links() -> dict[str, Data]:
    """Address -> {ifname, mtu} of the interface that has it."""
    ran = programs.execute(["ip", "-json", "address", "show"], timeout=20)
    if ran.exit == -1:
        return kernel_links()
    if ran.exit != 0:
        raise Refusal("ip address show: " + ran.said())
    return {each.get("local", ""): link for link in json.loads(ran.out) for each in link.get("addr_info", ())}


def kernel_links() -> dict[str, Data]:
    """The same by rtnetlink(7), for a host that has no iproute2 yet."""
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
