"""No failover disk was mounted on two hosts at once.

Each controller records its mounts every second (`services/failover/onhost/mount_log.py`), also across a power loss. A
shorter overlap can go unnoticed.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from itertools import combinations, pairwise

from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.hosts import run
from fournines.model.cloud import Cloud
from fournines.services.failover.disk import disks_of

_CLOCK_SKEW_S = 0.1
_READ = 'systemctl is-active --quiet "$1" || { echo "$1 is not running" >&2; exit 1; }; cat "$2"'

Periods = Mapping[str, Sequence[Sequence[float]]]
"""Host -> [start, end] of each mount."""


class DiskMountedOnce(Audit):
    name = "disk-mounted-once"

    def applies(self, cloud: Cloud) -> bool:
        return bool(disks_of(cloud))

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        found: list[tuple[Outcome, str]] = []
        for disk in disks_of(evidence.cloud):
            argv = ("sh", "-c", _READ, "sh", disk.log_unit, disk.log)
            periods = {host.name: json.loads(run(evidence.fleet[host.name], argv, timeout=30)) for host in disk.hosts}
            outcome, detail = judge(periods, evidence.since)
            found.append((outcome, f"{disk.service}: {detail}"))
        worst, _ = min(found, key=lambda each: ("fail", "unknown", "ok").index(each[0]))
        return worst, "; ".join(text for outcome, text in found if outcome == worst)


def judge(periods: Periods, since: float) -> tuple[Outcome, str]:
    """Considers the mounts that lasted until after `since`."""
    mounts = sorted((start, end, host) for host, own in periods.items() for start, end in own if end >= since)
    if not mounts:
        return "unknown", "no host recorded a mount"
    for (_, end, host), (start, other_end, other) in combinations(mounts, 2):
        if host != other and end - start > _CLOCK_SKEW_S:
            return "fail", f"mounted on {host} and {other} at once for {min(end, other_end) - start:.1f} s"
    later = (f", {after[0] - before[1]:.1f} s later on {after[2]}" for before, after in pairwise(mounts))
    return "ok", f"on {mounts[0][2]}{''.join(later)}"
