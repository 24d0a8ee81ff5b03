"""Corosync: stable node ids, reloading the node list without a restart, and link status."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.model import Cloud, load
from fournines.model.resources import File, Unit
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.pacemaker.corosync import Corosync
from fournines.services.pacemaker.onhost.corosync_config_check import declared, differences, running
from fournines.state import Vault

NETWORKS = ("management", "tunnel", "external")
CLOUD = """\
name: lab
provider: {kind: lab}
networks:
  management: {cidr: 10.9.0.0/24, vip: 10.9.0.10}
  tunnel: {cidr: 10.9.1.0/24}
  external: {cidr: 10.9.2.0/24}
hosts:
"""
CMAP_OUTPUT = """\
logging.to_logfile (str) = no
logging.to_stderr (str) = no
logging.to_syslog (str) = yes
nodelist.local_node_pos (u32) = 0
nodelist.node.0.name (str) = c1
nodelist.node.0.nodeid (u32) = 1
nodelist.node.0.ring0_addr (str) = 10.9.0.11
nodelist.node.1.name (str) = c2
nodelist.node.1.nodeid (u32) = 2
nodelist.node.1.ring0_addr (str) = 10.9.0.12
quorum.provider (str) = corosync_votequorum
quorum.two_node (u8) = 1
runtime.config.totem.token (u32) = 1500
totem.cluster_name (str) = lab
totem.consensus (u32) = 1800
totem.crypto_cipher (str) = aes256
totem.crypto_hash (str) = sha256
totem.crypto_model (str) = openssl
totem.interface.0.bindnetaddr (str) = 10.9.0.11
totem.interface.0.knet_ping_interval (u32) = 187
totem.interface.0.knet_ping_timeout (u32) = 750
totem.token (u32) = 1500
totem.token_coefficient (u32) = 0
totem.token_retransmits_before_loss_const (u32) = 20
totem.transport (str) = knet
totem.version (u32) = 2
"""
"""Output of `corosync-cmapctl`, Corosync 3.1.9."""


def configuration(vault: Vault, folder: Path, *hosts: str) -> str:
    """The corosync.conf of a cloud with these hosts in this order: controllers c1 to c9, network hosts n1 to n9."""
    lines: list[str] = []
    for name in hosts:
        if name[0] == "c":
            lines.append(f"  {name}: {{roles: [control], networks: {{management: 10.9.0.1{name[1]}}}}}\n")
        else:
            addresses = ", ".join(f"{key}: 10.9.{third}.2{name[1]}" for third, key in enumerate(NETWORKS))
            lines.append(f"  {name}: {{roles: [network], networks: {{{addresses}}}}}\n")
    path = folder / "cloud.yaml"
    path.write_text(CLOUD + "".join(lines))
    cloud = load(path, catalogue())
    service = catalogue()["corosync"]
    resources = service.resources(cloud, cloud.services["corosync"].hosts[0], vault)
    return next(each.content for each in resources if isinstance(each, File) and each.path.endswith("corosync.conf"))


def node_ids(text: str) -> dict[str, int]:
    return {name: int(number) for name, number in re.findall(r"name: (c\d)\n\s+nodeid: (\d+)", text)}


def test_node_ids_are_stable_when_hosts_are_added_or_removed(tmp_path: Path) -> None:
    vault = Vault(tmp_path / "vault")
    # Existing clouds use each host's position in the file.
    assert node_ids(configuration(vault, tmp_path, "n1", "c1", "c2", "c3")) == {"c1": 2, "c2": 3, "c3": 4}
    assert node_ids(configuration(vault, tmp_path, "c1", "c2", "c3", "n1")) == {"c1": 2, "c2": 3, "c3": 4}
    assert node_ids(configuration(vault, tmp_path, "n1", "n2", "c1", "c2")) == {"c1": 2, "c2": 3}
    # A replacement gets a new id, and never 0, which is invalid.
    assert node_ids(configuration(vault, tmp_path, "n1", "c1", "c2", "c4")) == {"c1": 2, "c2": 3, "c4": 5}
    assert node_ids(configuration(vault, tmp_path, "c5", "c1", "c2", "c3")) == {"c5": 1, "c1": 2, "c2": 3, "c3": 4}


def test_running_configuration_is_compared_with_the_file(tmp_path: Path) -> None:
    vault, actual = Vault(tmp_path / "vault"), running(CMAP_OUTPUT)
    assert differences(declared(configuration(vault, tmp_path, "c1", "c2")), actual) == []
    found = differences(declared(configuration(vault, tmp_path, "c1", "c2", "c3")), actual)
    assert [each for each in found if "node.2" not in each] == ["quorum.two_node: 1 -> None"]
    assert "nodelist.node.2.name: None -> c3" in found
    found = differences(declared(configuration(vault, tmp_path, "c1")), actual)
    assert "nodelist.node.1.name: c2 -> None" in found


@pytest.mark.parametrize("token", [0.3, 0.5, 1, 1.5, 10])
def test_token_hold_time_is_valid_for_any_token_timeout(cloud: Cloud, vault: Vault, token: float) -> None:
    """Corosync rejects a configuration whose hold time is under 30 ms (totemconfig.c)."""
    cloud = replace(cloud, own_timers=cloud.timers.but({"corosync_token": token}))
    first, *_ = catalogue()["corosync"].resources(cloud, cloud.services["corosync"].hosts[0], vault)
    assert isinstance(first, File)
    values = declared(first.content)
    retransmit = int(values["totem.token"]) / (int(values["totem.token_retransmits_before_loss_const"]) + 0.2)
    assert 0.8 * retransmit - 10 >= 30
    assert int(values["totem.interface.0.knet_ping_timeout"]) <= token * 1000 / 2, "the other link takes over in time"


def test_node_list_change_reloads_instead_of_restarting(cloud: Cloud, vault: Vault) -> None:
    service = catalogue()["corosync"]
    hosts = cloud.services["corosync"].hosts
    (unit,) = (each for each in service.resources(cloud, hosts[0], vault) if isinstance(each, Unit))
    assert "/etc/corosync/corosync.conf" not in unit.reads
    assert "/etc/corosync/corosync.conf" in unit.reload_reads
    steps = [*service.steps(cloud, vault)]
    assert [step.host for step in steps] == [host.name for host in hosts]
    assert {step.when for step in steps} == {"before"}, "the others must know a new member before it starts"


CMAPCTL = """#!/bin/sh
case "$*" in
nodelist.node.)
    for each in 0:c1:1 1:c2:2 2:c3:7; do
        IFS=: read -r place name number <<END
