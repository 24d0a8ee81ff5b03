"""Block probes, with the real program in its own process as on a host. Only librbd is faked."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from fake_ceph import ClientHost, FakeCeph
from fake_cloud import FakeCloud

from fournines.clients.prober import samples as sampled
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import HostProbe, catalogue
from fournines.clients.probes._blocks import DEPTH, LANES
from fournines.clients.probes._remote import COMMAND, stdin_for
from fournines.clients.probes.onhost.blocks import BLOCK, NEVER, block, missing, number, place
from fournines.drills import blocks
from fournines.drills.fleet import ProbeFleet
from fournines.drills.outages import mark_stalls, outages
from fournines.drills.remote import Assignment, WriteLedger
from fournines.errors import DrillError, HostError

RUN = bytes(range(16))


@pytest.fixture
def ceph(tmp_path: Path) -> FakeCeph:
    return FakeCeph(tmp_path / "ceph")


def test_every_byte_of_a_block_is_checked() -> None:
    whole = block(RUN, 7, 3)
    assert len(whole) == BLOCK
    assert number(whole, RUN, 3) == 7
    assert number(whole, RUN, 4) is None, "of another slot"
    assert number(whole, bytes(16), 3) is None, "of another run"
    assert number(whole[:2048] + block(RUN, 8, 3)[2048:], RUN, 3) is None, "torn"
    assert number(whole[:-1] + b"?", RUN, 3) is None
    assert number(bytes(BLOCK), RUN, 3) == NEVER


def test_which_blocks_the_ledger_allows() -> None:
    def why(found: int | None, acked: int, issued: int) -> str:
        return missing(bytes(BLOCK) if found is None else block(RUN, found, 3), RUN, 3, acked, issued)

    assert why(7, 7, 7) == why(8, 7, 9) == why(9, 7, 9) == ""
    assert why(None, NEVER, 9) == "", "an unacknowledged write may be missing"
    assert why(6, 7, 9) == "slot 3: holds 6, acknowledged was 7, issued 9"
    assert why(10, 7, 9)
    assert "holds nothing" in why(None, 0, 9)
    assert "torn" in missing(b"?" * BLOCK, RUN, 3, 7, 9)


def test_slots_do_not_overlap_and_each_lane_is_an_object() -> None:
    places = [place(slot, DEPTH) for slot in range(LANES * DEPTH)]
    assert len(set(places)) == len(places)
    assert all(here % BLOCK == 0 for here in places)
    assert [here // (4 << 20) for here in places] == [slot // DEPTH for slot in range(LANES * DEPTH)]


def errand(host: ClientHost, name: str = "block-write", deadline: float = 0.6) -> Assignment:
    probe = catalogue()[name]
    assert isinstance(probe, HostProbe)
    return Assignment(probe=probe, beat=Beat(probe=name, interval_s=0.05, deadline_s=deadline), host=host)


def probed(
    keystone: FakeCloud, folder: Path, do: Callable[[ProbeFleet], None], *errands: Assignment
) -> tuple[list[Sample], Noise, tuple[WriteLedger, ...]]:
    beat = Beat(probe="token", interval_s=0.5, deadline_s=5)
    plan = Plan(api=keystone.api(), beats=(beat,), samples=folder / "samples.jsonl")
    with ProbeFleet(plan, errands) as fleet:
        do(fleet)
        noise = fleet.stop()
    found = sampled.read(plan.samples)
    for each in errands:
        mine = [one for one in found if one.probe == each.probe.name]
        assert [one.seq for one in mine] == list(range(len(mine)))
        for one in mine:
            assert one.intended - fleet.t0 == pytest.approx(mine[0].intended - fleet.t0 + one.seq * 0.05, abs=1e-4)
            assert one.start >= one.intended - 1e-3
    return found, noise, fleet.books


def until(fleet: ProbeFleet, enough: Callable[[list[Sample]], bool]) -> list[Sample]:
    seen: list[Sample] = []
    end = time.monotonic() + 30
    while not enough(seen):
        assert time.monotonic() < end, f"{len(seen)} samples"
        seen += fleet.new_samples()
        time.sleep(0.02)
    return seen


def good(count: int, name: str) -> Callable[[list[Sample]], bool]:
    return lambda seen: sum(one.ok for one in seen if one.probe == name) >= count


def test_a_quiet_run_and_its_audit(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    writer, other = ClientHost("c1", ceph), ClientHost("c2", ceph)

    def do(fleet: ProbeFleet) -> None:
        until(fleet, lambda seen: good(20, "block-write")(seen) and good(20, "block-read")(seen))

    found, noise, (books,) = probed(keystone, tmp_path, do, errand(writer), errand(writer, "block-read"))
    assert all(one.ok for one in found)
    assert noise.clock_s < 0.1
    assert noise.starts == len(found)
    rounds = sum(one.probe == "block-write" for one in found)
    # The ledger also has the prepared blocks that no round overwrote.
    assert {entry[1] for entry in books.entries} == {entry[2] for entry in books.entries} == {*range(1, rounds + 1)}
    assert len(books.entries) == rounds * LANES
    assert (books.probe, books.host) == ("block-write", "c1")
    assert blocks.verify(other, books) == {"looked": rounds * LANES, "acked": rounds * LANES, "bad": 0, "such": []}
    assert len(ceph.images()) == 2
    ceph.images()[0].with_name("fournines-probe-busy").touch()
    ceph.images()[0].with_name("volume-of-a-user").touch()
    seen = blocks.remove(other)
    assert (len(seen["removed"]), seen["busy"]) == (2, ["fournines-probe-busy"])
    assert [path.name for path in ceph.images()] == ["fournines-probe-busy", "volume-of-a-user"]
    gone = blocks.verify(other, books)
    assert (gone["bad"], gone["such"]) == (rounds * LANES, ["the image is gone"])


def test_a_stall_is_bracketed_and_its_blocks_are_accounted_for(
    keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph
) -> None:
    truth: list[float] = []
    # Longer than a busy machine's stalls, which would count too.
    deadline = 3

    def do(fleet: ProbeFleet) -> None:
        until(fleet, good(10, "block-write"))
        before = time.monotonic()
        truth.extend([before, ceph.become("blocked")])
        # Timeouts are reported during the stall, so a drill can follow it live.
        until(fleet, lambda seen: sum(one.error == "deadline" for one in seen) >= 10)
        before = time.monotonic()
        truth.extend([before, ceph.become("up")])
        until(fleet, good(10, "block-write"))

    found, _, (books,) = probed(keystone, tmp_path, do, errand(ClientHost("c1", ceph), deadline=deadline))
    down_from, down_by, up_from, up_by = truth
    writes = [one for one in found if one.probe == "block-write"]
    bad = [one for one in writes if not one.ok]
    assert {one.error for one in bad} == {"deadline"}
    for one in bad:
        assert one.late is not None
        assert one.late >= up_from, "the late completion is recorded"
        assert one.end - one.intended >= deadline
        assert one.end <= one.late, "it failed at its deadline, and may complete just then"
    slack = max(one.latency for one in writes if one.end < down_from) + 0.1
    slack += max(one.start - one.intended for one in writes)
    (outage,) = [each for each in outages(mark_stalls(writes, 1.5), quiet_s=slack) if each.bad > 5]
    assert outage.upper_s is not None
    # Timeouts of later requests come from this machine's own slowness.
    end = max([up_by, *(one.intended for one in bad)])
    assert outage.lower_s <= end - down_from + slack
    assert outage.upper_s >= up_from - down_by
    assert outage.stalled_s > bad[-1].intended - bad[0].intended, "more than the deadlines alone show"
    assert {entry[1] == entry[2] for entry in books.entries} == {True}, "the late ones are acknowledged blocks as well"
    assert blocks.verify(ClientHost("c2", ceph), books)["bad"] == 0


def test_blocks_that_are_lost_are_found(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    def do(fleet: ProbeFleet) -> None:
        until(fleet, good(5, "block-write"))
        ceph.become("loses")
        until(fleet, good(5, "block-write"))
        ceph.become("up")

    _, _, (books,) = probed(keystone, tmp_path, do, errand(ClientHost("c1", ceph)))
    seen = blocks.verify(ClientHost("c2", ceph), books)
    assert seen["bad"] >= 4 * LANES
    assert "holds nothing, acknowledged was" in seen["such"][0]


def test_a_refused_write_is_of_unknown_outcome(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    def do(fleet: ProbeFleet) -> None:
        until(fleet, good(5, "block-write"))
        ceph.become("fails")
        until(fleet, lambda seen: sum(one.error == "ESHUTDOWN" for one in seen) >= 3)
        ceph.become("up")

    found, _, (books,) = probed(keystone, tmp_path, do, errand(ClientHost("c1", ceph)))
    assert all(one.late is None for one in found)
    assert any(acked == NEVER and issued > 0 for _, acked, issued in books.entries)
    assert blocks.verify(ClientHost("c2", ceph), books)["bad"] == 0


def test_writes_that_never_complete_do_not_block_the_stop(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    def do(fleet: ProbeFleet) -> None:
        until(fleet, good(5, "block-write"))
        ceph.become("blocked")
        until(fleet, lambda seen: any(one.error == "deadline" for one in seen))

    found, _, (books,) = probed(keystone, tmp_path, do, errand(ClientHost("c1", ceph)))
    assert any(acked < issued for _, acked, issued in books.entries)
    last = outages([one for one in found if one.probe == "block-write"])[-1]
    assert last.upper_s is None


@pytest.mark.needs("root")
def test_a_clock_offset_is_subtracted(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    trial = ["unshare", "--time", "--monotonic", "9", "--fork", "true"]
    if subprocess.run(trial, capture_output=True, check=False).returncode:
        pytest.skip("needs a time namespace")

    def do(fleet: ProbeFleet) -> None:
        until(fleet, good(10, "block-write"))

    found, noise, _ = probed(keystone, tmp_path, do, errand(ClientHost("c1", ceph, clock=999)))
    now = time.monotonic()
    assert all(now - 60 < one.intended < now + 1 for one in found), "on our clock"
    assert 0 < noise.clock_s < 0.5


def test_a_failed_start(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    def nothing(fleet: ProbeFleet) -> None:
        return

    (ceph.folder / "volumes").rmdir()
    with pytest.raises(DrillError, match=r"block-write on c1.*LookupError: no pool volumes"):
        probed(keystone, tmp_path, nothing, errand(ClientHost("c1", ceph)))
    with pytest.raises(HostError, match="no pool volumes"):
        blocks.remove(ClientHost("c1", ceph))


def test_a_dead_program_is_detected(keystone: FakeCloud, tmp_path: Path, ceph: FakeCeph) -> None:
    def die(fleet: ProbeFleet) -> None:
        until(fleet, good(3, "block-write"))
        os.kill(fleet.pids[-1], signal.SIGKILL)
        until(fleet, lambda seen: False)

    with pytest.raises(DrillError, match=r"block-write on c1.*-9"):
        probed(keystone, tmp_path, die, errand(ClientHost("c1", ceph)))


@pytest.mark.parametrize("begun", [False, True])
def test_the_program_exits_with_its_caller(ceph: FakeCeph, begun: bool) -> None:
    """EOF on standard input means stop, even while librbd is blocked."""
    request = {**errand(ClientHost("c1", ceph)).probe.request(), "interval_s": 0.05, "deadline_s": 0.2, "drain_s": 0.4}
    argv = ClientHost("c1", ceph).argv(COMMAND)
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(stdin_for("blocks", request).encode())
        process.stdin.flush()
        assert json.loads(process.stdout.readline()) == {"ready": True}
        if begun:
            process.stdin.write(b'{"t0": %f}\n' % time.monotonic())
            process.stdin.flush()
            assert json.loads(process.stdout.readline())["sample"]["ok"]
            ceph.become("blocked")
            while json.loads(process.stdout.readline())["sample"]["ok"]:
                pass
        process.stdin.close()
        output = process.stdout.read().splitlines()
        assert process.wait(20) == 0
    if begun:
        assert json.loads(output[-1])["ended"]["unanswered"] > 0
    else:
        assert output == []
