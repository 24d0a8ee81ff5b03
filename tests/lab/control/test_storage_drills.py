"""Drills of block storage: I/O pauses for a bounded time, and no data is lost."""

from __future__ import annotations

import os
from pathlib import Path
from statistics import median
from typing import Any

import pytest
from drill_support import conclusive_drill, failed_audits
from running_lab import RunningLab

from fournines.clients.prober import samples

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture
def storage_lab(lab: RunningLab) -> RunningLab:
    if "ceph-osd" not in lab.cloud.services:
        pytest.skip("this lab has no block storage")
    return lab


def run_drill(storage_lab: RunningLab, drill: str) -> dict[str, dict[str, Any]]:
    """Run the drill and return its probes by name.

    Asserts that all audits passed, and that APIs without storage were unaffected: no errors except late responses, and
    no outage during the fault above the noise of a busy machine. Recovery is excluded: it saturates all cores.
    """
    report = conclusive_drill(storage_lab, drill)
    assert "acknowledged-blocks" in {audit["name"] for audit in report["audits"]}
    assert failed_audits(report) == []
    probes = {probe["name"]: probe for probe in report["probes"]}
    for name in ("token", "read", "write"):
        assert set(probes[name]["kinds"]) <= {"deadline"}, probes[name]
        assert probes[name]["phases"]["fault"]["outage"]["lower_s"] < 2, probes[name]
    return probes


@pytest.mark.parametrize(
    ("drill", "seconds"),
    [
        # `scripts/bench storage` measures the pauses; a busy machine adds a second or two. Each limit is the minimum
        # pause if the mechanism did not work.
        ("osd-kill", 6),  # Peers would wait for heartbeats instead of seeing a refused connection.
        ("storage-host-power-loss", 20),  # Ceph's default heartbeat grace.
        ("storage-host-isolate", 20),
        ("mon-leader-kill", 4),  # A lease and an election: I/O would block on the monitors.
    ],
)
def test_the_io_pause_is_bounded(storage_lab: RunningLab, drill: str, seconds: float):
    probes = run_drill(storage_lab, drill)
    for name in ("block-write", "block-read"):
        assert probes[name]["outage"]["upper_s"] is not None
        assert probes[name]["outage"]["upper_s"] <= seconds
    if "host" in drill:
        assert probes["block-write"]["errors"] > 0, "the host had a replica of every block, so writes must pause"


def test_an_osd_with_a_failing_disk_exits_and_loses_nothing(storage_lab: RunningLab):
    def errors() -> int:
        logs = storage_lab.on("s1", "journalctl", "--unit=ceph-osd@*", "--output=cat", "--quiet")
        return logs.count("Input/output error")

    before = errors()
    probes = run_drill(storage_lab, "disk-error")
    assert errors() > before
    assert probes["block-write"]["outage"]["upper_s"] <= 20


def test_a_slow_disk_slows_writes_and_its_osd_keeps_running(storage_lab: RunningLab):
    osds = ("s1", "systemctl", "show", "--property=MainPID", "ceph-osd@*")
    before = storage_lab.on(*osds)
    report = conclusive_drill(storage_lab, "disk-slow")
    assert failed_audits(report) == []
    assert storage_lab.on(*osds) == before
    every = samples.read(Path(report["results"], "samples.jsonl"))
    t0, times = min(one.intended for one in every), report["times"]
    writes = [one for one in every if one.probe == "block-write"]
    latencies = [one.latency for one in writes if times["injected_s"] < one.intended - t0 < times["heal_s"]]
    assert median(latencies) > 0.1


def test_losing_two_storage_hosts_blocks_writes_and_loses_nothing(storage_lab: RunningLab):
    probes = run_drill(storage_lab, "two-storage-hosts")
    assert probes["block-write"]["phases"]["fault"]["outage"]["lower_s"] > 20
    assert probes["block-write"]["outage"]["upper_s"] is not None, "writes did not resume"