$each
END
        echo "nodelist.node.$place.name (str) = $name"
        echo "nodelist.node.$place.nodeid (u32) = $number"
    done;;
"-m stats -g "*)
    shift 3
    for key; do
        case $key in
        %s) echo "$key (u8) = 0";;
        *) echo "$key (u8) = 1";;
        esac
    done;;
esac
"""


@pytest.mark.parametrize(
    ("down", "lost"),
    [("none", []), ("*node7.link1.*", [["c3", 1]]), ("*node7.*", [])],
    ids=["healthy", "one link down", "host down"],
)
def test_down_link_is_reported_while_the_member_is_reachable(tmp_path: Path, down: str, lost: list[object]) -> None:
    (tmp_path / "corosync-cmapctl").write_text(CMAPCTL % down)
    (tmp_path / "corosync-cmapctl").chmod(0o755)
    argv = [sys.executable, "-c", on_host("corosync_links.py"), "c1", "2"]
    done = subprocess.run(argv, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, capture_output=True, text=True, check=True)
    assert json.loads(done.stdout) == {"lost": lost}


def test_status_names_the_network(cloud: Cloud) -> None:
    values = {"c1": {"lost": [["c3", 1]]}, "c2": {"lost": [["c3", 1]]}, "c3": {"lost": [["c1", 1], ["c2", 1]]}}
    (remark,) = Corosync().status_lines(cloud, {"corosync": values})
    assert (remark.code, remark.trouble) == ("COROSYNC-LINK-DOWN", True)
    assert "storage" in remark.text
    assert re.findall(r"\bc\d\b", remark.text) == ["c1", "c3", "c2", "c3"], "each pair once"
