"""Real hosts must match the cloud file before anything is changed."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
from deploy_support import LocalHost, real_execute

from fournines.deploy import base
from fournines.deploy.agent import programs
from fournines.deploy.agent.identity import kernel_links
from fournines.model import load
from fournines.model.resources import Identity
from fournines.services import catalogue
from fournines.state import Vault

WANTED = Identity(name="ctl1", addresses=(("10.20.0.11", 1500), ("10.20.1.11", 9000), ("10.20.2.11", 9000)))


def prepare(host: LocalHost, name: str, **addresses: tuple[str, int]) -> None:
    host.put("/proc/sys/kernel/hostname", f"{name}\n")
    links = [
        {"ifname": link, "mtu": mtu, "addr_info": [{"family": "inet", "local": address}]}
        for link, (address, mtu) in addresses.items()
    ]
    host.put("/links", json.dumps(links))


def refused(host: LocalHost) -> dict[str, str]:
    """Code -> problem."""
    seen = host.look(WANTED)
    assert all((each["action"], each["subject"]) == ("refuse", "ctl1") for each in seen)
    problems = {each["code"]: each["diff"].splitlines()[0] for each in seen}
    assert len(problems) == len(seen)
    return problems


def test_a_wrong_host_name_mtu_or_address_is_refused(inside: LocalHost) -> None:
    prepare(inside, "debian", eno1=("10.20.0.11", 1500), eno2=("10.20.1.11", 1500))
    problems = refused(inside)
    assert list(problems) == ["PREFLIGHT-HOSTNAME", "PREFLIGHT-MTU", "PREFLIGHT-ADDRESS"]
    assert "debian" in problems["PREFLIGHT-HOSTNAME"]
    assert re.search(r"eno2 .*10\.20\.1\.11.* 1500.* 9000", problems["PREFLIGHT-MTU"])
    assert "10.20.2.11" in problems["PREFLIGHT-ADDRESS"]
    prepare(inside, "ctl1", eno1=("10.20.0.11", 1500), eno2=("10.20.1.11", 9000), eno3=("10.20.2.11", 9216))
    assert refused(inside) == {}


def test_a_missing_address_does_not_block_a_deployed_host(inside: LocalHost) -> None:
    inside.put("/var/lib/fournines/stamps.json", "{}")
    prepare(inside, "ctl1", eno1=("10.20.0.11", 1500), eno2=("10.20.1.11", 1500))
    problems = refused(inside)
    assert list(problems) == ["PREFLIGHT-MTU"]
    assert "eno2" in problems["PREFLIGHT-MTU"]


def test_real_hosts_have_an_identity_resource(tmp_path: Path) -> None:
    cloud = load(Path(__file__).parents[3] / "clouds/metal-example.yaml", catalogue())
    part = base.stage(cloud, Vault(tmp_path / "vault")).parts[0]
    external = ("203.0.113.11", 1500)
    public = ("198.51.100.11", 1500)
    assert [each for each in part.resources if isinstance(each, Identity)] == [
        Identity(name="ctl1", addresses=(*WANTED.addresses, public, external), bridged=(external[0], "br-external"))
    ]


@pytest.mark.parametrize(
    ("management", "external", "problems"),
    [("eno1", "eno1", 1), ("eno1", "eno2", 0), ("eno1", "eno1.100", 0), ("br-external", "br-external", 0)],
)
def test_management_and_external_address_on_one_interface(inside: LocalHost, management, external, problems) -> None:
    inside.put("/proc/sys/kernel/hostname", "ctl1\n")
    interfaces = {"10.20.0.11": management, "203.0.113.11": external}
    links = [{"ifname": link, "mtu": 1500, "addr_info": [{"local": address}]} for address, link in interfaces.items()]
    inside.put("/links", json.dumps(links))
    wanted = Identity(name="ctl1", addresses=tuple((address, 1500) for address in interfaces))
    assert inside.look(wanted) == [], "without a bridge no address moves"
    changes = inside.look(replace(wanted, bridged=("203.0.113.11", "br-external")))
    assert [change["code"] for change in changes] == ["PREFLIGHT-SHARED-NIC"] * problems


def test_a_host_without_iproute2(inside: LocalHost, monkeypatch: pytest.MonkeyPatch) -> None:
    """Falls back to rtnetlink, which here queries this machine's kernel."""
    monkeypatch.setattr(programs, "execute", lambda argv, **_: real_execute(["/no/such/" + argv[0]]))
    inside.put("/proc/sys/kernel/hostname", "ctl1\n")
    mtu = int(Path("/sys/class/net/lo/mtu").read_text())
    assert kernel_links()["127.0.0.1"] == {"ifname": "lo", "mtu": mtu}
    assert inside.look(Identity(name="ctl1", addresses=(("127.0.0.1", mtu),))) == []
    assert len(inside.look(Identity(name="ctl1", addresses=(("127.0.0.1", mtu + 1), ("127.9.9.9", 1500))))) == 2


