"""Resuming on a real state folder and a real cloud file; no host is asked."""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from campaigns import about

from fournines.deploy import stages
from fournines.deploy.inspect import HostView, ServiceView
from fournines.drills.campaign import prepare
from fournines.drills.campaign.folder import Folder
from fournines.drills.campaign.prepare import Site
from fournines.drills.campaign.provenance import configuration
from fournines.drills.campaign.run import Asked
from fournines.drills.faults import named
from fournines.drills.windows import Windows
from fournines.errors import DrillError, LockedError
from fournines.events import silent
from fournines.model import load
from fournines.ops.facts import Views
from fournines.services import catalogue
from fournines.state import State

CLOUD = load(Path(__file__).parents[4] / "clouds/lab.yaml", catalogue())


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return Site(CLOUD, {}, State(CLOUD.name), silent)


def test_what_is_resumed_goes_on_as_it_was_begun(site: Site) -> None:
    with pytest.raises(DrillError, match="no campaign of lab waits"):
        site.resume()
    now = configuration(stages.stages(CLOUD, site.state.vault()))
    asked = {"drills": 9, "seconds": 28800.0, "faults": ["null"]}
    begun = Folder.new(site.state.results, {**about(seed=11), "configuration": now, "asked": asked})
    folder = site.resume()
    assert folder == begun
    campaign = site.campaign(folder, lambda outcome: None)
    assert (campaign.choice.seed, campaign.asked.drills, campaign.asked.seconds) == (11, 9, 28800.0)
    assert [kind.as_json() for kind in campaign.choice.kinds] == about()["kinds"]
    with site.state.lock("up"), pytest.raises(LockedError):
        site.resume()


@pytest.mark.parametrize(
    ("written", "meant"),
    [({"connections": "kept", "probes": ["create-to-answer"]}, ("kept", ["create-to-answer"])), ({}, ("fresh", ()))],
)
def test_clients_connect_and_probe_as_when_it_was_begun(
    written: dict[str, Any], meant: tuple[str, Any], site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    told: list[Any] = []

    def drill(*words: object) -> None:
        told.append(words[-2:])

    monkeypatch.setattr(prepare, "drill", drill)
    now = configuration(stages.stages(CLOUD, site.state.vault()))
    asked = {"drills": 9, "seconds": None, "faults": ["null"]}
    Folder.new(site.state.results, {**about(), "configuration": now, "asked": asked, **written})
    folder = site.resume()
    campaign = site.campaign(folder, lambda outcome: None)
    planned = campaign.choice.planned(1)
    campaign.drill(planned, folder.begin(planned, "D"))
    assert (folder.connections, told) == (meant[0], [meant])


def test_a_drill_waits_for_whoever_holds_the_cloud(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """Who applied a change between two drills had ended the campaign."""
    held = [LockedError("another run works on the cloud lab: nines apply (pid 7)")] * 3

    def drill(*words: object) -> None:
        if held:
            raise held.pop()

    monkeypatch.setattr(prepare, "drill", drill)
    monkeypatch.setattr(prepare, "_ASK_S", 0)
    folder = Folder.new(site.state.results, {**about(), "asked": {"drills": 9, "seconds": None}})
    campaign = site.campaign(folder, lambda outcome: None)
    planned = campaign.choice.planned(1)
    campaign.drill(planned, folder.begin(planned, "D"))
    assert not held
    held.append(LockedError("another run works on the cloud lab: nines apply (pid 7)"))
    monkeypatch.setattr(prepare, "_HELD_S", 0)
    with pytest.raises(LockedError):
        campaign.drill(planned, folder.begin(campaign.choice.planned(2), "D"))


def test_no_drill_is_made_of_a_cloud_that_was_changed_while_it_waited(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    tried: list[object] = []

    def drill(*words: object) -> None:
        tried.append(words)
        raise LockedError("another run works on the cloud lab: nines apply (pid 7)")

    monkeypatch.setattr(prepare, "drill", drill)
    monkeypatch.setattr(prepare, "_ASK_S", 0)
    folder = Folder.new(site.state.results, {**about(), "asked": {"drills": 9, "seconds": None}})
    campaign = site.campaign(folder, lambda outcome: None, lambda: len(tried) == 2)
    planned = campaign.choice.planned(1)
    with pytest.raises(DrillError, match="the cloud file was changed"):
        campaign.drill(planned, folder.begin(planned, "D"))
    assert len(tried) == 2


def test_a_campaign_waits_for_health_as_long_as_drills_do(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """Longer on slow cores."""
    sick = {host.name: HostView(False, "boots", {}) for host in CLOUD.hosts}
    services = {name: ServiceView(None, None, "") for name in CLOUD.services}
    looks = iter([sick, {name: HostView(True, "", services) for name in sick}])

    def seen(*words: object, **more: object) -> Views:
        return next(looks)

    def slow(*words: object) -> float:
        return 1e-7

    def begun(*words: object) -> None:
        raise InterruptedError("all was well, and the campaign looks at the cloud")

    monkeypatch.setattr(prepare, "inspect", seen)
    monkeypatch.setattr(prepare, "Windows", lambda: Windows(healthy=1e-6))
    monkeypatch.setattr(prepare, "now", slow)
    monkeypatch.setattr(prepare, "look", begun)
    with pytest.raises(InterruptedError):
        site.begin("", Asked(1, None), 7, ["null"], double=False)


@pytest.fixture
def healthy(site: Site, monkeypatch: pytest.MonkeyPatch) -> Site:
    """Whose hosts can suffer all."""

    def nothing(*words: object) -> dict[str, Any]:
        return {}

    for name in ("_await_healthy", "_able"):
        monkeypatch.setattr(Site, name, nothing)
    for name in ("look", "versions", "predicted"):
        monkeypatch.setattr(prepare, name, nothing)
    return site


def test_classes_that_were_asked_for_take_turns_also_when_resumed(healthy: Site) -> None:
    healthy.begin("", Asked(40, None), 7, [], double=False, classes=["a", "S"])
    choice = healthy.campaign(healthy.resume(), lambda outcome: None).choice
    drawn = [choice.planned(number) for number in range(1, 41)]
    assert Counter(named(each.fault).aimed(each.target).letter for each in drawn) == {"A": 20, "S": 20}


def test_a_class_of_which_nothing_can_be_drilled_is_not_passed_over(healthy: Site) -> None:
    with pytest.raises(DrillError, match="nothing of class S can be drilled here"):
        healthy.begin("", Asked(40, None), 7, ["osd-kill"], double=False, classes=["O", "S"])
    assert Folder.unended(healthy.state.results) is None


def test_results_of_two_configurations_do_not_add_up(site: Site) -> None:
    Folder.new(site.state.results, {**about(), "configuration": "0" * 64})
    with pytest.raises(DrillError, match="another configuration"):
        site.resume()
