"""Starting and resuming campaigns with a real state folder and cloud file, without contacting hosts."""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from campaigns import header

from fournines.deploy import stages
from fournines.deploy.inspect import HostView, ServiceView
from fournines.drills.campaign import prepare
from fournines.drills.campaign.folder import Folder
from fournines.drills.campaign.prepare import CampaignCloud
from fournines.drills.campaign.provenance import configuration
from fournines.drills.campaign.run import Limits
from fournines.drills.evidence import BrokenError
from fournines.drills.faults import named
from fournines.drills.windows import Windows
from fournines.drills.workload import Workload
from fournines.errors import DrillError, LockedError
from fournines.events import silent
from fournines.model import load
from fournines.ops.facts import Views
from fournines.services import catalogue
from fournines.state import State

CLOUD = load(Path(__file__).parents[4] / "clouds/lab.yaml", catalogue())


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CampaignCloud:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return CampaignCloud(CLOUD, {}, State(CLOUD.name), silent)


def test_a_resumed_campaign_keeps_its_options(site: CampaignCloud) -> None:
    with pytest.raises(DrillError, match="lab") as caught:
        site.resume()
    assert caught.value.code == "CAMPAIGN-NOT-RESUMABLE"
    now = configuration(stages.stages(CLOUD, site.state.vault()))
    asked = {"drills": 9, "seconds": 28800.0, "faults": ["null"]}
    started = Folder.new(site.state.results, {**header(seed=11), "configuration": now, "asked": asked})
    folder = site.resume()
    assert folder == started
    campaign = site.campaign(folder, lambda outcome: None)
    assert (campaign.choice.seed, campaign.limits.drills, campaign.limits.seconds) == (11, 9, 28800.0)
    assert [kind.as_json() for kind in campaign.choice.kinds] == header()["kinds"]
    with site.state.lock("up"), pytest.raises(LockedError):
        site.resume()


