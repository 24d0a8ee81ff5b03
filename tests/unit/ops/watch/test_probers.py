"""Real prober processes against a real server, through the pipe. Seconds are never asserted tightly."""

from __future__ import annotations

import fcntl
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from fake_cloud import PASSWORD, FakeCloud

from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.errors import DrillError
from fournines.ops.watch import probers as probers_module
from fournines.ops.watch.probers import ContinuousProbers


def plan_of(keystone: FakeCloud, folder: Path, *names: str, **changed: str) -> Plan:
    beats = tuple(Beat(probe=name, interval_s=0.1, deadline_s=2) for name in names)
    return Plan(api=keystone.api(**changed), beats=beats, samples=folder / "samples", continuous=True)


def until(probers: ContinuousProbers, good: Callable[[Sample], bool]) -> list[Sample]:
    """All samples up to the first one that matches."""
    seen: list[Sample] = []
    ends = time.monotonic() + 60
    while not any(map(good, seen)):
        assert time.monotonic() < ends, seen[-3:]
        seen += probers.samples()
    return seen


def until_both(probers: ContinuousProbers, seq: int) -> list[Sample]:
    """On busy cores one probe may be far ahead: without a token, a read fails before sending anything."""
    seen = until(probers, lambda sample: sample.probe == "token" and sample.seq >= seq)
    return seen + until(probers, lambda sample: sample.probe == "read" and sample.seq >= seq)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    folder = tmp_path / "watch"
    folder.mkdir()
    return folder


def test_samples_arrive_and_none_is_stored(keystone: FakeCloud, folder: Path) -> None:
    with ContinuousProbers(plan_of(keystone, folder, "token", "read")) as probers:
        seen = until_both(probers, 20)
        assert {sample.probe for sample in seen} == {"token", "read"}
        assert all(sample.ok for sample in seen if sample.end - sample.intended < 1)
        for name in ("token", "read"):
            numbers = sorted(sample.seq for sample in seen if sample.probe == name)
            assert numbers[:15] == list(range(15)), "none is lost"
        assert (folder / "samples").is_fifo()
        stored = sum(path.stat().st_size for path in folder.iterdir())
        assert stored == 0
        assert PASSWORD not in Path(f"/proc/{probers.pids[0]}/cmdline").read_text()


def test_a_cloud_that_is_down_at_the_start_is_measured(keystone: FakeCloud, folder: Path) -> None:
    keystone.become("refuse")
    with ContinuousProbers(plan_of(keystone, folder, "token", "read")) as probers:
        seen = until_both(probers, 3)
        assert {(sample.probe, sample.error) for sample in seen} == {("token", "refused"), ("read", "no token")}
        keystone.become("up")
        until(probers, lambda sample: sample.probe == "read" and sample.ok)


def test_token_expiry_fails_no_request(keystone: FakeCloud, folder: Path) -> None:
    """The first token expires during the test, and the prober renews it in time."""
    keystone.token_life_s = 8
    with ContinuousProbers(plan_of(keystone, folder, "read")) as probers:
        seen = until(probers, lambda sample: sample.seq >= 100)
    assert len(keystone.tokens) >= 2
    assert not [sample for sample in seen if sample.error == "status 401"]


def test_a_dead_prober_is_an_error(keystone: FakeCloud, folder: Path) -> None:
    with ContinuousProbers(plan_of(keystone, folder, "token")) as probers:
        until(probers, lambda sample: sample.ok)
        os.kill(probers.pids[0], signal.SIGKILL)
        with pytest.raises(DrillError) as caught:
            until(probers, lambda sample: False)
        assert caught.value.code == "PROBER-DIED"


def test_a_stuck_prober_is_an_error(keystone: FakeCloud, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(probers_module, "_STUCK_S", -1.5)
    with ContinuousProbers(plan_of(keystone, folder, "token")) as probers:
        until(probers, lambda sample: sample.ok)
        os.kill(probers.pids[0], signal.SIGSTOP)
        with pytest.raises(DrillError) as caught:
            until(probers, lambda sample: False)
        assert caught.value.code == "PROBER-STUCK"


def test_the_error_log_is_bounded(keystone: FakeCloud, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(probers_module, "_MAX_LOG_BYTES", 1000)
    with ContinuousProbers(plan_of(keystone, folder, "token")) as probers:
        errors = folder / "prober.err"
        for size, left in ((1000, 1000), (1001, 0)):
            errors.write_bytes(b"x" * size)
            probers.samples()
            assert errors.stat().st_size == left


def test_the_folder_is_locked_against_tmpfiles_cleanup(keystone: FakeCloud, folder: Path) -> None:
    """systemd-tmpfiles tries this lock before it removes old files from a folder."""
    descriptor = os.open(folder, os.O_RDONLY)
    with ContinuousProbers(plan_of(keystone, folder, "token")), pytest.raises(BlockingIOError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    os.close(descriptor)


def test_no_prober_outlives_the_context(keystone: FakeCloud, folder: Path) -> None:
    with ContinuousProbers(plan_of(keystone, folder, "token")) as probers:
        (pid,) = probers.pids
    assert not Path(f"/proc/{pid}").exists()


def test_a_missing_ca_file_fails_the_start(keystone: FakeCloud, folder: Path) -> None:
    with pytest.raises(DrillError) as caught:
        ContinuousProbers(plan_of(keystone, folder, "token", ca_file="/nowhere"))
    assert caught.value.code == "PROBER-START-FAILED"
