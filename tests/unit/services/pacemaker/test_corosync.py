"""Corosync's members keep their numbers, and take another list of members without a restart."""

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
from fournines.services.pacemaker.onhost.corosync_takes import declared, differences, running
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
RUNS = """\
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
"""Of `corosync-cmapctl`, Corosync 3.1.9."""


def configuration(vault: Vault, folder: Path, *hosts: str) -> str:
    """The corosync.conf of a cloud with these hosts, in this order: controllers c1 to c9, and n1 to n9 for networks."""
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


def numbers(text: str) -> dict[str, int]:
    return {name: int(number) for name, number in re.findall(r"name: (c\d)\n\s+nodeid: (\d+)", text)}


def test_a_member_keeps_its_number_whatever_hosts_come_and_go(tmp_path: Path) -> None:
    vault = Vault(tmp_path / "vault")
    # Clouds were built with their places in the file, and go on with them.
    assert numbers(configuration(vault, tmp_path, "n1", "c1", "c2", "c3")) == {"c1": 2, "c2": 3, "c3": 4}
    assert numbers(configuration(vault, tmp_path, "c1", "c2", "c3", "n1")) == {"c1": 2, "c2": 3, "c3": 4}
    assert numbers(configuration(vault, tmp_path, "n1", "n2", "c1", "c2")) == {"c1": 2, "c2": 3}
    # One that replaces another is another, and never number 0, which is none.
    assert numbers(configuration(vault, tmp_path, "n1", "c1", "c2", "c4")) == {"c1": 2, "c2": 3, "c4": 5}
    assert numbers(configuration(vault, tmp_path, "c5", "c1", "c2", "c3")) == {"c5": 1, "c1": 2, "c2": 3, "c3": 4}


def test_what_corosync_runs_with_is_compared_with_its_file(tmp_path: Path) -> None:
    vault, has = Vault(tmp_path / "vault"), running(RUNS)
    assert differences(declared(configuration(vault, tmp_path, "c1", "c2")), has) == []
    found = differences(declared(configuration(vault, tmp_path, "c1", "c2", "c3")), has)
    assert [each for each in found if "node.2" not in each] == ["quorum.two_node: 1 -> None"]
    assert "nodelist.node.2.name: None -> c3" in found
    found = differences(declared(configuration(vault, tmp_path, "c1")), has)
    assert "nodelist.node.1.name: c2 -> None" in found


@pytest.mark.parametrize("token", [0.3, 0.5, 1, 1.5, 10])
def test_whatever_the_token_corosync_may_hold_it_for_as_long_as_it_insists_on(
    cloud: Cloud, vault: Vault, token: float
) -> None:
    """It refuses a file by which that is under 30 ms (totemconfig.c)."""
    cloud = replace(cloud, own_timers=cloud.timers.but({"corosync_token": token}))
    first, *_ = catalogue()["corosync"].resources(cloud, cloud.services["corosync"].hosts[0], vault)
    assert isinstance(first, File)
    said = declared(first.content)
    retransmit = int(said["totem.token"]) / (int(said["totem.token_retransmits_before_loss_const"]) + 0.2)
    assert 0.8 * retransmit - 10 >= 30
    assert int(said["totem.interface.0.knet_ping_timeout"]) <= token * 1000 / 2, "the other link takes over in time"


def test_another_list_of_members_restarts_none(cloud: Cloud, vault: Vault) -> None:
    service = catalogue()["corosync"]
    hosts = cloud.services["corosync"].hosts
    (unit,) = (each for each in service.resources(cloud, hosts[0], vault) if isinstance(each, Unit))
    assert "/etc/corosync/corosync.conf" not in unit.reads
    assert "/etc/corosync/corosync.conf" in unit.reload_reads
    steps = [*service.steps(cloud, vault)]
    assert [step.host for step in steps] == [host.name for host in hosts]
    assert {step.when for step in steps} == {"before"}, "a new member is known to the others when it starts"


MAP = """#!/bin/sh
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
    ids=["well", "one link", "that host is dead"],
)
def test_a_link_that_nobody_misses_yet_is_told(tmp_path: Path, down: str, lost: list[object]) -> None:
    (tmp_path / "corosync-cmapctl").write_text(MAP % down)
    (tmp_path / "corosync-cmapctl").chmod(0o755)
    argv = [sys.executable, "-c", on_host("corosync_links.py"), "c1", "2"]
    done = subprocess.run(argv, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, capture_output=True, text=True, check=True)
    assert json.loads(done.stdout) == {"lost": lost}


def test_status_names_the_network(cloud: Cloud) -> None:
    said = {"c1": {"lost": [["c3", 1]]}, "c2": {"lost": [["c3", 1]]}, "c3": {"lost": [["c1", 1], ["c2", 1]]}}
    ((text, trouble),) = ((each.text, each.trouble) for each in Corosync().remarks(cloud, {"corosync": said}))
    assert trouble
    assert text.startswith("corosync: c1 and c3; c2 and c3 do not reach each other by the network storage:")