def test_a_full_host_name_is_refused(inside: LocalHost) -> None:
    prepare(inside, "ctl1.dc1.example.net")
    (change,) = inside.look(Identity(name="ctl1", addresses=()))
    assert change["code"] == "PREFLIGHT-HOSTNAME"
    assert change["diff"].endswith("hostnamectl hostname ctl1")


@pytest.mark.parametrize(("name", "reason"), [("CTL1", "lower case"), ("CTL1.Example.net", "short name")])
def test_a_kernel_host_name_in_capitals_is_refused(inside: LocalHost, name: str, reason: str) -> None:
    prepare(inside, name)
    (change,) = inside.look(Identity(name="ctl1", addresses=()))
    assert change["code"] == "PREFLIGHT-HOSTNAME"
    assert reason in change["diff"]
    assert change["diff"].endswith("hostnamectl hostname ctl1")


def test_a_missing_route_is_named(inside: LocalHost) -> None:
    """This machine's kernel sends to 127.0.9.9 from 127.0.0.1."""
    prepare(inside, "ctl1", eno1=("127.0.0.1", 1500), eno2=("10.20.1.11", 1500))
    routes = tuple((own, "127.0.9.9", "127.0.9.0/24", "10.20.1.1") for own in ("127.0.0.1", "10.20.1.11"))
    wanted = Identity(name="ctl1", addresses=(), routes=routes)
    (change,) = inside.look(wanted)
    assert change["code"] == "PREFLIGHT-ADDRESS"
    assert change["diff"].endswith("ip route add 127.0.9.0/24 via 10.20.1.1 dev eno2")
    inside.put("/var/lib/fournines/stamps.json", "{}")
    assert inside.look(wanted) == [], "a deployed host's dead interface blocks nothing"


@pytest.mark.parametrize(
    ("device", "mtu", "codes"),
    [
        ("bond1", 1500, []),
        ("bond1", 9000, ["PREFLIGHT-MTU"]),
        ("bond9", 1500, ["PREFLIGHT-ADDRESS"]),
        ("eno1", 1500, ["PREFLIGHT-SHARED-NIC"]),
        ("eno2", 1500, ["PREFLIGHT-SHARED-NIC"]),
    ],
)
def test_the_device_of_a_physical_network(inside: LocalHost, device: str, mtu: int, codes: list[str]) -> None:
    prepare(inside, "ctl1", eno1=("10.20.0.11", 1500), bond1=("fe80::1", 1500))
    for name in ("eno1", "eno2", "bond1"):
        inside.put(f"/sys/class/net/{name}/mtu", "1500\n")
    for name, master in (("eno2", "bond1"), ("bond1", "ovs-system")):
        inside.put(f"/sys/class/net/{name}/master/uevent", f"INTERFACE={master}\nIFINDEX=9\n")
    changes = inside.look(Identity(name="ctl1", addresses=(), devices=((device, mtu, "trunk"),)))
    assert [change["code"] for change in changes] == codes


def test_the_base_stage_of_a_routed_site(tmp_path: Path) -> None:
    cloud = load(Path(__file__).parents[2] / "lab/site/site.yaml", catalogue())
    cloud = replace(cloud.with_hosts([replace(cloud.host("g1"), domain="example.net")]), provider="ssh")
    stage = base.stage(cloud, Vault(tmp_path / "vault"))
    (identity,) = [each for each in stage.parts[0].resources if isinstance(each, Identity)]
    assert identity.devices == (("eth1", 1500, "trunk"),)
    assert identity.routes == (("10.75.0.11", "10.75.1.41", "10.75.1.0/24", "10.75.0.1"),)
    tested = json.loads(next(step for step in stage.steps if step.name == "reach the other hosts").run.stdin)
    assert list(tested["management"]["peers"]) == ["a2", "a3"]
    assert tested["management 10.75.1.0/24"]["routed"] == {"router": "10.75.0.1", "back": "10.75.0.0/24 via 10.75.1.1"}
    assert "\n10.75.1.41 g1 g1.example.net\n" in base.hosts_file(cloud)


@pytest.mark.parametrize(("device", "first", "count"), [("bond1", 20, 1), ("bond1", 21, 0), ("bond0", 20, 0)])
def test_a_vlan_of_both_the_host_and_guests_is_refused(inside: LocalHost, device, first, count) -> None:
    prepare(inside, "ctl1")
    inside.put("/proc/net/vlan/config", "VLAN Dev name\t | VLAN ID\nbond1.20       | 20  | bond1\n")
    seen = inside.look(Identity(name="ctl1", addresses=(), vlans=((device, first, 99, "tenant_vlans"),)))
    assert [each["code"] for each in seen] == ["PREFLIGHT-SHARED-NIC"] * count
