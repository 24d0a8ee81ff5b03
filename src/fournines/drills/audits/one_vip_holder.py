"""Exactly one host carries the VIP."""

from __future__ import annotations

import json

from fournines.deploy.transport import pick
from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.errors import HostError
from fournines.hosts import run
from fournines.ops.facts import vip_holders
from fournines.parallel import parallel


class OneVipHolder(Audit):
    name = "one-vip-holder"
    moves = True

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        holders, silent = vip_holders(evidence.views, evidence.cloud)
        # A host whose Pacemaker hangs tells nothing, and is the one most likely to have kept the address.
        asked = dict(zip(silent, parallel(lambda name: _carries(evidence, name), silent), strict=True))
        holders = sorted([*holders, *(name for name, carries in asked.items() if carries)])
        unseen = [name for name, carries in asked.items() if carries is None]
        if len(holders) > 1:
            return "fail", f"{' and '.join(holders)} carry {evidence.cloud.vip} at the same time"
        if unseen:
            found = f"{holders[0]} carries it" if holders else "nobody seen carrying it"
            return "unknown", f"could not look on {', '.join(unseen)}; {found}"
        if not holders:
            return "fail", f"no host carries {evidence.cloud.vip}"
        return "ok", f"{holders[0]} carries {evidence.cloud.vip}"


def _carries(evidence: Evidence, name: str) -> bool | None:
    """As its kernel says; None where it does not answer."""
    try:
        links = json.loads(run(pick(evidence.fleet, name), ("ip", "-json", "-4", "address", "show"), timeout=30))
    except (HostError, ValueError):
        return None
    # Every controller has the VIP on its loopback.
    local = {entry["local"] for link in links if link["ifname"] != "lo" for entry in link["addr_info"]}
    return evidence.cloud.vip in local
