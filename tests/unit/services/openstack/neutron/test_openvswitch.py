"""Open vSwitch's set-up and health check: moving an interface into a bridge, and detecting a lost link."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from fournines.programs import on_host
from fournines.services.openstack.neutron.onhost import openvswitch, openvswitch_addresses, openvswitch_commands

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
HealthCheck = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture
def check_health(tmp_path: Path) -> HealthCheck:
    """Runs the health check, given interface -> whether it has a link. The tunnel address is on eth1 and on no bridge,
    as with the kernel datapath."""

    def double(name: str, text: str) -> None:
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)

    def run(
        interfaces: Mapping[str, bool], vsctl: str = VSCTL, holder: str = "eth1"
    ) -> subprocess.CompletedProcess[str]:
        for name, linked in interfaces.items():
            (tmp_path / "net" / name).mkdir(parents=True)
            (tmp_path / "net" / name / "carrier").write_text(f"{linked:d}\n")
        # `ip` prints an empty object for each interface without the address.
        shown = json.dumps([{}, {"ifname": holder}])
        double("ip", f"""#!/bin/sh\n[ "$*" = "-json address show to 10.20.1.11" ] && echo '{shown}'\n""")
        double("ovs-vsctl", vsctl)
        double("ovs-appctl", "#!/bin/sh\n")
        (tmp_path / "wanted").write_text(json.dumps({"bridges": BRIDGES}))
        source = on_host("openvswitch_links.py")
        for path, fake in (("/etc/fournines/openvswitch.json", "wanted"), ("/sys/class/net", "net")):
            assert path in source
            source = source.replace(path, f"{tmp_path}/{fake}")
        path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        argv = [sys.executable, "-c", source]
        return subprocess.run(argv, env=path, capture_output=True, text=True, timeout=20, check=False)

    return run


def test_healthy_with_all_links_up(check_health: HealthCheck) -> None:
    # eth0 is not one of the switch's interfaces.
    assert check_health({"eth0": False, "eth1": True, "eth2": True}).returncode == 0


@pytest.mark.parametrize("dead", ["eth1", "eth2"])
def test_unhealthy_with_a_link_down(check_health: HealthCheck, dead: str) -> None:
    result = check_health({"eth0": True, "eth1": dead != "eth1", "eth2": dead != "eth2"})
    assert result.returncode == 1
    assert result.stderr == f"link down: {dead}\n"


def test_one_interface_for_all_networks(check_health: HealthCheck) -> None:
    """The external bridge holds all addresses, and a bridge always has a link."""
    result = check_health({"br-external": True, "eth2": False}, holder="br-external")
    assert result.stderr == "link down: eth2, eth2\n"


def test_unhealthy_without_the_database(check_health: HealthCheck) -> None:
    """A bridge always has a link, so it must not pass for the interface when its ports cannot be listed."""
    result = check_health({"eth1": True, "eth2": True}, f"#!/bin/sh\necho '{DEAD}' >&2\nexit 1\n")
    assert (result.returncode, result.stderr) == (1, f"{DEAD}\n")


def test_all_addresses_and_routes_move_to_the_bridge(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a host with a single interface becomes unreachable. At boot the interface may appear late."""
    addresses = [
        {"local": OWN, "prefixlen": 24, "scope": "global"},
        {"local": MANAGEMENT, "prefixlen": 16, "scope": "global"},
        {"local": "fe80::1", "prefixlen": 64, "scope": "link"},
    ]
    port = {"ifname": "eno1", "address": "52:54:00:00:00:01", "mtu": 1500, "addr_info": addresses}
    polls = iter([{}, {"eno1": port}])
    ran: list[str] = []

    def run(*argv: str, check: bool = True) -> str:
        ran.append(" ".join(argv))
        return "default via 10.20.0.1 dev eno1 " if "-4 route show" in ran[-1] else ""

    monkeypatch.setattr(openvswitch_addresses, "run", run)
    monkeypatch.setattr(openvswitch_addresses.networkd, "network_file", lambda _: "")
    for module in (openvswitch, openvswitch_commands):
        monkeypatch.setattr(module, "run", run)
        monkeypatch.setattr(module, "links", lambda: next(polls, {"eno1": port, "br-external": {}}))
    openvswitch.ensure_bridge("br-external", OWN, 24, "system")
    assert ran[ran.index("ip address flush dev eno1 scope global") + 1 :] == [
        f"ip address replace {OWN}/24 brd + dev br-external",
        f"ip address replace {MANAGEMENT}/16 dev br-external",
        "ip -4 route append default via 10.20.0.1 dev br-external",
    ]


@pytest.mark.parametrize("kernel", [True, False])
def test_routers_fail_over_when_the_switch_starts_without_flows(
    kernel: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for router in ("r1", "r2"):
        (tmp_path / f"{router}.pid.keepalived").write_text("1")
    resigned: list[str] = []

    def vsctl(*_: str, **__: bool) -> str:
        return ""

    monkeypatch.setattr(openvswitch, "CONFIGURATIONS", tmp_path)
    monkeypatch.setattr(openvswitch, "DETECTED_CONF", str(tmp_path / "found" / "openvswitch.conf"))
    monkeypatch.setattr(openvswitch, "has_kernel_datapath", lambda: kernel)
    monkeypatch.setattr(openvswitch, "vsctl", vsctl)
    monkeypatch.setattr(openvswitch, "resign", resigned.extend)
    openvswitch.datapath({"host": "n1"})
    assert sorted(resigned) == ["r1", "r2"]
    assert ("netdev" in (tmp_path / "found" / "openvswitch.conf").read_text()) is not kernel
