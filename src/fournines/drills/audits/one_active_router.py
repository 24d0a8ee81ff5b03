"""Each HA router is active on exactly one host."""

from __future__ import annotations

from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.model.cloud import Cloud
from fournines.ops.facts import L3, routers
from fournines.services.openstack.neutron.backend import counterpart


class OneActiveRouter(Audit):
    name = "one-active-router"
    service = L3
    recheck = True

    def applies(self, cloud: Cloud) -> bool:
        return counterpart(cloud, L3) in cloud.services

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        active, unreachable = routers(evidence.views, evidence.cloud)
        if twice := {router: hosts for router, hosts in active.items() if len(hosts) > 1}:
            return "fail", "; ".join(f"{router} is active on {' and '.join(hosts)}" for router, hosts in twice.items())
        if unreachable:
            return "unknown", f"could not check {', '.join(unreachable)}"
        if nowhere := [router for router, hosts in active.items() if not hosts]:
            return "fail", f"not active on any host: {', '.join(nowhere)}"
        return "ok", ", ".join(f"{router} on {hosts[0]}" for router, hosts in active.items()) or "no routers"
