"""The real prober process against a real server over loopback TLS: what it measures brackets what was done.

Seconds are never asserted tightly: this machine may be busy. What must hold at any speed is the bracket.
"""

from __future__ import annotations

import json
import os
import signal
import time
from itertools import pairwise
from pathlib import Path

import pytest
from little_cloud import PASSWORD, LittleCloud, Mode

from fournines.clients.prober import samples as sampled
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.clients.probes import Connections
from fournines.drills.fleet import ProbeFleet
from fournines.drills.outages import outages
from fournines.errors import DrillError


def plan_of(
    keystone: LittleCloud,
    folder: Path,
    *names: str,
    deadline: float = 1,
    connections: Connections = "fresh",
    **changed: str,
) -> Plan:
    beats = tuple(Beat(probe=name, interval_s=0.05, deadline_s=deadline) for name in names or ("token",))
    return Plan(api=keystone.api(**changed), beats=beats, samples=folder / "samples.jsonl", connections=connections)


def await_samples(fleet: ProbeFleet, count: int, error: str | None = "any") -> list[Sample]:
    """Until there are so many new ones that ended so; None: that were good."""
    seen: list[Sample] = []
    until = time.monotonic() + 120
    while sum(error in ("any", sample.error) for sample in seen) < count:
        assert time.monotonic() < until, f"{len(seen)} of {count} samples"
        seen += fleet.new_samples()
        time.sleep(0.02)
    return seen


KINDS: dict[Mode, str] = {"refuse": "refused", "hang": "deadline", "error": "status 503"}


def test_the_outages_bracket_the_truth(keystone: LittleCloud, tmp_path: Path) -> None:
    # Longer than a busy machine stands still: that would be an outage too.
    plan = plan_of(keystone, tmp_path, deadline=3)
    truth: list[tuple[Mode, float, float, float, float]] = []
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 10)
        for mode, kind in KINDS.items():
            down = keystone.become(mode)
            await_samples(fleet, 10, kind)
            up = keystone.become("up")
            truth.append((mode, *down, *up))
            await_samples(fleet, 30, None)  # a good stretch between: the outages are three
        fleet.stop()
    everything = sampled.read(plan.samples)
    # Latency counts from the intended start, and so does what is down.
    slack = max(sample.latency for sample in everything if sample.ok)
    slack += max(sample.start - sample.intended for sample in everything)
    for mode, down_from, down_by, up_from, up_by in truth:
        found = [outage for outage in outages(everything) if down_from - slack <= outage.first_bad < up_by]
        assert found, mode
        outage = max(found, key=lambda outage: outage.lower_s)
        assert outage.upper_s is not None
        # Down for certain from down_by to up_from; for no longer than from the first request under way to up_by.
        assert outage.upper_s >= up_from - down_by
        # What was asked after that and came late is this machine's own slowness.
        late = [sample.intended for sample in everything if sample.error == "deadline" and sample.intended > up_by]
        end = max([up_by, *(start for start in late if start <= outage.last_bad)])
        assert 0 < outage.lower_s <= end - down_from + slack
        during = {sample.error for sample in everything if down_by < sample.start < up_from and not sample.ok}
        # None where those that waited already met it ten times.
        assert during <= {KINDS[mode]}, mode


def test_it_is_open_loop_and_leaves_no_start_out(keystone: LittleCloud, tmp_path: Path) -> None:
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
    assert len(acks) == sum(sample.ok for sample in everything if sample.probe == "write")


@pytest.mark.parametrize("after_s", [0.0, 1.2], ids=["at once", "late"])
def test_who_asks_seldom_and_is_refused_asks_again_soon(after_s: float, keystone: LittleCloud, tmp_path: Path) -> None:
    keystone.error_after_s = after_s
    interval = 6.0
    beat = Beat(probe="token", interval_s=interval, deadline_s=5)
    plan = Plan(api=keystone.api(), beats=(beat,), samples=tmp_path / "samples.jsonl")
    with ProbeFleet(plan) as fleet:

        def regular(sample: Sample) -> bool:
            turn = (sample.intended - fleet.t0) / interval
            return abs(turn - round(turn)) < 1e-4

        keystone.become("error")
        # One that ran into its deadline on a busy machine is not asked again early.
        while all(regular(sample) for sample in await_samples(fleet, 1, "status 503")):
            pass
        keystone.become("up")
        await_samples(fleet, 2, None)
        fleet.stop()
    taken = sorted(sampled.read(plan.samples), key=lambda sample: sample.intended)
    assert [sample.seq for sample in taken] == list(range(len(taken)))
    turns = [round((sample.intended - fleet.t0) / interval) for sample in taken if regular(sample)]
    assert turns == list(range(len(turns))), "what comes between leaves the rhythm as it is"
    assert all(regular(sample) for before, sample in pairwise(taken) if before.ok and before.latency < 1)


