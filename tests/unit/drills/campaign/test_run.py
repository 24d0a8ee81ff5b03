"""Campaigns on real folders, with a fake drill that writes a report and injects nothing."""

from __future__ import annotations

import datetime as dt
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from campaigns import choice, passing_drill, report, started, write_report

from fournines.drills.campaign.choice import Planned
from fournines.drills.campaign.folder import DrillFolder, Folder
from fournines.drills.campaign.outcome import Outcome
from fournines.drills.campaign.run import BACKOFF_S, MAX_INCONCLUSIVE, MIN_FREE_BYTES, Campaign, Ending, Limits
from fournines.drills.evidence import BrokenError
from fournines.drills.forecast import Forecast
from fournines.drills.heal_guard import always_healed
from fournines.errors import DrillError, HostError, LockedError

Drill = Callable[[Planned, DrillFolder], None]


class Recorder:
    """Records a campaign's calls to its injected functions."""

    def __init__(self) -> None:
        self.healed: list[tuple[str, str]] = []
        self.outcomes: list[Outcome] = []
        self.pauses: list[float] = []
        self.now = 0.0

    def of(self, folder: Folder, drill: Drill, drills: int | None = None, seconds: float | None = None) -> Campaign:
        return Campaign(
            folder=folder,
            choice=choice(folder.header.seed),
            limits=Limits(drills, seconds),
            drill=drill,
            heal=lambda fault, target: self.healed.append((fault, target)),
            on_outcome=self.outcomes.append,
            clock=lambda: self.now,
            pause=self.pauses.append,
        )


def scripted(*what: dict[str, Any] | BaseException) -> Drill:
    """A drill that writes, or raises, the next of these on each call."""
    left = list(what)

    def drill(planned: Planned, folder: DrillFolder) -> None:
        turn = left.pop(0)
        if isinstance(turn, BaseException):
            raise turn
        write_report(folder, turn)

    return drill


def ended(folder: Folder) -> str | None:
    file = folder.path / "end.json"
    return json.loads(file.read_text())["why"] if file.exists() else None


