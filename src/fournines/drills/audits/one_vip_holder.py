"""Exactly one host holds the VIP."""

from __future__ import annotations

import json

from fournines.deploy.transport import get_host
from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.errors import HostError
from fournines.hosts import run
from fournines.ops.facts import vip_holders
from fournines.parallel import parallel


class OneVipHolder(Audit):
    name = "one-vip-holder"
    recheck = True

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        holders, without_facts = vip_holders(evidence.views, evidence.cloud)
        # A host with a hung Pacemaker reports no facts, and is the most likely one to still hold the address.
        from_kernel = dict(
            zip(without_facts, parallel(lambda name: _holds_vip(evidence, name), without_facts), strict=True)
        )
        holders = sorted([*holders, *(name for name, holds in from_kernel.items() if holds)])
        unreachable = [name for name, holds in from_kernel.items() if holds is None]
        if len(holders) > 1:
            return "fail", f"{' and '.join(holders)} hold {evidence.cloud.vip} at the same time"
        if unreachable:
            found = f"{holders[0]} holds the VIP" if holders else "no other host holds the VIP"
            return "unknown", f"could not check {', '.join(unreachable)}; {found}"
        if not holders:
            return "fail", f"no host holds {evidence.cloud.vip}"
        return "ok", f"{holders[0]} holds {evidence.cloud.vip}"


def _holds_vip(evidence: Evidence, name: str) -> bool | None:
    """Whether the host's kernel has the VIP on a link. None: the host does not respond."""
    try:
        links = json.loads(run(get_host(evidence.fleet, name), ("ip", "-json", "-4", "address", "show"), timeout=30))
    except (HostError, ValueError):
        return None
    # Every controller has the VIP on its loopback.
    local = {entry["local"] for link in links if link["ifname"] != "lo" for entry in link["addr_info"]}
    return evidence.cloud.vip in local
