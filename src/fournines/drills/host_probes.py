"""Assigns a host to each probe that must run on one."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from fournines.clients.prober.run import Beat
from fournines.clients.probes import HostProbe, Probe
from fournines.drills.remote import Assignment
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud


def assign_hosts(
    probes: Iterable[Probe], cloud: Cloud, fleet: Fleet, targets: Collection[str], speed: float
) -> tuple[list[Assignment], list[str]]:
    """Assign each host probe to its first client host that is not a target.

    Also returns a note for each probe that has no such host. `speed`: see `Beat.of`.
    """
    controllers = {host.name for host in cloud.having("control")}
    if len(controllers) == 2 and controllers & {*targets}:
        # Either of the two may be the one that is fenced.
        targets = {*targets, *controllers}
    found: list[Assignment] = []
    notes: list[str] = []
    for probe in probes:
        if isinstance(probe, HostProbe):
            names = [host.name for host in probe.clients(cloud) if host.name not in targets]
            if names:
                found.append(Assignment(probe=probe, beat=Beat.of(probe, speed), host=fleet[names[0]]))
            else:
                notes.append(f"{probe.name} skipped: every host that could run it is a target")
    return found, notes