def test_runs_the_requested_number_of_drills(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    ending = recorder.of(folder, passing_drill, drills=6)()
    assert (ending.how, ended(folder)) == ("done", "drill count reached")
    assert [outcome.number for outcome in recorder.outcomes] == [1, 2, 3, 4, 5, 6]
    assert ending.exit_code(recorder.outcomes) == 0
    assert (tmp_path / "latest").resolve() == folder.path
    planned = [choice().planned(number) for number in range(1, 7)]
    drills = sorted(path.name for path in (folder.path / "drills").iterdir())
    assert drills == [f"{each.number:04}-{each.fault}" for each in planned]
    for drill, each in zip(folder.drills, planned, strict=True):
        plan = json.loads((drill.path / "plan.json").read_text())
        assert {key: plan[key] for key in ("number", "fault", "target", "speed", "delay_s", "hold_s")} == {
            "number": each.number,
            "fault": each.fault,
            "target": each.target,
            "speed": each.speed,
            "delay_s": each.delay_s,
            "hold_s": each.hold_s,
        }
        assert plan["letter"] in ("-", "O", "D", "Q")
    assert Folder.resumable(tmp_path) is None, "an ended campaign cannot be resumed"


def test_the_forecast_is_added_to_the_plan_and_no_key_is_lost(tmp_path: Path) -> None:
    drill = started(tmp_path).begin(choice().planned(1), "D")
    before = json.loads((drill.path / "plan.json").read_text())
    forecast = Forecast(("c2",), ("control",), (), "X")
    drill.record_forecast(forecast)
    assert (drill.path / "plan.json").read_text() == json.dumps(before | forecast.as_json(), indent=1) + "\n"


def test_ends_at_the_time_limit(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()

    def slow(planned: Planned, drill: DrillFolder) -> None:
        passing_drill(planned, drill)
        recorder.now += 100

    assert "time limit" in recorder.of(folder, slow, seconds=250)().why
    assert len(recorder.outcomes) == 3, "a running drill is completed"


def test_a_violation_ends_the_campaign_and_leaves_the_cloud_untouched(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    ending = recorder.of(folder, scripted(report(), report("fail", void="the prober stalled")), drills=9)()
    assert (ending.how, ending.exit_code(recorder.outcomes)) == ("violation", 1)
    assert ended(folder) == ending.why
    assert ending.why.startswith("violation: drill 2, ")
    assert "one-vip-holder: c1 and c2" in ending.why
    assert recorder.healed == []


def test_a_resume_finds_a_violation_recorded_just_before_a_kill(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    write_report(folder.begin(choice().planned(1), "D"), report("fail"))
    ending = recorder.of(folder, passing_drill, drills=9)()
    assert (ending.how, recorder.outcomes) == ("violation", [])
    assert ended(folder) == ending.why


@pytest.mark.parametrize(
    ("inconclusive", "result"),
    [
        (report("unknown"), "unknown"),
        (report(void="the prober was late"), "void"),
        (DrillError("the baseline is not clean"), "error"),
        (HostError("c1", "timed out after 60 s"), "error"),
    ],
)
def test_three_consecutive_inconclusive_drills_stop_the_campaign(
    tmp_path: Path, inconclusive: dict[str, Any] | BaseException, result: str
) -> None:
    folder, recorder = started(tmp_path), Recorder()
    script = scripted(inconclusive, inconclusive, report(), inconclusive, inconclusive, inconclusive)
    ending = recorder.of(folder, script, drills=9)()
    assert [outcome.result for outcome in recorder.outcomes] == [result, result, "ok", result, result, result]
    assert ending.how == "stopped"
    assert ending.why.startswith(f"{MAX_INCONCLUSIVE} consecutive")
    assert all(f"{number} {result}: " in ending.why for number in (4, 5, 6))
    assert ending.exit_code(recorder.outcomes) == 1
    assert recorder.pauses == [*BACKOFF_S, *BACKOFF_S], "a transient cause may clear before the third drill"
    assert ended(folder) is None, "it can be resumed"
    errors = sum(outcome.result == "error" for outcome in recorder.outcomes)
    assert len(recorder.healed) == errors, "every drill without a report is healed"
    again = Recorder()
    resumed = Folder.resumable(tmp_path)
    assert resumed == folder
    assert again.of(folder, passing_drill, drills=9)().how == "done"
    assert [outcome.number for outcome in again.outcomes] == [7, 8, 9]


def test_stops_when_disk_space_is_low(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder, recorder = started(tmp_path), Recorder()
    left = [MIN_FREE_BYTES + 1, MIN_FREE_BYTES - 1]

    def disk_usage(path: Path) -> SimpleNamespace:
        return SimpleNamespace(free=left.pop(0))

    monkeypatch.setattr(shutil, "disk_usage", disk_usage)
    ending = recorder.of(folder, passing_drill, drills=9)()
    assert (ending.how, len(recorder.outcomes)) == ("stopped", 1)
    assert "1.0 GB" in ending.why
    assert ended(folder) is None, "it can be resumed"


def test_stops_when_the_cloud_file_changes_between_drills(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    campaign = replace(recorder.of(folder, passing_drill, drills=9), changed=lambda: len(recorder.outcomes) == 2)
    ending = campaign()
    assert (ending.how, "cloud file" in ending.why) == ("stopped", True)
    assert ended(folder) is None, "it can be resumed if the configuration is in fact the same"


def test_stops_when_the_cloud_file_changes_during_a_pause(tmp_path: Path) -> None:
    """The cloud is unlocked during a pause, for up to five minutes."""
    folder, recorder = started(tmp_path), Recorder()
    campaign = recorder.of(folder, scripted(DrillError("not healthy"), report()), drills=9)
    assert replace(campaign, changed=lambda: bool(recorder.pauses))().how == "stopped"
    assert len(recorder.outcomes) == 1


def test_exit_code_is_7_without_a_conclusive_drill(tmp_path: Path) -> None:
    recorder = Recorder()
    ending = recorder.of(started(tmp_path), scripted(report(void="late"), report("unknown")), drills=2)()
    assert ending.exit_code(recorder.outcomes) == 7
    assert Ending("stopped", "").exit_code([]) == 7


def test_exit_code_is_1_with_an_inconclusive_audit(tmp_path: Path) -> None:
    recorder = Recorder()
    ending = recorder.of(started(tmp_path), scripted(report(), report("unknown")), drills=2)()
    assert (ending.how, ending.exit_code(recorder.outcomes)) == ("done", 1)


def test_an_interrupted_drill_is_recorded_and_replaced(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    with pytest.raises(KeyboardInterrupt):
        recorder.of(folder, scripted(report(), KeyboardInterrupt("SIGTERM")), drills=4)()
    assert folder.drills[1].outcome
    assert json.loads((folder.drills[1].path / "error.json").read_text())["kind"] == "KeyboardInterrupt"
    assert ended(folder) is None
    recorder.of(folder, passing_drill, drills=4)()
    assert [outcome.number for outcome in recorder.outcomes] == [1, 3, 4, 5]
    assert recorder.healed == [], "the drill healed itself"


def test_a_failed_heal_does_not_mask_an_interrupt(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()

    def heal() -> None:
        raise HostError("c1", "timed out after 60 s")

    def drill(planned: Planned, drill: DrillFolder) -> None:
        with always_healed(heal):
            os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(10)

    with pytest.raises(KeyboardInterrupt) as interrupt:
        recorder.of(folder, drill, drills=4)()
    assert "c1: timed out after 60 s" in str(interrupt.value.__cause__)
    recorder.of(folder, passing_drill, drills=2)()
    assert recorder.healed == [(choice().planned(1).fault, choice().planned(1).target)], "the resume heals first"


def test_a_bug_in_a_drill_saves_a_traceback_and_the_campaign_continues(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    assert recorder.of(folder, scripted(ZeroDivisionError("by zero"), report()), drills=2)().how == "done"
    first, second = recorder.outcomes
    assert (first.result, second.result) == ("error", "ok")
    assert first.why.startswith("ZeroDivisionError: by zero")
    assert "defect.txt" in first.why
    assert "in drill" in (folder.drills[0].path / "defect.txt").read_text()
    assert len(recorder.healed) == 1


def test_one_process_at_a_time(tmp_path: Path) -> None:
    folder = started(tmp_path)

    def nested(planned: Planned, drill: DrillFolder) -> None:
        with pytest.raises(LockedError) as caught:
            Recorder().of(folder, passing_drill, drills=1)()
        assert (caught.value.code, folder.path.name in caught.value.message) == ("CAMPAIGN-LOCKED", True)
        passing_drill(planned, drill)

    assert Recorder().of(folder, nested, drills=1)().how == "done"


def test_the_newest_unfinished_campaign_is_resumed(tmp_path: Path) -> None:
    assert Folder.resumable(tmp_path) is None
    old, newer, newest = started(tmp_path, 1), started(tmp_path, 2), started(tmp_path, 3)
    newest.end("drill count reached")
    (tmp_path / "20991231T000000Z-power-loss").mkdir()
    (tmp_path / "20991231T000001Z-prove").mkdir()  # killed before it wrote campaign.json
    assert Folder.resumable(tmp_path) == newer != old


SLOW = """
import sys, time
from pathlib import Path
sys.path.insert(0, {here!r})
from campaigns import passing_drill
from test_run import Recorder
from fournines.drills.campaign.folder import Folder

def drill(planned, folder):
    print(planned.number, flush=True)
    if planned.number == 3:
        time.sleep(60)
    passing_drill(planned, folder)

Recorder().of(Folder(Path({folder!r})), drill, drills=5)()
"""


def in_third_drill(folder: Folder) -> subprocess.Popen[str]:
    """A separate process that is in the middle of a campaign's third drill."""
    program = SLOW.format(here=str(Path(__file__).parent), folder=str(folder.path))
    process = subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True)
    assert process.stdout
    assert [process.stdout.readline() for _ in range(3)] == ["1\n", "2\n", "3\n"]
    return process


def test_kill_9_and_resume(tmp_path: Path) -> None:
    folder = started(tmp_path)
    with in_third_drill(folder) as process:
        with pytest.raises(LockedError):
            Recorder().of(folder, passing_drill, drills=5)()
        process.kill()
    assert folder.drills[2].outcome is None
    resumed = Folder.resumable(tmp_path)
    assert resumed
    recorder = Recorder()
    assert recorder.of(resumed, passing_drill, drills=5)().how == "done"
    assert recorder.healed == [(choice().planned(3).fault, choice().planned(3).target)], "the resume heals first"
    assert [outcome.number for outcome in recorder.outcomes] == [4, 5, 6]
    results = [(outcome.number, outcome.result) for outcome in resumed.outcomes]
    assert results == [(1, "ok"), (2, "ok"), (3, "error"), (4, "ok"), (5, "ok"), (6, "ok")]
    uninterrupted = [choice().planned(number).fault for number in range(1, 7)]
    assert [outcome.fault for outcome in resumed.outcomes] == uninterrupted


def test_a_resume_reads_no_samples(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    finished, killed = (folder.begin(choice().planned(number), "D") for number in (1, 2))
    write_report(finished, report())
    for drill in (finished, killed):
        for name in ("samples.jsonl", "faults.jsonl"):
            (drill.path / name).mkdir()  # reading it would fail, also as root
    assert recorder.of(folder, passing_drill, drills=2)().how == "done"
    assert [outcome.result for outcome in folder.outcomes] == ["ok", "error", "ok"]


@pytest.mark.parametrize(("text", "code"), [("{", "EVIDENCE-CORRUPT"), ("{}", "EVIDENCE-INVALID")])
def test_a_broken_report_stops_a_resume(tmp_path: Path, text: str, code: str) -> None:
    """The report may have recorded a violation."""
    folder, recorder = started(tmp_path), Recorder()
    drill = folder.begin(choice().planned(1), "D")
    drill.results.report.write_text(text)
    with pytest.raises(BrokenError) as caught:
        recorder.of(folder, passing_drill, drills=2)()
    assert (caught.value.code, recorder.outcomes) == (code, [])
    assert f"{drill.path}: report.json" in caught.value.message


def test_time_between_a_kill_and_the_resume_does_not_count(tmp_path: Path) -> None:
    """Killed after an hour, ten hours ago."""
    folder, recorder = started(tmp_path), Recorder()
    drill = folder.begin(choice().planned(1), "D")
    begin, killed = time.time() - 11 * 3600, time.time() - 10 * 3600 + 1
    (drill.path / "samples.jsonl").write_text("{}\n")
    at = dt.datetime.fromtimestamp(begin, dt.UTC).isoformat()
    (drill.path / "plan.json").write_text(json.dumps({**drill.plan.model_dump(), "at": at}))
    os.utime(drill.path / "plan.json", (begin, begin))
    os.utime(drill.path / "samples.jsonl", (killed, killed))

    def slow(planned: Planned, drill: DrillFolder) -> None:
        passing_drill(planned, drill)
        recorder.now += 3600

    assert "time limit" in recorder.of(folder, slow, seconds=8 * 3600)().why
    assert next(folder.outcomes).seconds == pytest.approx(3601, abs=0.1)
    assert len(recorder.outcomes) == 7


def test_a_report_is_synced_before_it_is_renamed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a power loss could leave an empty report, and the campaign could not resume."""
    drill = started(tmp_path).begin(choice().planned(1), "D")
    synced: list[bool] = []

    def fsync(file: int) -> None:
        synced.append((drill.path / "report.json").exists())

    monkeypatch.setattr(os, "fsync", fsync)
    write_report(drill, report())
    assert synced == [False]


def test_a_half_created_drill_folder_is_ignored(tmp_path: Path) -> None:
    folder, recorder = started(tmp_path), Recorder()
    (folder.path / "drills/.new").mkdir(parents=True)
    (folder.path / "drills/.new/plan.json").write_text("{")
    recorder.of(folder, passing_drill, drills=1)()
    assert [outcome.number for outcome in recorder.outcomes] == [1]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_stops_the_campaign_resumably(tmp_path: Path, number: signal.Signals) -> None:
    folder = started(tmp_path)
    with in_third_drill(folder) as process:
        os.kill(process.pid, number)
        assert process.wait(30) != 0
    assert [outcome.result for outcome in folder.outcomes] == ["ok", "ok", "error"]
    assert ended(folder) is None
