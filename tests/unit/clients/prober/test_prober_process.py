"""The real prober process against a real server over loopback TLS: measured outages bracket the injected ones.

Durations are never asserted tightly, since this machine may be busy. The bracket must hold at any speed.
"""

from __future__ import annotations

import json
import os
import signal
import time
from itertools import pairwise
from pathlib import Path

import pytest
from fake_cloud import PASSWORD, FakeCloud, Mode

from fournines.clients.prober import samples as sampled
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.clients.probes import Connections
from fournines.drills.fleet import ProbeFleet
from fournines.drills.outages import outages
from fournines.errors import DrillError


def plan_of(
    keystone: FakeCloud,
    folder: Path,
    *names: str,
    deadline: float = 1,
    connections: Connections = "fresh",
    **changed: str,
) -> Plan:
    beats = tuple(Beat(probe=name, interval_s=0.05, deadline_s=deadline) for name in names or ("token",))
    return Plan(api=keystone.api(**changed), beats=beats, samples=folder / "samples.jsonl", connections=connections)


def await_samples(fleet: ProbeFleet, count: int, error: str | None = "any") -> list[Sample]:
    """Wait for `count` new samples with this error; None means successful ones."""
    seen: list[Sample] = []
    until = time.monotonic() + 120
    while sum(error in ("any", sample.error) for sample in seen) < count:
        assert time.monotonic() < until, f"{len(seen)} of {count} samples"
        seen += fleet.new_samples()
        time.sleep(0.02)
    return seen


KINDS: dict[Mode, str] = {"refuse": "refused", "hang": "deadline", "error": "status 503"}


def test_the_outages_bracket_the_truth(keystone: FakeCloud, tmp_path: Path) -> None:
    # Longer than a busy machine's stalls, which would count as outages too.
    plan = plan_of(keystone, tmp_path, deadline=3)
    truth: list[tuple[Mode, float, float, float, float]] = []
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 10)
        for mode, kind in KINDS.items():
            down = keystone.become(mode)
            await_samples(fleet, 10, kind)
            up = keystone.become("up")
            truth.append((mode, *down, *up))
            await_samples(fleet, 30, None)  # enough successes to separate the three outages
        fleet.stop()
    everything = sampled.read(plan.samples)
    # Latency counts from the scheduled start, and so do outages.
    slack = max(sample.latency for sample in everything if sample.ok)
    slack += max(sample.start - sample.intended for sample in everything)
    for mode, down_from, down_by, up_from, up_by in truth:
        found = [outage for outage in outages(everything) if down_from - slack <= outage.first_bad < up_by]
        assert found, mode
        outage = max(found, key=lambda outage: outage.lower_s)
        assert outage.upper_s is not None
        # The server was certainly down from down_by to up_from, and at most from the first pending request to up_by.
        assert outage.upper_s >= up_from - down_by
        # Timeouts of later requests come from this machine's own slowness.
        late = [sample.intended for sample in everything if sample.error == "deadline" and sample.intended > up_by]
        end = max([up_by, *(start for start in late if start <= outage.last_bad)])
        assert 0 < outage.lower_s <= end - down_from + slack
        during = {sample.error for sample in everything if down_by < sample.start < up_from and not sample.ok}
        # Empty if requests that were already pending supplied all ten failures.
        assert during <= {KINDS[mode]}, mode


def test_the_prober_is_open_loop_and_skips_no_request(keystone: FakeCloud, tmp_path: Path) -> None:
    plan = plan_of(keystone, tmp_path, "token", "read", "write")
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 10)
        keystone.become("hang")
        time.sleep(1)
        keystone.become("up")
        await_samples(fleet, 30)
        noise = fleet.stop()
        t0 = fleet.t0
    everything = sampled.read(plan.samples)
    assert noise.open_max >= 10, "a closed loop would have waited for each answer"
    assert noise.starts == len(everything)
    for index, beat in enumerate(plan.beats):
        mine = [sample for sample in everything if sample.probe == beat.probe]
        assert [sample.seq for sample in mine] == list(range(len(mine)))
        offset = beat.interval_s * index / len(plan.beats)
        for sample in mine:
            assert sample.intended == pytest.approx(t0 + offset + sample.seq * beat.interval_s, abs=1e-4)
            assert sample.start >= sample.intended - 1e-3
            assert sample.ok == (sample.error is None)
    acks = {sample.ack for sample in everything if sample.ack}
    assert acks <= keystone.tables.ids("write")
    answered = [sample for sample in everything if sample.ok or sample.detail == "responded after the deadline"]
    assert len(acks) == sum(sample.probe == "write" for sample in answered)


@pytest.mark.parametrize("after_s", [0.0, 1.2], ids=["at once", "late"])
def test_an_infrequent_probe_follows_up_an_error(after_s: float, keystone: FakeCloud, tmp_path: Path) -> None:
    keystone.error_after_s = after_s
    interval = 6.0
    beat = Beat(probe="token", interval_s=interval, deadline_s=5)
    plan = Plan(api=keystone.api(), beats=(beat,), samples=tmp_path / "samples.jsonl")
    with ProbeFleet(plan) as fleet:

        def regular(sample: Sample) -> bool:
            turn = (sample.intended - fleet.t0) / interval
            return abs(turn - round(turn)) < 1e-4

        keystone.become("error")
        # On a busy machine a request may time out instead, and a timeout is not followed up.
        while all(regular(sample) for sample in await_samples(fleet, 1, "status 503")):
            pass
        keystone.become("up")
        await_samples(fleet, 2, None)
        fleet.stop()
    taken = sorted(sampled.read(plan.samples), key=lambda sample: sample.intended)
    assert [sample.seq for sample in taken] == list(range(len(taken)))
    turns = [round((sample.intended - fleet.t0) / interval) for sample in taken if regular(sample)]
    assert turns == list(range(len(turns))), "follow-ups do not shift the schedule"
    assert all(regular(sample) for before, sample in pairwise(taken) if before.ok and before.latency < 1)