def test_an_api_that_falls_silent_is_asked_three_times_more_and_no_oftener(
    keystone: LittleCloud, tmp_path: Path
) -> None:
    """Else a few lost requests look like an outage of two intervals."""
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
def test_a_guest_that_cannot_be_reached_is_asked_again_soon(
    mode: Mode, again: bool, keystone: LittleCloud, tmp_path: Path
) -> None:
    """Else nobody knows whether it was away for 3 s or for 7. Whoever is only slow would get even more to do: a guest
    that was asked each second stayed behind for 11 s after an outage of 3."""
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


def test_the_apis_meet_the_token_before_the_run(keystone: LittleCloud, tmp_path: Path) -> None:
    """Else the first requests would measure caches that are cold. What writes is not asked: no sample would know."""
    # On a busy machine some are given up after a second, before they are sent.
    plan = plan_of(keystone, tmp_path, "read", "write", deadline=20)
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 4)
        fleet.stop()
    taken = [sample.probe for sample in sampled.read(plan.samples)]
    asked = [path for _, path, _ in keystone.requests]
    assert asked.count("/v3/auth/catalog") > taken.count("read")
    assert asked.count("/v3/credentials") == taken.count("write")


@pytest.mark.parametrize("connections", ["fresh", "kept"])
def test_its_clients_connect_as_the_plan_says(connections: Connections, keystone: LittleCloud, tmp_path: Path) -> None:
    plan = plan_of(keystone, tmp_path, "token", "read", "write", connections=connections, deadline=5)
    assert Plan.from_data(json.loads(plan.as_line())) == plan
    with ProbeFleet(plan) as fleet:
        await_samples(fleet, 60)
        fleet.stop()
    assert any(sample.ok for sample in sampled.read(plan.samples))
    ports = [port for _, _, port in keystone.requests]
    # How many of the kept ones were under way at a time is the machine's load; never all of them.
    assert (len(set(ports)) == len(ports)) == (connections == "fresh")
    assert (tmp_path / "prober.err").read_text() == "", "such as of connections that nobody closed"


def test_it_cannot_start(keystone: LittleCloud, tmp_path: Path) -> None:
    with pytest.raises(DrillError, match="no token before the run: status 401"):
        ProbeFleet(plan_of(keystone, tmp_path, password="wrong"))
    with pytest.raises(DrillError, match="no token before the run"):
        ProbeFleet(plan_of(keystone, tmp_path, ca_file="/nowhere"))


def test_its_death_is_noticed(keystone: LittleCloud, tmp_path: Path) -> None:
    with ProbeFleet(plan_of(keystone, tmp_path)) as fleet:
        await_samples(fleet, 1)
        os.kill(fleet.pids[0], signal.SIGKILL)
        with pytest.raises(DrillError, match="ended by itself"):
            await_samples(fleet, 1000)


def test_it_shows_no_password_and_ends_with_whoever_started_it(keystone: LittleCloud, tmp_path: Path) -> None:
    """The end of its standard input means stop: no prober outlives a drill that was killed."""
    with ProbeFleet(plan_of(keystone, tmp_path)) as fleet:
        (pid,) = fleet.pids
        seen = Path(f"/proc/{pid}/cmdline").read_bytes() + Path(f"/proc/{pid}/environ").read_bytes()
        await_samples(fleet, 3)
        fleet.stop()  # closes the pipe, as the kernel does at a death
        until = time.monotonic() + 20
        while Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z":
            assert time.monotonic() < until
            time.sleep(0.02)
    assert PASSWORD.encode() not in seen
    assert PASSWORD not in (tmp_path / "samples.jsonl").read_text()
