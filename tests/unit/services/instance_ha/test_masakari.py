"""Evacuation through Masakari: what a cloud needs for it, and that each failed host is handed over exactly once. The
daemon runs against a fake Masakari 19.0 over HTTP."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest
from fake_openstack import G1, GUEST, There

from fournines.errors import SpecError
from fournines.model import Cloud, load
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.instance_ha.onhost import instance_ha
from fournines.services.instance_ha.onhost.instance_ha_apis import Masakari
from fournines.services.instance_ha.onhost.instance_ha_rule import Compute, decide
from fournines.services.openstack.common.onhost.openstack_client import ApiError
from fournines.state import Vault

REPOSITORY = Path(__file__).parents[4]


@pytest.fixture
def masakari(there: There) -> Masakari:
    return Masakari(there.config, there.config["masakari"])


class TestRecoveryState:
    def test_due_for_a_host_that_is_not_on_maintenance(self, masakari: Masakari):
        assert masakari.recovery_state("g1") == "due"

    @pytest.mark.parametrize("status", ["new", "running"])
    @pytest.mark.parametrize("maintenance", [True, False])
    def test_busy_until_the_notification_ends(self, there: There, masakari: Masakari, status: str, maintenance: bool):
        there.add_notification(status)
        there.hosts[0]["on_maintenance"] = maintenance
        assert masakari.recovery_state("g1") == "busy"

    @pytest.mark.parametrize("status", ["finished", "error", "failed", "ignored"])
    def test_over_once_the_notification_has_ended(self, there: There, masakari: Masakari, status: str):
        there.add_notification(status)
        there.hosts[0]["on_maintenance"] = True
        assert masakari.recovery_state("g1") == "over"

    def test_started_notifications_are_ignored(self, there: There, masakari: Masakari):
        there.add_notification("running", "STARTED")
        assert masakari.recovery_state("g1") == "due"

    def test_over_for_an_unknown_host(self, there: There, masakari: Masakari):
        there.hosts.clear()
        assert masakari.recovery_state("g1") == "over"

    def test_over_for_a_disabled_segment(self, there: There, masakari: Masakari):
        there.segments[0]["enabled"] = False
        assert masakari.recovery_state("g1") == "over"


class TestNotifications:
    def test_the_payload_marks_the_host_state_as_certain(self, there: There, masakari: Masakari):
        masakari.notify("g1")
        ((verb, path, body),) = there.writes
        assert (verb, path) == ("POST", "/notifications")
        assert body["notification"]["hostname"] == "g1"
        assert body["notification"]["payload"] == {
            "event": "STOPPED",
            "cluster_status": "OFFLINE",
            "host_status": "NORMAL",
        }

    @pytest.mark.parametrize("status", [1, 500, 502, 504])
    def test_an_unknown_outcome_counts_as_busy_for_a_while(self, there: There, masakari: Masakari, status: int):
        there.write_status = status
        with pytest.raises(ApiError):
            masakari.notify("g1")
        assert masakari.recovery_state("g1") == "busy"
        masakari.doubt_s = 0
        assert masakari.recovery_state("g1") == "due"

    @pytest.mark.parametrize("status", [400, 409, 503])
    def test_a_rejected_notification_stays_due(self, there: There, masakari: Masakari, status: int):
        there.write_status = status
        with pytest.raises(ApiError):
            masakari.notify("g1")
        assert masakari.recovery_state("g1") == "due"

    def test_an_unsent_notification_is_not_in_doubt(self, there: There):
        gone = Masakari(there.config, "http://127.0.0.1:1")
        with pytest.raises(ApiError):
            gone.notify("g1")
        assert gone.in_doubt == {}

    def test_rearm_clears_on_maintenance(self, there: There, masakari: Masakari):
        assert masakari.rearm(G1)
        assert there.writes == []
        assert masakari.rearm({**G1, "on_maintenance": True})
        assert there.writes == [("PUT", "/segments/s/hosts/u1", {"host": {"on_maintenance": False}})]

    def test_rearm_is_deferred_on_a_conflict(self, there: There, masakari: Masakari):
        there.write_status = 409
        assert not masakari.rearm({**G1, "on_maintenance": True})


class TestInstanceHa:
    """The daemon's handling of a failed host. `decide` is the same with and without Masakari."""

    @pytest.fixture
    def program(self, there: There) -> instance_ha.Program:
        return instance_ha.Program(there.config)

    def seen(self, program: instance_ha.Program) -> Compute:
        program.hosts["g1"].missed, program.hosts["g1"].fenced = 6, True
        return program.compute("g1", program.hosts["g1"], {"forced_down": True, "status": "enabled"})

    def move(self, program: instance_ha.Program) -> None:
        found = self.seen(program)
        for action in decide([found, Compute("g2", answers=True)], 2):
            program.carry_out(action, found)

    def verbs(self, there: There) -> list[str]:
        return [f"{verb} {path}" for verb, path, _ in there.writes]

    def test_notifies_once_and_does_not_evacuate(self, there: There, program: instance_ha.Program):
        self.move(program)
        assert self.verbs(there) == ["POST /notifications"]
        self.move(program)
        assert self.verbs(there) == ["POST /notifications"]

    def test_all_guests_count_as_moving_while_masakari_is_busy(self, there: There, program: instance_ha.Program):
        there.add_notification("running")
        found = self.seen(program)
        assert (found.waiting, found.moving) == ((), ("a",))
        self.move(program)
        assert there.writes == []

    def test_the_host_is_not_admitted_while_masakari_is_busy(self, there: There, program: instance_ha.Program):
        there.add_notification("running")
        program.hosts["g1"].report = {"boot": "2", "admitted": False, "running": []}
        found = program.compute("g1", program.hosts["g1"], {"forced_down": True, "status": "enabled"})
        assert [action.verb for action in decide([found], 2)] == ["wait"]

    def test_evacuates_the_guests_that_masakari_left(self, there: There, program: instance_ha.Program):
        there.add_notification("error")
        there.hosts[0]["on_maintenance"] = True
        self.move(program)
        assert self.verbs(there) == ["POST /servers/a/action"]

    def test_does_nothing_while_masakari_is_unreachable(self, there: There, program: instance_ha.Program):
        assert program.masakari
        program.masakari.url = "http://127.0.0.1:1"
        self.move(program)
        assert there.writes == []
        assert "cannot query Masakari" in program.unknown["g1"]

    def test_does_not_notify_during_another_evacuation(self, there: There, program: instance_ha.Program):
        just_now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        there.guests.append({**GUEST, "id": "b", "OS-EXT-STS:task_state": "rebuilding", "updated": just_now})
        self.move(program)
        assert there.writes == []

    def test_rearms_a_recovered_host(self, there: There, program: instance_ha.Program):
        there.hosts[0]["on_maintenance"] = True
        program.rearm()
        assert there.writes == [], "the host's state is not known yet"
        program.seen, program.rearmed_at = [Compute("g1", answers=True)], -60
        program.rearm()
        assert self.verbs(there) == ["PUT /segments/s/hosts/u1"]
        assert program.to_rearm == set()

    def test_evacuates_directly_without_masakari(self, there: There):
        program = instance_ha.Program({**there.config, "masakari": None})
        self.move(program)
        assert self.verbs(there) == ["POST /servers/a/action"]


