"""Faults that take what a host's daemons need."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import pytest

from fournines.drills.faults import named, undo_all
from fournines.drills.faults._disk import DiskFault
from fournines.drills.faults.onhost import step_clock
from fournines.drills.faults.onhost.take_memory import wanted
from fournines.drills.faults.onhost.tamper_disk import strike
from fournines.errors import DrillError


class Machine:
    """A host of that kind, as systemd tells, on which systemd writes down what it is told."""

    name = "c1"

    def __init__(self, folder: Path, kind: str) -> None:
        self.folder, self.told = folder, folder / "told"
        self.told.touch()
        for program, script in (
            ("systemd-detect-virt", f"echo {kind}; [ {kind} != none ]"),
            ("systemctl", "true"),
            ("systemd-run", "true"),
        ):
            (folder / program).write_text(f'#!/bin/sh\necho {program} "$@" >> {self.told}\n{script}\n')
            (folder / program).chmod(0o755)

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["env", f"PATH={self.folder}:/usr/bin:/bin", *command]


@pytest.mark.parametrize("name", ["memory-pressure", "disk-full", "clock-step"])
def test_what_a_container_shares_with_its_neighbours_is_left_alone(tmp_path: Path, name: str) -> None:
    fault = named(name)
    with pytest.raises(DrillError, match=r"c1 is a container: its \w+ is its neighbours' too"):
        fault.possible([Machine(tmp_path, "systemd-nspawn")])
    fault.possible([Machine(tmp_path, "none")])


@pytest.mark.parametrize("name", ["cpu-starvation", "memory-pressure", "disk-full", "disk-error", "disk-slow"])
def test_a_burden_ends_by_itself(tmp_path: Path, name: str) -> None:
    host = Machine(tmp_path, "none")
    named(name).inject([host])
    said = host.told.read_text()
    assert f"systemd-run --quiet --collect --unit=nines-burdens-{name} --property=RuntimeMaxSec=300" in said
    assert "$" not in said, "systemd would put something in its place"
    assert "%" not in said
    host.told.write_text("")
    named(name).heal([host])
    assert host.told.read_text() == f"systemctl stop nines-burdens-{name}.service\n"


def test_one_that_a_killed_drill_left_ends_before_another_drill(tmp_path: Path) -> None:
    host = Machine(tmp_path, "none")
    undo_all([host])
    assert host.told.read_text().splitlines()[0] == "systemctl stop nines-burdens-*.service"


def test_the_kernel_kills_others_for_memory(tmp_path: Path) -> None:
    host = Machine(tmp_path, "none")
    named("memory-pressure").inject([host])
    assert " --property=OOMScoreAdjust=-1000 " in host.told.read_text()
    assert " --property=TimeoutStartSec=240 " in host.told.read_text(), "half a terabyte takes a while"


def test_how_much_memory_is_taken() -> None:
    text = "MemTotal:       100000 kB\nMemFree:        10000 kB\nMemAvailable:   40000 kB\n"
    assert wanted(text) == 38000 * 1024, "a fiftieth of the whole stays"
    assert wanted(text.replace("40000", " 1999")) < 0


def test_a_full_disk_is_full_for_root_and_empty_again_when_it_ends() -> None:
    program = Path(__file__).parents[4] / "src/fournines/drills/faults/onhost/take_disk.py"
    tried = (
        "mount -t tmpfs -o size=3m nines /mnt && cd /mnt && "
        f'{sys.executable} -c \'import os, runpy; fill = runpy.run_path("{program}")["fill"]; '
        'file = os.open("/mnt", os.O_TMPFILE | os.O_RDWR); size = fill(file, 0); print(size); '
        'free = os.statvfs("/mnt"); print(free.f_bfree); print(fill(file, size) == size)\' && '
        "dd if=/dev/zero of=/mnt/one bs=1M count=2 2> /dev/null && echo free again"
    )
    done = subprocess.run(["unshare", "--mount", "sh", "-c", tried], capture_output=True, text=True, check=False)
    if "Operation not permitted" in done.stderr:
        pytest.skip("no mount namespace can be made here")
    assert done.stdout.splitlines() == [str(3 << 20), "0", "True", "free again"], done.stderr


_FLUSHES = """
import os, sys, time
files = [os.open(path, os.O_RDWR | os.O_CREAT) for path in sys.argv[1:]]
print("open", flush=True)
for _ in sys.stdin:
    for file in files:
        began = time.monotonic()
        try:
            os.fdatasync(file)
        except OSError as error:
            print(error.strerror, flush=True)
        else:
            print(time.monotonic() - began, flush=True)
"""


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("strace"), reason="needs strace, and root to attach it")
@pytest.mark.parametrize("name", ["disk-error", "disk-slow"])
def test_one_disk_of_a_running_process_is_struck_until_that_is_killed(tmp_path: Path, name: str) -> None:
    fault, paths = named(name), [str(tmp_path / "struck"), str(tmp_path / "other")]
    assert isinstance(fault, DiskFault)
    pipe = subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", _FLUSHES, *paths], stdin=pipe, stdout=pipe, text=True) as osd:

        def flushed() -> list[str]:
            assert osd.stdout
            print(file=osd.stdin, flush=True)
            return [osd.stdout.readline().strip() for _ in paths]

        assert osd.stdout
        osd.stdout.readline()
        with strike(osd.pid, paths[:1], *fault.arguments) as strace:
            struck, other = flushed()
            strace.kill()
        assert struck == "Input/output error" if name == "disk-error" else float(struck) >= 0.1
        assert all(float(each) >= 0 for each in (other, *flushed())), "no error there, nor afterwards"


def test_an_osd_suffers_one_fault_at_a_time() -> None:
    for other in ("disk-slow", "osd-kill", "freeze"):
        assert named("disk-error").clashes(named(other).aimed("ceph-osd")), other
    assert not named("disk-error").clashes(named("packet-loss"))


def test_a_clock_is_set_back_only_where_it_was_set(tmp_path: Path) -> None:
    host = Machine(tmp_path, "none")
    named("clock-step").heal([host])
    assert "systemctl stop nines-heals-clock-step.timer" in host.told.read_text()


def test_a_clock_is_set_back_past_whoever_slewed_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """This machine's own clocks are not to be set: these stand for them, in ns."""
    clocks = {time.CLOCK_REALTIME: 10**18, time.CLOCK_BOOTTIME: 10**12, time.CLOCK_MONOTONIC_RAW: 10**12}
    monkeypatch.setattr(time, "clock_gettime_ns", clocks.__getitem__)
    monkeypatch.setattr(time, "clock_settime_ns", clocks.__setitem__)
    kept = str(tmp_path / "kept")
    step_clock.main(kept, "300")
    assert clocks[time.CLOCK_REALTIME] == 10**18 + 300 * 10**9
    # A minute, in which all that the kernel disciplines was slowed down by 5 s.
    clocks[time.CLOCK_MONOTONIC_RAW] += 60 * 10**9
    clocks[time.CLOCK_BOOTTIME] += 55 * 10**9
    clocks[time.CLOCK_REALTIME] += 55 * 10**9
    step_clock.main(kept, "back")
    assert clocks[time.CLOCK_REALTIME] == 10**18 + 60 * 10**9
    step_clock.main(kept, "back")
    assert clocks[time.CLOCK_REALTIME] == 10**18 + 60 * 10**9, "nothing was left to set back"
