"""The demo guest stays reachable through its floating IP when network components fail, and can be deleted."""

from __future__ import annotations

import os
import time
from ipaddress import IPv4Address
from typing import Any

import pytest
from running_lab import RunningLab, wait_until

from fournines.clients.demo.ask import ask
from fournines.clients.demo.guest.status import GuestStatus
from fournines.drills.targets import resolve
from fournines.errors import NinesError
from fournines.hosts import Links
from fournines.model.names import DEMO
from fournines.services.openstack.neutron.openvswitch import EXTERNAL, TUNNEL

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture
def address(lab: RunningLab) -> IPv4Address:
    """The floating IP of the running guest."""
    demo = lab.json("demo")
    assert demo["host"] in ("g1", "g2")
    assert demo["status"]["uuid"] == demo["server"]
    return IPv4Address(demo["address"])


def wait_for_guest(address: IPv4Address, timeout: float = 120) -> GuestStatus:
    end, seen = time.monotonic() + timeout, ""
    while time.monotonic() < end:
        try:
            return ask(address, timeout=2)
        except (OSError, NinesError) as error:
            seen = str(error)
        time.sleep(0.5)
    pytest.fail(f"no response from {address} within {timeout:g} s; last seen: {seen}")


def test_the_guest_responds_and_writes_to_its_volume(lab: RunningLab, address: IPv4Address) -> None:
    first = wait_for_guest(address)
    assert first.lease is not None
    # 1500 minus the tunnel's overhead.
    assert first.lease.mtu == 1450
    end = time.monotonic() + 60
    while (later := wait_for_guest(address)).counter == first.counter:
        assert time.monotonic() < end, "the guest does not write to its volume"
    assert later.boot_id == first.boot_id
    lab.wait_healthy()


def test_a_second_up_leaves_the_guest_running(lab: RunningLab, address: IPv4Address) -> None:
    before = wait_for_guest(address)
    up = lab.json("up")
    assert up["guest"]["url"] == f"http://{address}/"
    assert up["guest"]["host"] in ("g1", "g2")
    assert 0 < up["guest"]["seconds"] <= up["seconds"]
    assert wait_for_guest(address).boot_id == before.boot_id


def test_killing_an_l3_agent_loses_no_request(lab: RunningLab, address: IPv4Address) -> None:
    report = lab.json("drill", "l3-agent-kill", exits=(0, 1))
    (guest,) = (probe for probe in report["probes"] if probe["name"] == "guest-http")
    # On slow cores a drill probes at a quarter of the rate.
    assert guest["requests"] > 10
    assert guest["errors"] == 0, report
    # The restarted agent must also configure a short delay for the second gratuitous ARP.
    for host in lab.cloud.having("network"):
        output = lab.on(host.name, "sh", "-c", "cat /var/lib/neutron/ha_confs/*/keepalived.conf")
        assert "garp_master_delay 1\n" in output


def test_routers_fail_over_after_power_loss_of_a_network_host(lab: RunningLab, address: IPv4Address) -> None:
    report = lab.json("drill", "network-node-power-loss", exits=(0, 1))
    audits = {audit["name"]: audit["verdict"] for audit in report["audits"]}
    assert audits["one-active-router"] == "ok", report
    assert audits["acknowledged-blocks"] == "ok", report
    wait_for_guest(address)
    # While Neutron binds the router's ports to the new host, the agent there must not drop their traffic.
    for host in lab.cloud.having("network"):
        output = lab.on(host.name, "journalctl", "-b", "--no-pager", "-u", "neutron-openvswitch-agent")
        assert "rpc_loop" in output
        assert not [line for line in output.splitlines() if "is not bound" in line and "router" in line]


@pytest.mark.parametrize("network", [EXTERNAL, TUNNEL])
def test_routers_fail_over_when_their_host_loses_a_link(lab: RunningLab, address: IPv4Address, network: str) -> None:
    """VRRP does not notice a lost external link. A lost tunnel link would leave two active routers."""
    (host,) = resolve("router", lab.views(), lab.cloud)
    cut = lab.fleet[host]
    assert isinstance(cut, Links)
    cut.cut_links(600, (network,))
    try:
        wait_for_guest(address)
    finally:
        cut.restore_links()
    wait_until(lambda: len(resolve("router", lab.views(), lab.cloud)) == 1, "one host to have the router")
    wait_for_guest(address)


def test_deleting_the_demo_leaves_nothing(lab: RunningLab, address: IPv4Address, sdk: Any) -> None:
    lab.nines("demo", "--delete")
    assert list(sdk.compute.servers()) == []
    # Other tests may have volumes and images.
    assert list(sdk.block_storage.volumes(name=DEMO)) == []
    assert list(sdk.image.images(name=DEMO)) == []
    assert list(sdk.network.routers()) == list(sdk.network.networks()) == list(sdk.network.ips()) == []
    assert list(sdk.identity.credentials()) == []
    # The demo can be created again.
    assert lab.json("demo")["status"]["uuid"]
