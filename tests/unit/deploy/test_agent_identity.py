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
    assert [each for each in part.resources if isinstance(each, Identity)] == [
        Identity(name="ctl1", addresses=(*WANTED.addresses, external), bridged=(external[0], "br-external"))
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
