"""The hosts' firewalls, tested from network namespaces that are on the lab's networks but are not part of the cloud."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Generator
from dataclasses import dataclass

import pytest
from running_lab import RunningLab

from fournines.hosts.lab.names import Names, nic
from fournines.model.cloud import Role

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

CONNECT = """
import json, socket, sys
from concurrent.futures import ThreadPoolExecutor
def one(target):
    try:
        socket.create_connection(target, 1.5).close()
        return "open"
    except ConnectionRefusedError:
        return "refused"
    except OSError:
        return "silent"
targets = [tuple(target) for target in json.load(sys.stdin)]
with ThreadPoolExecutor(64) as pool:
    print(json.dumps(list(pool.map(one, targets))))
"""

# A socket that is established without a handshake, like that of a client whose VIP holder has died.
LONG_CONNECTED = """
import socket, sys
TCP_REPAIR = 19
with socket.socket() as link:
    link.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
    link.connect((sys.argv[1], int(sys.argv[2])))
    link.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 0)
    link.settimeout(10)
    try:
        link.send(b"x")
        link.recv(1)
    except ConnectionResetError:
        print("reset")
    except TimeoutError:
        print("silence")
"""


ROLE_PORTS: dict[Role, set[int]] = {
    "control": {2379, 2380, 3306, 4567, 5000, 9200, 25672},
    "network": set(),
    "storage": {3300},
    "compute": {16514},
}
"""Some of the ports on which hosts of each role listen."""
UNUSED_PORT = 9


def ip(*args: str) -> None:
    subprocess.run(["ip", *args], check=True, timeout=30)


@dataclass(frozen=True)
class Outsider:
    """A machine on one of the networks that is not part of the cloud."""

    netns: str

    def python(self, program: str, *args: str, stdin: str = "") -> str:
        return subprocess.run(
            ["ip", "netns", "exec", self.netns, "python3", "-c", program, *args],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=120,
            check=True,
        ).stdout

    def connect(self, address: str, ports: set[int]) -> dict[int, str]:
        """Port -> open, refused or silent."""
        targets = [(address, port) for port in sorted(ports)]
        return dict(zip(sorted(ports), json.loads(self.python(CONNECT, stdin=json.dumps(targets))), strict=True))


@pytest.fixture(scope="module")
def outsiders(built_lab: RunningLab) -> Generator[dict[str, Outsider]]:
    """One outsider on each network, with the subnet's last address."""
    names, by_network = Names.of(built_lab.state), dict[str, Outsider]()
    for network, settings in built_lab.cloud.networks.items():
        netns, port = names.netns(f"stranger-{network[:4]}"), f"st_{network[:8]}"
        ip("netns", "add", netns)
        by_network[network] = Outsider(netns)
        ip("-netns", netns, "link", "add", "eth0", "type", "veth", "peer", "name", port, "netns", names.fabric)
        ip(
            "-netns",
            netns,
            "address",
            "add",
            f"{settings.cidr.broadcast_address - 1}/{settings.cidr.prefixlen}",
            "dev",
            "eth0",
        )
        ip("-netns", netns, "link", "set", "eth0", "up")
        ip("-netns", names.fabric, "link", "set", port, "master", nic(network), "up")
    yield by_network
    for outsider in by_network.values():
        ip("netns", "del", outsider.netns)


def listening(lab: RunningLab, host: str) -> set[int]:
    """The TCP ports on which the host listens, except on loopback."""
    lines = lab.on(host, "ss", "-Htln").splitlines()
    return {int(line.split()[3].rsplit(":", 1)[1]) for line in lines if not line.split()[3].startswith("127.")}


@pytest.mark.parametrize("network", ["external", "tunnel", "storage"])
def test_other_networks_get_no_response(lab: RunningLab, outsiders: dict[str, Outsider], network: str) -> None:
    cloud, outsider = lab.cloud, outsiders[network]
    for host in (host for host in cloud.hosts if network in host.addresses):
        ports = listening(lab, host.name)
        assert ports >= {22}.union(*(ROLE_PORTS[role] for role in host.roles))
        own = str(host.addresses[network])
        assert set(outsider.connect(own, ports).values()) == {"silent"}
        # A neighbour can send packets for any of the host's addresses to this interface.
        ip("-netns", outsider.netns, "route", "replace", host.management, "via", own)
        assert set(outsider.connect(host.management, ports).values()) == {"silent"}


