"""All Galera members are in the same Primary Component (no split-brain)."""

from __future__ import annotations

from fournines.drills.audits import Evidence, Outcome
from fournines.drills.audits._cells import CellAudit
from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.ops.facts import GALERA, facts

_KEYS = ("status", "uuid", "conf_id", "size")


class OnePrimaryComponent(CellAudit):
    name = "one-primary-component"
    recheck = True

    def applies(self, cloud: Cloud) -> bool:
        return not cloud.services[GALERA].strategy.disk

    def look_in(self, evidence: Evidence, cell: str | None) -> tuple[Outcome, str]:
        service = cells.name_in(GALERA, cell)
        members = [host.name for host in evidence.cloud.services[service].hosts]
        if not members:
            return "unknown", "cannot check the members of an external database"
        reported = {name: facts(evidence.views, name, service) for name in members}
        known = {name: fact for name, fact in reported.items() if fact and all(fact.get(k) is not None for k in _KEYS)}
        primary = {name: fact for name, fact in known.items() if fact["status"] == "Primary"}
        components = {(fact["uuid"], fact["conf_id"]) for fact in primary.values()}
        if len(components) > 1:
            listed = "; ".join(f"{name} in {fact['uuid']}:{fact['conf_id']}" for name, fact in primary.items())
            return "fail", f"{len(components)} primary components: {listed}"
        if unreachable := [name for name in members if name not in known]:
            why = "".join(
                f"; {name}: {error}" for name in unreachable if (error := (reported[name] or {}).get("error"))
            )
            return "unknown", f"could not check {', '.join(unreachable)}{why}"
        if outside := [name for name in members if name not in primary]:
            listed = ", ".join(f"{name} ({known[name]['status']})" for name in outside)
            return "fail", f"not in the primary component: {listed}"
        size = len(members) + (evidence.cloud.services[service].tie_breaker is not None)
        if wrong_size := [name for name, fact in primary.items() if fact["size"] != size]:
            listed = ", ".join(f"{name} reports {known[name]['size']}" for name in wrong_size)
            return "fail", f"cluster size should be {size}: {listed}"
        return "ok", f"{', '.join(members)} in one component"
