"""Routed racks, VLANs and IPv6 in the lab's fabric. Uses only namespaces, with no hosts booted."""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from fournines.hosts.lab import network, wiring
from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import Names
from fournines.model import load
from fournines.services import catalogue

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")]

ASK_FOR_GATEWAY = """
import socket, struct, sys
vlan, gateway = int(sys.argv[1]), socket.inet_aton(sys.argv[2])
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
wire.bind(("eth1", 0))
wire.settimeout(3)
wire.setsockopt(263, 8, 1)  # PACKET_AUXDATA: the kernel takes the tag out of a received frame
mac = wire.getsockname()[4]
arp = struct.pack("!HHBBH", 1, 0x800, 6, 4, 1) + mac + gateway[:3] + b"c" + bytes(6) + gateway
wire.send(b"\\xff" * 6 + mac + struct.pack("!HHH", 0x8100, vlan, 0x806) + arp)
while True:
    frame, extra, _, _ = wire.recvmsg(2000, 100)
    if frame[12:14] == b"\\x08\\x06" and frame[21] == 2 and frame[28:32] == gateway:
        print(struct.unpack_from("16xH", extra[0][2])[0])
        break
"""


class Fabric:
    """The networks of clouds/site.yaml, with a routed storage subnet too."""

    def __init__(self, folder: Path) -> None:
        text = (Path(__file__).parents[1] / "site/site.yaml").read_text()
        text = text.replace(
            "{cidr: 10.75.2.0/24}", "{cidr: 10.75.2.0/24, mtu: 9000, racks: {r4: {cidr: 10.75.6.0/24}}}"
        )
        text = text.replace("10.75.2.41", "10.75.6.41").replace("10.75.", "10.98.").replace("fd75:", "fd98:")
        (folder / "cloud.yaml").write_text(text)
        self.cloud, self.names = load(folder / "cloud.yaml", catalogue()), Names("fabric", folder)

    def ensure(self, **changes) -> None:
        network.ensure_fabric(self.names, *wiring.networks_of(replace(self.cloud, **changes)))

    def nics(self, host: str):
        cloud = self.cloud
        return wiring.nics(
            self.names, cloud.networks, host, cloud.host(host).addresses, cloud.physical_networks.values()
        )

    def run(self, host: str | None, *argv: str) -> subprocess.CompletedProcess[str]:
        inside = ["ip", "netns", "exec", self.names.netns(host)] if host else []
        return subprocess.run([*inside, *argv], capture_output=True, text=True, check=False)

    def pings(self, host: str | None, address: str, size: int = 1500) -> bool:
        payload = size - (48 if ":" in address else 28)
        return self.run(host, "ping", "-c1", "-W2", "-Mdo", f"-s{payload}", address).returncode == 0

    def answering_vlan(self, vlan: int, gateway: str) -> str:
        return self.run("g1", sys.executable, "-Sc", ASK_FOR_GATEWAY, str(vlan), gateway).stdout.strip()


@pytest.fixture
def fabric(tmp_path: Path):
    made = Fabric(tmp_path)
    try:
        made.ensure()
        network.plug(made.names, "a1", made.nics("a1"), "10.98.0.1")
        network.plug(made.names, "g1", made.nics("g1"), "10.98.1.1")
        yield made
    finally:
        Group(made.names.scope).remove()
        network.remove(made.names)
    assert not network.leftovers(made.names)
    assert "10.98." not in made.run(None, "ip", "route").stdout


def test_subnets_are_routed_within_their_network_only(fabric: Fabric) -> None:
    fabric.ensure()
    assert fabric.pings(None, "10.98.1.41")
    assert fabric.pings("g1", "10.98.0.1"), "the BMCs"
    assert fabric.pings("a1", "10.98.1.41")
    assert fabric.pings("g1", "10.98.2.11", 9000)
    assert not fabric.pings("g1", "10.98.4.11")
    network.cut(fabric.names, fabric.nics("g1"))
    assert not fabric.pings("a1", "10.98.1.41")
    network.join(fabric.names, fabric.nics("g1"))
    assert fabric.run("a1", "ping", "-c1", "-w10", "10.98.6.41").returncode == 0


def test_each_gateway_answers_on_its_vlan_only(fabric: Fabric) -> None:
    assert fabric.answering_vlan(20, "10.98.20.1") == "20"
    assert fabric.answering_vlan(30, "10.98.30.1") == "30"
    assert fabric.answering_vlan(40, "10.98.20.1") == ""
    Group(fabric.names.tagger_group("trunk.20")).remove()
    fabric.ensure()
    assert fabric.answering_vlan(20, "10.98.20.1") == "20"


def test_this_machine_reaches_an_ipv6_vip(fabric: Fabric) -> None:
    assert fabric.run("a1", "ip", "address", "add", "fd98:5::10/64", "dev", "public", "nodad").returncode == 0
    assert fabric.pings(None, "fd98:5::10")
    assert "fe80::" in fabric.run("a1", "ip", "address", "show", "public").stdout


def test_removed_networks_leave_this_machine(fabric: Fabric) -> None:
    cloud = fabric.cloud
    blue = replace(cloud.provider_networks["blue"], gateway=IPv4Address("10.98.20.2"), cidr6=None)
    unrouted = {name: replace(each, racks={}) for name, each in cloud.networks.items()}
    fabric.ensure(networks=unrouted, provider_networks={"blue": blue})
    shown = fabric.run(None, "sh", "-c", "ip address; ip route").stdout
    assert not [each for each in ("10.98.30.", "10.98.20.1/", "fd98:20:", "10.98.1.0/") if each in shown]
    assert not [each for each in network.leftovers(fabric.names) if "router" in each]
    assert fabric.answering_vlan(20, "10.98.20.2") == "20"
    assert not Group(fabric.names.tagger_group("trunk.30")).populated()


def test_another_lab_may_not_shadow_its_subnets(fabric: Fabric, tmp_path: Path) -> None:
    networks = wiring.networks_of(fabric.cloud)
    assert network.conflicts(fabric.names, *networks) == []
    found = " ".join(network.conflicts(Names("other", tmp_path), *networks))
    assert all(f"({each})" in found for each in ("10.98.1.0/24", "10.98.30.0/24", "fd98:20::/64", "fd98:5::/64"))
    assert "10.98.6." not in found, "storage exists only inside the fabric"
