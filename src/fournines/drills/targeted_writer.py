"""A block writer on a host that the fault takes down, for drills that spare none.

It measures no outage, and dies without a final ledger. The audit `acknowledged-blocks` gets one from its samples.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Generator, Iterable
from contextlib import contextmanager
from pathlib import Path

from fournines.clients.prober import samples
from fournines.clients.prober.processes import READY_S
from fournines.clients.prober.run import Beat
from fournines.clients.probes import HostProbe, Probe
from fournines.drills.remote import Assignment, HostProber, WriteLedger
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud


def assign(probes: Iterable[Probe], cloud: Cloud, fleet: Fleet) -> Assignment | None:
    """At the probe's full rate, so that writes are in flight at the fault. None in a cloud without Ceph."""
    for probe in (each for each in probes if isinstance(each, HostProbe) and each.all_copies):
        for host in probe.clients(cloud):
            return Assignment(probe=probe, beat=Beat.of(probe, 1), host=fleet[host.name])
    return None


@contextmanager
def writing(assignment: Assignment | None, folder: Path) -> Generator[list[WriteLedger]]:
    """The list has the ledger after the block. Raises DrillError, HostError."""
    found: list[WriteLedger] = []
    if assignment is None:
        yield found
        return
    file = folder / f"{assignment.probe.name}.jsonl"
    writer = HostProber(assignment, file, file.with_suffix(".err"), 0)
    try:
        writer.receive("ready", READY_S)
        writer.synchronise()
        writer.begin(time.monotonic())
        yield found
    finally:
        writer.end()
    rounds = [each.seq for each in samples.read(file) if each.ok or each.late]
    found.append(writer.books({"books": entries(rounds, writer.request["lanes"], writer.request["depth"])}))


def entries(rounds: Iterable[int], lanes: int, depth: int) -> list[tuple[int, int, int]]:
    """The ledger of these acknowledged rounds; see `probes/onhost/blocks.py`. Any later block may have been issued."""
    acknowledged = {lane * depth + each % depth: each + 1 for each in sorted(rounds) for lane in range(lanes)}
    return [(slot, number, sys.maxsize) for slot, number in sorted(acknowledged.items())]
