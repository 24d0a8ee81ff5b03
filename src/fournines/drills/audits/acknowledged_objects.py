"""No acknowledged S3 object is lost or corrupted."""

from __future__ import annotations

from fournines.clients.probes import catalogue
from fournines.drills import objects
from fournines.drills.audits import Audit, Evidence, Outcome


class AcknowledgedObjects(Audit):
    name = "acknowledged-objects"
    service = "radosgw"

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        keys = [key for name, acks in evidence.acknowledged.items() if catalogue()[name].stores for key in acks]
        if not keys:
            return "unknown", "nothing to check: no object write was acknowledged"
        if lost := objects.lost(evidence.api, keys):
            example = min(lost)
            return "fail", f"{len(lost)} of {len(keys)} acknowledged objects lost, such as {example}: {lost[example]}"
        return "ok", f"all {len(keys)} objects read back"
