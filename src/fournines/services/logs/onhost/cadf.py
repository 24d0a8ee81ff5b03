"""An event of the audit trail, in DMTF's CADF 1.0."""

import json
import uuid
from datetime import UTC, datetime

FACILITY = 13 << 3
"""Syslog's `log audit`."""
PRIORITY = FACILITY | 5


def event(action: str, outcome: str, initiator: "dict[str, object]", service: str, target: str, **more: object) -> str:
    """One line of JSON. `outcome`: success, failure or pending."""
    return json.dumps(
        {
            "typeURI": "http://schemas.dmtf.org/cloud/audit/1.0/event",
            "eventType": "activity",
            "id": str(uuid.uuid4()),
            "eventTime": datetime.now(UTC).isoformat(),
            "action": action,
            "outcome": outcome,
            "initiator": {"typeURI": "service/security/account/user", "id": "unknown", **initiator},
            "target": {"typeURI": "service", "id": target, "name": service},
            "observer": {"id": "target"},
            **more,
        },
        separators=(",", ":"),
    )