class TestTheCloud:
    def load_cloud(self, tmp_path: Path, more: str, text: str = "lab") -> Cloud:
        file = tmp_path / "cloud.yaml"
        file.write_text((REPOSITORY / f"clouds/{text}.yaml").read_text() + more)
        return load(file, catalogue())

    def masakari_url(self, cloud: Cloud, tmp_path: Path) -> str | None:
        files = catalogue()["instance-ha"].resources(cloud, cloud.host("c1"), Vault(tmp_path / "vault"))
        (config,) = (each for each in files if isinstance(each, File) and each.path.endswith("instance-ha.json"))
        return json.loads(config.content)["masakari"]

    def test_masakari_is_deployed_only_if_named(self, tmp_path: Path):
        without = self.load_cloud(tmp_path, "")
        assert "masakari" not in without.services
        assert self.masakari_url(without, tmp_path) is None
        assert all("masakari" not in [need.target for need in each.needs] for each in without.services.values())
        cloud = self.load_cloud(tmp_path, "services: {masakari: {}}\n")
        assert self.masakari_url(cloud, tmp_path) == "https://10.71.0.10:15868/v1"

    def test_masakari_is_deployed_after_the_compute_hosts(self, tmp_path: Path):
        order = list(self.load_cloud(tmp_path, "services: {masakari: {}}\n").services)
        assert order.index("instance-ha") < order.index("nova-compute") < order.index("masakari")

    def test_masakari_needs_compute_hosts(self, tmp_path: Path):
        lab = (REPOSITORY / "clouds/lab.yaml").read_text()
        file = tmp_path / "cloud.yaml"
        file.write_text(lab.replace("roles: [compute]", "roles: [network]") + "services: {masakari: {}}\n")
        with pytest.raises(SpecError, match=r"services\.masakari: .*role compute"):
            load(file, catalogue())

    def test_the_evacuation_timeout_has_a_safe_minimum(self, tmp_path: Path):
        with pytest.raises(SpecError, match="guest_bound_seconds"):
            self.load_cloud(tmp_path, "services: {masakari: {guest_bound_seconds: 60}}\n")

    def test_an_unknown_option_is_refused(self, tmp_path: Path):
        with pytest.raises(SpecError, match="monitoring_interval"):
            self.load_cloud(tmp_path, "services: {masakari: {monitoring_interval: 5}}\n")