@pytest.mark.parametrize("missing", ["seed", "kinds"])
def test_a_campaign_cannot_resume_without_seed_or_kinds(site: CampaignCloud, missing: str) -> None:
    folder = Folder.new(site.state.results, {key: value for key, value in header().items() if key != missing})
    with pytest.raises(BrokenError) as caught:
        site.campaign(folder, lambda outcome: None)
    assert caught.value.code == "EVIDENCE-INVALID"


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        (
            {"connections": "kept", "probes": ["create-to-answer"], "focus": "nova", "workload": True, "seed": 7},
            ("kept", ("create-to-answer",), "nova", Workload(8)),
        ),
        ({}, ("fresh", (), None, None)),
    ],
)
def test_a_resumed_campaign_keeps_its_connection_mode_and_probes(
    written: dict[str, Any], meant: tuple[Any, ...], site: CampaignCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls: list[Any] = []

    def drill(*args: object) -> None:
        calls.append(args[-4:])

    monkeypatch.setattr(prepare, "drill", drill)
    now = configuration(stages.stages(CLOUD, site.state.vault()))
    asked = {"drills": 9, "seconds": None, "faults": ["null"]}
    Folder.new(site.state.results, {**header(), "configuration": now, "asked": asked, **written})
    folder = site.resume()
    campaign = site.campaign(folder, lambda outcome: None)
    planned = campaign.choice.planned(1)
    campaign.drill(planned, folder.begin(planned, "D"))
    assert (folder.header.connections, calls) == (meant[0], [meant])


def test_a_drill_waits_for_the_clouds_lock(site: CampaignCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """A `nines apply` between two drills must not end the campaign."""
    held = [LockedError("lab is locked by nines apply (pid 7)")] * 3

    def drill(*args: object) -> None:
        if held:
            raise held.pop()

    monkeypatch.setattr(prepare, "drill", drill)
    monkeypatch.setattr(prepare, "_LOCK_POLL_S", 0)
    folder = Folder.new(site.state.results, {**header(), "asked": {"drills": 9, "seconds": None}})
    campaign = site.campaign(folder, lambda outcome: None)
    planned = campaign.choice.planned(1)
    campaign.drill(planned, folder.begin(planned, "D"))
    assert not held
    held.append(LockedError("lab is locked by nines apply (pid 7)"))
    monkeypatch.setattr(prepare, "_LOCK_WAIT_S", 0)
    with pytest.raises(LockedError):
        campaign.drill(planned, folder.begin(campaign.choice.planned(2), "D"))


def test_a_drill_is_abandoned_if_the_cloud_file_changes_while_it_waits(
    site: CampaignCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    tried: list[object] = []

    def drill(*args: object) -> None:
        tried.append(args)
        raise LockedError("lab is locked by nines apply (pid 7)")

    monkeypatch.setattr(prepare, "drill", drill)
    monkeypatch.setattr(prepare, "_LOCK_POLL_S", 0)
    folder = Folder.new(site.state.results, {**header(), "asked": {"drills": 9, "seconds": None}})
    campaign = site.campaign(folder, lambda outcome: None, lambda: len(tried) == 2)
    planned = campaign.choice.planned(1)
    with pytest.raises(DrillError) as caught:
        campaign.drill(planned, folder.begin(planned, "D"))
    assert (caught.value.code, len(tried)) == ("CAMPAIGN-CONFIG-CHANGED", 2)


def test_a_campaign_waits_for_health_as_long_as_drills_do(site: CampaignCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """The timeout grows on slow cores."""
    unhealthy = {host.name: HostView(False, "boots", {}) for host in CLOUD.hosts}
    services = {name: ServiceView(None, None, "") for name in CLOUD.services}
    looks = iter([unhealthy, {name: HostView(True, "", services) for name in unhealthy}])

    def seen(*args: object, **more: object) -> Views:
        return next(looks)

    def slow(*args: object) -> float:
        return 1e-7

    def started(*args: object) -> None:
        raise InterruptedError("the cloud became healthy, and the campaign went on to gather facts")

    monkeypatch.setattr(prepare, "inspect", seen)
    monkeypatch.setattr(prepare, "Windows", lambda: Windows(healthy=1e-6))
    monkeypatch.setattr(prepare, "now", slow)
    monkeypatch.setattr(prepare, "gather", started)
    with pytest.raises(InterruptedError):
        site.begin("", Limits(1, None), 7, ["null"], double=False)


@pytest.fixture
def healthy(site: CampaignCloud, monkeypatch: pytest.MonkeyPatch) -> CampaignCloud:
    """A healthy cloud whose hosts support every fault."""

    def nothing(*args: object) -> dict[str, Any]:
        return {}

    for name in ("_await_healthy", "_check_target"):
        monkeypatch.setattr(CampaignCloud, name, nothing)
    for name in ("gather", "versions", "predicted"):
        monkeypatch.setattr(prepare, name, nothing)
    return site


def test_requested_classes_still_alternate_after_a_resume(healthy: CampaignCloud) -> None:
    healthy.begin("", Limits(40, None), 7, [], double=False, classes=["a", "vswitch-failure"], focus="nova")
    assert healthy.resume().header.focus == "nova"
    choice = healthy.campaign(healthy.resume(), lambda outcome: None).choice
    drawn = [choice.planned(number) for number in range(1, 41)]
    assert Counter(named(each.fault).aimed(each.target).letter for each in drawn) == {"A": 20, "S": 20}


def test_a_requested_class_without_a_possible_fault_is_an_error(healthy: CampaignCloud) -> None:
    with pytest.raises(DrillError, match="class vswitch-failure ") as caught:
        healthy.begin("", Limits(40, None), 7, ["osd-kill"], double=False, classes=["O", "S"])
    assert caught.value.code == "CAMPAIGN-NO-FAULTS"
    assert Folder.resumable(healthy.state.results) is None


def test_a_campaign_cannot_resume_with_another_configuration(site: CampaignCloud) -> None:
    folder = Folder.new(site.state.results, {**header(), "configuration": "0" * 64})
    with pytest.raises(DrillError, match=folder.path.name) as caught:
        site.resume()
    assert caught.value.code == "CAMPAIGN-CONFIG-CHANGED"
