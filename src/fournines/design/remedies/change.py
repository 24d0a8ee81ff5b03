"""Changes to a cloud file, and their predicted result."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from fournines.design.predict.prediction import Prediction


@dataclass(frozen=True, slots=True)
class Change:
    """One decision of the operator."""

    kind: Literal["host", "rack", "feed", "switch", "bmc", "service", "timer", "repair", "site"]
    what: str
    edits: tuple[str, ...]
    """Arguments of `--set`. The names and addresses of new equipment are placeholders."""


@dataclass(frozen=True, slots=True)
class Remedy:
    changes: tuple[Change, ...]
    worst: Prediction
    """The least available service after all the changes."""

    def as_json(self) -> dict[str, Any]:
        return {
            "changes": [{"kind": each.kind, "what": each.what, "set": list(each.edits)} for each in self.changes],
            "sla_met": self.worst.sla_met,
            "worst_service": self.worst.name,
            "downtime_minutes_per_year": self.worst.downtime_s / 60,
        }


@dataclass(frozen=True, slots=True)
class Remedies:
    options: tuple[Remedy, ...]
    """Alternatives with equally many changes. If none meets the SLO, only the closest, which may have no change."""
    fewest: bool
    """The SLO is met, and every smaller combination of the proposed changes was ruled out."""

    def as_json(self) -> dict[str, Any]:
        return {"fewest": self.fewest, "options": [each.as_json() for each in self.options]}