def test_a_hung_api_gets_exactly_three_follow_ups(keystone: FakeCloud, tmp_path: Path) -> None:
    """Otherwise a few lost requests look like an outage of two intervals."""
    beat = Beat(probe="token", interval_s=5, deadline_s=3)
    plan = Plan(api=keystone.api(), beats=(beat,), samples=tmp_path / "samples.jsonl")
    with ProbeFleet(plan) as fleet:
        while await_samples(fleet, 1, None)[-1].latency > 0.5:
            pass
        keystone.become("hang")
        seen = await_samples(fleet, 6, "deadline")
        keystone.become("up")
        fleet.stop()
    turns = [(sample.intended - fleet.t0) / beat.interval_s for sample in seen if not sample.ok]
    assert [abs(turn - round(turn)) > 1e-4 for turn in turns[:6]] == [False, True, True, True, False, False]


@pytest.mark.parametrize(("mode", "again"), [("dark", True), ("hang", False)])
def test_an_unreachable_guest_gets_follow_ups_and_a_slow_one_does_not(
    mode: Mode, again: bool, keystone: FakeCloud, tmp_path: Path
) -> None:
    """Follow-ups tell an outage of 3 s from one of 7 s. They overload a guest that is merely slow: probed every second,
    one lagged for 11 s after an outage of 3 s."""
    beat = Beat(probe="guest-http", interval_s=8, deadline_s=4)
    plan = Plan(api=keystone.api(), beats=(beat,), samples=tmp_path / "samples.jsonl")
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 1, None)
        keystone.become(mode)
        seen = await_samples(fleet, 4 if again else 2, "deadline")
        keystone.become("up")
        fleet.stop()
    turns = [(sample.intended - fleet.t0) / beat.interval_s for sample in seen]
    assert any(abs(turn - round(turn)) > 1e-4 for turn in turns) == again


def test_token_caches_are_warmed_before_the_run(keystone: FakeCloud, tmp_path: Path) -> None:
    """Otherwise the first requests would measure cold caches. Writes are not warmed up: they would have no sample."""
    # With a deadline of one second, a busy machine cancels some requests before sending them.
    plan = plan_of(keystone, tmp_path, "read", "write", deadline=20)
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 4)
        fleet.stop()
    taken = [sample.probe for sample in sampled.read(plan.samples)]
    paths = [path for _, path, _ in keystone.requests]
    assert paths.count("/v3/auth/catalog") > taken.count("read")
    assert paths.count("/v3/credentials") == taken.count("write")


@pytest.mark.parametrize("connections", ["fresh", "kept"])
def test_the_plan_sets_the_connection_mode(connections: Connections, keystone: FakeCloud, tmp_path: Path) -> None:
    plan = plan_of(keystone, tmp_path, "token", "read", "write", connections=connections, deadline=5)
    assert Plan.from_data(json.loads(plan.as_line())) == plan
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 60)
        fleet.stop()
    assert any(sample.ok for sample in sampled.read(plan.samples))
    used = [connection for _, _, connection in keystone.requests]
    # The number of keep-alive connections depends on the machine's load, but some are always reused.
    assert (len(set(used)) == len(used)) == (connections == "fresh")
    assert (tmp_path / "prober.err").read_text() == "", "such as warnings about unclosed connections"


def test_a_failed_start(keystone: FakeCloud, tmp_path: Path) -> None:
    with pytest.raises(DrillError, match="status 401") as caught:
        ProbeFleet(plan_of(keystone, tmp_path, password="wrong"))
    assert caught.value.code == "PROBER-START-FAILED"
    with pytest.raises(DrillError, match="ENOENT") as caught:
        ProbeFleet(plan_of(keystone, tmp_path, ca_file="/nowhere"))
    assert caught.value.code == "PROBER-START-FAILED"


def test_a_dead_prober_is_detected(keystone: FakeCloud, tmp_path: Path) -> None:
    with ProbeFleet(plan_of(keystone, tmp_path)) as fleet:
        await_samples(fleet, 1)
        os.kill(fleet.pids[0], signal.SIGKILL)
        with pytest.raises(DrillError) as caught:
            await_samples(fleet, 1000)
        assert caught.value.code == "PROBER-DIED"


def test_the_prober_leaks_no_password_and_exits_with_its_parent(keystone: FakeCloud, tmp_path: Path) -> None:
    """EOF on standard input means stop, so no prober outlives a killed drill."""
    with ProbeFleet(plan_of(keystone, tmp_path)) as fleet:
        (pid,) = fleet.pids
        seen = Path(f"/proc/{pid}/cmdline").read_bytes() + Path(f"/proc/{pid}/environ").read_bytes()
        await_samples(fleet, 3)
        fleet.stop()  # closes the pipe, as the kernel does when the parent dies
        until = time.monotonic() + 20
        while Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z":
            assert time.monotonic() < until
            time.sleep(0.02)
    assert PASSWORD.encode() not in seen
    assert PASSWORD not in (tmp_path / "samples.jsonl").read_text()