def test_ports_are_reachable_without_the_firewall(lab: RunningLab, outsiders: dict[str, Outsider]) -> None:
    """Control for the test above: the same outsider can connect once the rules are removed."""
    host = lab.cloud.host("c3")
    own = str(host.addresses["external"])
    lab.on("c3", "systemctl", "stop", "fournines-firewall.service")
    try:
        assert outsiders["external"].connect(own, {22}) == {22: "open"}
    finally:
        lab.on("c3", "systemctl", "start", "fournines-firewall.service")
    assert outsiders["external"].connect(own, {22}) == {22: "silent"}


def test_the_management_network_reaches_published_ports_and_others_are_refused(
    lab: RunningLab, outsiders: dict[str, Outsider]
) -> None:
    cloud, outsider = lab.cloud, outsiders["management"]
    published = {port for each in cloud.endpoints.values() for port in each.vip_ports if each.public}
    assert set(outsider.connect(cloud.vip, published).values()) == {"open"}
    internal = {port for each in cloud.endpoints.values() for port in each.vip_ports if not each.public}
    assert set(outsider.connect(cloud.vip, internal).values()) <= {"refused"}
    for host in cloud.hosts:
        seen = outsider.connect(host.management, {*listening(lab, host.name), UNUSED_PORT})
        assert seen.pop(22) == "open"
        assert set(seen.values()) == {"refused"}


def test_controllers_reach_each_others_cluster_ports(lab: RunningLab) -> None:
    ports = listening(lab, "c2") - {22}
    targets = [(lab.cloud.host("c2").management, port) for port in sorted(ports)]
    seen = json.loads(lab.on("c1", "python3", "-c", CONNECT, stdin=json.dumps(targets)))
    by_port = dict(zip(sorted(ports), seen, strict=True))
    for port in (2379, 2380, 2381, 3306, 4567, 5000, 9200, 25672):
        assert by_port[port] == "open", by_port


def test_other_hosts_reach_only_a_controllers_broker(lab: RunningLab) -> None:
    ports = sorted(listening(lab, "c2") - {22})
    targets = [(lab.cloud.host("c2").management, port) for port in ports]
    seen = json.loads(lab.on("s1", "python3", "-c", CONNECT, stdin=json.dumps(targets)))
    assert [port for port, how in zip(ports, seen, strict=True) if how == "open"] == [5671]


def test_a_connection_to_a_moved_vip_is_reset_at_once(lab: RunningLab, outsiders: dict[str, Outsider]) -> None:
    """No holder knows the connection, and without a reset its client would wait for 13 s or more.

    The packet first passes each former holder that the VIP left in a planned move: one after the first move, two after
    the second.
    """
    cloud, first = lab.cloud, lab.vip_holder()
    others = [host.name for host in cloud.having("control") if host.name != first]
    for other in others:
        move = f"crm_resource --resource vip --move --node {other} && crm_resource --wait"
        lab.on(other, "sh", "-c", f"{move}; crm_resource --resource vip --clear")
        assert lab.vip_holder() == other
        output = outsiders["management"].python(LONG_CONNECTED, cloud.vip, str(cloud.endpoints["keystone"].vip_port))
        assert output.strip() == "reset", other


def test_deleted_rules_are_restored_without_dropping_connections(lab: RunningLab) -> None:
    """`plan` shows the missing rules, `apply` restores them, and Galera's connections survive."""

    def peers() -> set[str]:
        return {
            " ".join(line.split()[3:5])
            for line in lab.on("c2", "ss", "-Htn", "sport = 4567 or dport = 4567").splitlines()
        }

    before = peers()
    assert before
    lab.on("c2", "nft", "delete", "table", "inet", "fournines")
    assert [step["name"] for step in lab.json("plan")["steps"]] == ["load the firewall"]
    applied = lab.json("apply")
    assert applied["steps"] == [{"host": "c2", "name": "load the firewall"}]
    assert lab.json("plan")["steps"] == []
    assert peers() == before
