"""The hosts' networks in the lab of clouds/site.yaml."""

from __future__ import annotations

import json
import subprocess

import pytest
from running_lab import RunningLab

pytestmark = pytest.mark.lab


def test_the_routed_rack_is_one_hop_away_at_full_mtu(lab: RunningLab) -> None:
    cloud = lab.cloud
    ping = ("ping", "-c1", "-w20", "-Mdo", f"-s{cloud.networks['management'].mtu - 28}")
    assert "ttl=63" in lab.on("a1", *ping, cloud.host("g1").management)
    assert "ttl=63" in lab.on("g1", *ping, cloud.vip)
    assert "ttl=64" in lab.on("g1", *ping, str(cloud.host("a1").addresses["storage"]))
    assert "ttl=63" in subprocess.check_output([*ping, cloud.host("g1").management], text=True)


def test_the_routed_host_is_a_hypervisor_under_its_short_name(lab: RunningLab, sdk) -> None:
    states = {each.name: each.state for each in sdk.compute.hypervisors()}
    assert states == {host.name: "up" for host in lab.cloud.having("compute")}
    for host in lab.cloud.hosts:
        name = f"{host.name}.{host.domain}" if host.domain else host.name
        assert lab.on("g1", "getent", "ahostsv4", name).split()[:3] == [host.management, "STREAM", host.name]


def test_a_physical_network_has_its_device_without_an_address(lab: RunningLab) -> None:
    for host, device in lab.cloud.physical_networks["trunk"].devices.items():
        (link,) = json.loads(lab.on(host, "ip", "-json", "address", "show", "dev", str(device)))
        assert "LOWER_UP" in link["flags"]
        assert not [each for each in link["addr_info"] if each["scope"] == "global"]
