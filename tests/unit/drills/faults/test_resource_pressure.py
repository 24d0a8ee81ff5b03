"""Faults of a host's CPU, memory, disks and clock."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import pytest

from fournines.drills.faults import named, undo_all
from fournines.drills.faults._disk import DiskFault
from fournines.drills.faults.bond_link_loss import redundant_links
from fournines.drills.faults.onhost import step_clock
from fournines.drills.faults.onhost.hog_memory import wanted
from fournines.drills.faults.onhost.tamper_disk import attach
from fournines.errors import DrillError


class Machine:
    """A host of the given virtualisation type, with a fake systemd that logs its calls."""

    name = "c1"

    def __init__(self, folder: Path, kind: str) -> None:
        self.folder, self.calls = folder, folder / "told"
        self.calls.touch()
        for program, script in (
            ("systemd-detect-virt", f"echo {kind}; [ {kind} != none ]"),
            ("systemctl", "true"),
            ("systemd-run", "true"),
        ):
            (folder / program).write_text(f'#!/bin/sh\necho {program} "$@" >> {self.calls}\n{script}\n')
            (folder / program).chmod(0o755)

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["env", f"PATH={self.folder}:/usr/bin:/bin", *command]


@pytest.mark.parametrize("name", ["memory-pressure", "disk-full", "clock-step"])
def test_shared_resource_faults_reject_containers(tmp_path: Path, name: str) -> None:
    fault = named(name)
    with pytest.raises(DrillError, match="c1") as caught:
        fault.possible([Machine(tmp_path, "systemd-nspawn")])
    assert caught.value.code == "FAULT-NEEDS-REAL-HOST"
    fault.possible([Machine(tmp_path, "none")])


@pytest.mark.parametrize("name", ["cpu-starvation", "memory-pressure", "disk-full", "disk-error", "disk-slow"])
def test_a_pressure_fault_has_a_run_time_limit(tmp_path: Path, name: str) -> None:
    host = Machine(tmp_path, "none")
    named(name).inject([host])
    logged = host.calls.read_text()
    assert f"systemd-run --quiet --collect --unit=nines-burdens-{name} --property=RuntimeMaxSec=300" in logged
    assert "$" not in logged, "systemd would expand it"
    assert "%" not in logged
    host.calls.write_text("")
    named(name).heal([host])
    assert host.calls.read_text() == f"systemctl stop nines-burdens-{name}.service\n"


def test_a_container_is_never_crashed(tmp_path):
    with pytest.raises(DrillError, match="shares its kernel"):
        named("kernel-panic").possible([Machine(tmp_path, "systemd-nspawn")])


def test_a_bond_loses_its_active_link_but_never_its_last():
    members = ("a b0 BACKUP UP", "b b0 ACTIVE UP", "c b1 ACTIVE UP", "d b1 BACKUP DOWN")
    links = [
        {
            "ifname": name,
            "master": bond,
            "linkinfo": {"info_slave_kind": "bond", "info_slave_data": {"state": state, "mii_status": mii}},
        }
        for name, bond, state, mii in map(str.split, members)
    ]
    assert redundant_links([{"ifname": "lo"}, *links]) == ["b"]


def test_undo_all_stops_pressure_left_by_a_killed_drill(tmp_path: Path) -> None:
    host = Machine(tmp_path, "none")
    undo_all([host])
    assert host.calls.read_text().splitlines()[0] == "systemctl stop nines-burdens-*.service"


def test_memory_pressure_is_exempt_from_the_oom_killer(tmp_path: Path) -> None:
    host = Machine(tmp_path, "none")
    named("memory-pressure").inject([host])
    assert " --property=OOMScoreAdjust=-1000 " in host.calls.read_text()
    assert " --property=TimeoutStartSec=240 " in host.calls.read_text(), "half a terabyte takes a while"


def test_memory_pressure_allocation_size() -> None:
    text = "MemTotal:       100000 kB\nMemFree:        10000 kB\nMemAvailable:   40000 kB\n"
    assert wanted(text) == 38000 * 1024, "2% of the total stays free"
    assert wanted(text.replace("40000", " 1999")) < 0


@pytest.mark.needs("root")
def test_take_disk_fills_reserved_space_and_frees_it_on_exit() -> None:
    program = Path(__file__).parents[4] / "src/fournines/drills/faults/onhost/fill_disk.py"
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


@pytest.mark.needs("root", "strace")
@pytest.mark.parametrize("name", ["disk-error", "disk-slow"])
def test_strace_affects_only_one_disk_and_only_while_it_runs(tmp_path: Path, name: str) -> None:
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
        with attach(osd.pid, paths[:1], *fault.arguments) as strace:
            affected, other = flushed()
            strace.kill()
        assert affected == "Input/output error" if name == "disk-error" else float(affected) >= 0.1
        assert all(float(each) >= 0 for each in (other, *flushed())), "no error there, nor afterwards"


def test_osd_faults_clash_with_each_other() -> None:
    for other in ("disk-slow", "osd-kill", "freeze"):
        assert named("disk-error").clashes(named(other).aimed("ceph-osd")), other
    assert not named("disk-error").clashes(named("packet-loss"))


def test_healing_clock_step_is_safe_without_a_step(tmp_path: Path) -> None:
    host = Machine(tmp_path, "none")
    named("clock-step").heal([host])
    assert "systemctl stop nines-heals-clock-step.timer" in host.calls.read_text()


def test_undoing_a_clock_step_ignores_ntp_slewing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Uses fake clocks (in ns), so that this machine's are never set."""
    clocks = {time.CLOCK_REALTIME: 10**18, time.CLOCK_BOOTTIME: 10**12, time.CLOCK_MONOTONIC_RAW: 10**12}
    monkeypatch.setattr(time, "clock_gettime_ns", clocks.__getitem__)
    monkeypatch.setattr(time, "clock_settime_ns", clocks.__setitem__)
    state_file = str(tmp_path / "kept")
    step_clock.main(state_file, "300")
    assert clocks[time.CLOCK_REALTIME] == 10**18 + 300 * 10**9
    # One minute passes, during which NTP slews the disciplined clocks back by 5 s.
    clocks[time.CLOCK_MONOTONIC_RAW] += 60 * 10**9
    clocks[time.CLOCK_BOOTTIME] += 55 * 10**9
    clocks[time.CLOCK_REALTIME] += 55 * 10**9
    step_clock.main(state_file, "back")
    assert clocks[time.CLOCK_REALTIME] == 10**18 + 60 * 10**9
    step_clock.main(state_file, "back")
    assert clocks[time.CLOCK_REALTIME] == 10**18 + 60 * 10**9, "nothing was left to set back"
