"""Exactly one host holds each floating VIP. All controllers announce an anycast one."""

from __future__ import annotations

import json
from collections.abc import Mapping

from fournines.deploy.transport import get_host
from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.errors import HostError
from fournines.hosts import run
from fournines.ops.facts import PACEMAKER, members, vip_holders
from fournines.parallel import parallel


class OneVipHolder(Audit):
    name = "one-vip-holder"
    recheck = True

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        cloud = evidence.cloud
        # A host with a hung Pacemaker reports no facts, and is the most likely one to still hold an address.
        _, silent = vip_holders(evidence.views, cloud)
        from_kernel = dict(zip(silent, parallel(lambda name: _addresses(evidence, name), silent), strict=True))
        vips = (cloud.vip, *(str(each.address) for each in cloud.public_vips))
        found = [_judge(evidence, vip, from_kernel) for vip in vips]
        worst, _ = min(found, key=lambda each: ("fail", "unknown", "ok").index(each[0]))
        return worst, "; ".join(dict.fromkeys(text for outcome, text in found if outcome == worst))


def _judge(evidence: Evidence, vip: str, from_kernel: Mapping[str, set[str] | None]) -> tuple[Outcome, str]:
    reported, _ = vip_holders(evidence.views, evidence.cloud, vip)
    holders = sorted([*reported, *(name for name, own in from_kernel.items() if own and vip in own)])
    if evidence.cloud.anycast:
        missing = [name for name in members(evidence.cloud, PACEMAKER) if name not in holders]
        if silent := [name for name in missing if from_kernel.get(name, ()) is not None]:
            return "fail", f"{vip} is not announced by {', '.join(silent)}"
        if missing:
            return "unknown", f"could not check {', '.join(missing)}"
        return "ok", f"{', '.join(holders)} announce {vip}"
    if len(holders) > 1:
        return "fail", f"{' and '.join(holders)} hold {vip} at the same time"
    if unreachable := [name for name, own in from_kernel.items() if own is None]:
        found = f"{holders[0]} holds the VIP" if holders else "no other host holds the VIP"
        return "unknown", f"could not check {', '.join(unreachable)}; {found}"
    if not holders:
        return "fail", f"no host holds {vip}"
    return "ok", f"{holders[0]} holds {vip}"


def _addresses(evidence: Evidence, name: str) -> set[str] | None:
    """The addresses that the host's kernel has on its links. None: the host does not respond."""
    try:
        links = json.loads(run(get_host(evidence.fleet, name), ("ip", "-json", "address", "show"), timeout=30))
    except (HostError, ValueError):
        return None
    # Every controller has the VIPs on its loopback.
    return {entry["local"] for link in links if link["ifname"] != "lo" for entry in link["addr_info"]}
