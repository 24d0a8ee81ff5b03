"""Instance HA when fencing fails and the operator confirms that the host is off."""

from __future__ import annotations

import io
import json
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

import pytest

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import StatusLine, catalogue
from fournines.services.instance_ha.onhost import instance_ha, instance_ha_state
from fournines.services.instance_ha.onhost.instance_ha_apis import Nova
from fournines.services.instance_ha.onhost.instance_ha_rule import decide
from fournines.state import Vault

HOSTS, FALL = ["g1", "g2", "g3"], 3


class Cluster(Nova):
    """The daemon with a fake Nova, fake compute agents, and BMCs that are all dead."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.silent: set[str] = set()
        self.down: set[str] = set()
        self.ran: list[str] = []
        monkeypatch.setattr("urllib.request.urlopen", self.agent)
        monkeypatch.setattr(instance_ha, "_run", self.run)
        monkeypatch.setattr(instance_ha, "NOVA_CACHE_S", 0)
        self.start()

    def start(self) -> None:
        config = {"ca": None, "nova": "", "masakari": None, "secret": "", "hosts": {name: name for name in HOSTS}}
        config |= {"fall": FALL, "fence_timeout": 20, "ceph": ["ceph"], "refused": {name: [name] for name in HOSTS}}
        self.program = instance_ha.Program(config)
        self.program.nova = self.program.evacuations.nova = self

    def agent(self, url: str, timeout: float) -> io.StringIO:
        if any(f"//{name}:" in url for name in self.silent):
            raise TimeoutError
        return io.StringIO(json.dumps({"boot": "1", "admitted": True, "running": [], "crashed": [], "off": []}))

    def run(self, argv: list[str], timeout: float) -> None:
        if argv[0] == "stonith_admin":
            raise RuntimeError("stonith_admin: Timer expired")
        self.ran.append(" ".join(argv[:6]))

    def services(self):
        return {name: {"id": name, "status": "enabled", "forced_down": name in self.down} for name in HOSTS}

    def force_down(self, service: str, down: bool) -> None:
        self.down.add(service)

    def guests(self, host: str):
        return []

    def rounds(self, count: int = 1) -> dict[str, str]:
        """Poll `count` times. Returns the actions of the last round."""
        for _ in range(count):
            for watch in self.program.hosts.values():
                watch.poll(1)
            self.program.take_confirmations()
        return {action.host: action.verb for action in decide(self.program.observe(), 2)}

    def lose(self, *names: str) -> dict[str, str]:
        """Host -> id of its outage."""
        self.rounds()
        self.silent = {*names}
        self.rounds(FALL)
        return self.program.outages()["outages"]

    def status_lines(self, cloud: Cloud) -> list[StatusLine]:
        facts = {"hosts": [asdict(each) for each in self.program.observe()], **self.program.outages()}
        found = list(catalogue()["instance-ha"].status_lines(cloud, {"instance-ha": {"c1": facts}}))
        assert all(each.trouble for each in found)
        return found


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Cluster:
    monkeypatch.setattr(instance_ha_state, "CONFIRMED", f"{tmp_path}/confirmed-{{host}}")
    return Cluster(monkeypatch)


def test_a_confirmation_replaces_a_failed_fence(cluster: Cluster, cloud: Cloud) -> None:
    outages = cluster.lose("g1")
    assert cluster.status_lines(cloud) == []
    with pytest.raises(RuntimeError):
        cluster.program._fence("g1")
    assert (cluster.rounds(), cluster.down) == ({"g1": "fence"}, set())
    (remark,) = cluster.status_lines(cloud)
    assert remark.code == "INSTANCE-HA-FENCE-FAILED"
    assert "Timer expired" in remark.text
    assert remark.text.endswith("nines lost g1")

    instance_ha_state.confirm("g1", outages["g1"])
    assert cluster.rounds() == {"g1": "bar"}
    cluster.program._bar("g1")
    assert (cluster.ran, cluster.down) == (["ceph osd blocklist range add g1/32"], {"g1"})
    assert cluster.rounds(5) == {}, "it is not fenced again"
    (remark,) = cluster.status_lines(cloud)
    assert remark.code == "INSTANCE-HA-HOST-DOWN"
    assert remark.text.endswith("nines power on g1")


def test_a_host_that_came_back_must_be_fenced_again(cluster: Cluster) -> None:
    first = cluster.lose("g1")["g1"]
    instance_ha_state.confirm("g1", first)
    assert cluster.rounds() == {"g1": "bar"}
    cluster.silent = set()
    assert cluster.lose("g1")["g1"] != first
    assert cluster.rounds() == {"g1": "fence"}


@pytest.mark.parametrize("between", ["it answered once", "the program restarted"])
def test_a_confirmation_that_arrives_after_its_outage_is_void(cluster: Cluster, between: str) -> None:
    first = cluster.lose("g1")["g1"]
    if between == "it answered once":
        cluster.silent = set()
    else:
        cluster.start()
    instance_ha_state.confirm("g1", first)
    cluster.lose("g1")
    assert cluster.rounds() == {"g1": "fence"}


def test_a_responding_host_cannot_be_confirmed(cluster: Cluster) -> None:
    instance_ha_state.confirm("g1", "")
    assert cluster.rounds() == {}
    cluster.lose("g1")
    assert cluster.rounds() == {"g1": "fence"}


def test_a_confirmation_overrides_the_majority_rule_for_its_host_only(cluster: Cluster) -> None:
    outages = cluster.lose("g1", "g2")
    assert cluster.rounds() == {"g1": "wait", "g2": "wait"}
    instance_ha_state.confirm("g1", outages["g1"])
    instance_ha_state.confirm("g2", outages["g1"])
    assert cluster.rounds() == {"g1": "bar", "g2": "wait"}


def test_the_installed_program_records_a_confirmation(
    cluster: Cluster, cloud: Cloud, vault: Vault, tmp_path: Path
) -> None:
    files = catalogue()["instance-ha"].resources(cloud, cloud.host("c1"), vault)
    text = next(each.content for each in files if isinstance(each, File) and each.path.endswith("instance_ha.py"))
    (tmp_path / "program.py").write_text(text.replace("/run/instance-ha", str(tmp_path)))
    outage = cluster.lose("g1")["g1"]
    subprocess.run([sys.executable, "-IS", tmp_path / "program.py", "confirm", "g1", outage], check=True)
    assert cluster.rounds() == {"g1": "bar"}
