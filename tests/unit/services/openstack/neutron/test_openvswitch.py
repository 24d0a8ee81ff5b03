"""The host's own interfaces: what becomes of one that the switch takes, and that a host whose cable is out is not well,
though its switch is."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from fournines.programs import on_host
from fournines.services.openstack.neutron.onhost import openvswitch

VSCTL = """#!/bin/sh
case "$*" in
*"list-ports br-external") echo eth2; echo phy-br-external;;
*) echo "ovs-vsctl: no bridge named $3" >&2; exit 1;;
esac
"""
BRIDGES = {
    "br-external": {"address": "203.0.113.11", "prefix": 24, "netdev_only": False},
    "br-underlay": {"address": "10.20.1.11", "prefix": 24, "netdev_only": True},
}
OWN, MANAGEMENT = "203.0.113.11", "10.20.0.11"
DEAD = "ovs-vsctl: unix:/run/openvswitch/db.sock: database connection failed (No such file or directory)"
Look = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture
def look(tmp_path: Path) -> Look:
    """What the check says; given: interface -> whether it has a link. The tunnels' address is on eth1, on no bridge, as
    with the kernel's datapath."""

    def double(name: str, text: str) -> None:
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)

    def run(
        interfaces: Mapping[str, bool], vsctl: str = VSCTL, holder: str = "eth1"
    ) -> subprocess.CompletedProcess[str]:
        for name, linked in interfaces.items():
            (tmp_path / "net" / name).mkdir(parents=True)
            (tmp_path / "net" / name / "carrier").write_text(f"{linked:d}\n")
        # As it prints: an empty object for each interface that has not the address.
        shown = json.dumps([{}, {"ifname": holder}])
        double("ip", f"""#!/bin/sh\n[ "$*" = "-json address show to 10.20.1.11" ] && echo '{shown}'\n""")
        double("ovs-vsctl", vsctl)
        double("ovs-appctl", "#!/bin/sh\n")
        (tmp_path / "wanted").write_text(json.dumps({"bridges": BRIDGES}))
        source = on_host("openvswitch_links.py")
        for path, double_of_it in (("/etc/fournines/openvswitch.json", "wanted"), ("/sys/class/net", "net")):
            assert path in source
            source = source.replace(path, f"{tmp_path}/{double_of_it}")
        path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        argv = [sys.executable, "-c", source]
        return subprocess.run(argv, env=path, capture_output=True, text=True, timeout=20, check=False)

    return run


def test_it_is_well_with_all_its_links(look: Look) -> None:
    # Another one is none of its business.
    assert look({"eth0": False, "eth1": True, "eth2": True}).returncode == 0


@pytest.mark.parametrize("dead", ["eth1", "eth2"])
def test_not_without_one_of_them(look: Look, dead: str) -> None:
    said = look({"eth0": True, "eth1": dead != "eth1", "eth2": dead != "eth2"})
    assert said.returncode == 1
    assert said.stderr == f"without a link: {dead}\n"


def test_one_interface_for_all_networks(look: Look) -> None:
    """The outer bridge has all its addresses, and itself always a link."""
    said = look({"br-external": True, "eth2": False}, holder="br-external")
    assert said.stderr == "without a link: eth2, eth2\n"


def test_nor_without_its_database(look: Look) -> None:
    """A bridge itself always has a link, and was taken for the interface where none could be asked for its ports."""
    said = look({"eth1": True, "eth2": True}, f"#!/bin/sh\necho '{DEAD}' >&2\nexit 1\n")
    assert (said.returncode, said.stderr) == (1, f"{DEAD}\n")


def test_an_interface_that_the_switch_takes_keeps_nothing_back(monkeypatch: pytest.MonkeyPatch) -> None:
    """With one interface for all, the host could not be reached any more. At boot it may come late."""
    addresses = [
        {"local": OWN, "prefixlen": 24, "scope": "global"},
        {"local": MANAGEMENT, "prefixlen": 16, "scope": "global"},
        {"local": "fe80::1", "prefixlen": 64, "scope": "link"},
    ]
    taken = {"ifname": "eno1", "address": "52:54:00:00:00:01", "mtu": 1500, "addr_info": addresses}
    looks = iter([{}, {"eno1": taken}])
    ran: list[str] = []

    def run(*argv: str, check: bool = True) -> str:
        ran.append(" ".join(argv))
        return '[{"dst": "default", "gateway": "10.20.0.1"}]' if "route show" in ran[-1] else ""

    monkeypatch.setattr(openvswitch, "run", run)
    monkeypatch.setattr(openvswitch, "links", lambda: next(looks, {"eno1": taken, "br-external": {}}))
    openvswitch.ensure_bridge("br-external", OWN, 24, "system")
    assert ran[ran.index("ip address flush dev eno1 scope global") + 1 :] == [
        f"ip address replace {OWN}/24 brd + dev br-external",
        f"ip address replace {MANAGEMENT}/16 dev br-external",
        "ip route replace default via 10.20.0.1 dev br-external",
    ]


@pytest.mark.parametrize(("kernel", "left"), [(True, []), (False, ["r1", "r2"])])
def test_routers_leave_a_host_whose_packets_went_through_the_switch_that_was_away(
    kernel: bool, left: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for router in ("r1", "r2"):
        (tmp_path / f"{router}.pid.keepalived").write_text("1")
    told: list[str] = []

    def vsctl(*_: str, **__: bool) -> str:
        return ""

    monkeypatch.setattr(openvswitch, "CONFIGURATIONS", tmp_path)
    monkeypatch.setattr(openvswitch, "FOUND", str(tmp_path / "found" / "openvswitch.conf"))
    monkeypatch.setattr(openvswitch, "has_kernel_datapath", lambda: kernel)
    monkeypatch.setattr(openvswitch, "vsctl", vsctl)
    monkeypatch.setattr(openvswitch, "say_goodbye", told.extend)
    openvswitch.datapath({"host": "n1"})
    assert sorted(told) == left
    assert ("netdev" in (tmp_path / "found" / "openvswitch.conf").read_text()) is not kernel
