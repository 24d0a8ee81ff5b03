"""Proposes rarer and shorter site outages and operator errors, which no change to the design masks."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from fournines.design.predict.prediction import Prediction
from fournines.design.predict.rates import OUTSIDE, defaults, rates
from fournines.design.remedies.change import Change
from fournines.model.cloud import Cloud

_STEPS = 32
_NOUNS = {"site": "site outages", "operator": "operator errors"}


@dataclass(frozen=True, slots=True)
class Site:
    """Targets for the rates outside the cloud."""

    cloud: Cloud
    """With the present rates."""
    targets: Mapping[str, tuple[float, float]]
    """Kind of rate -> outages a year, and their hours."""

    @classmethod
    def best(cls, cloud: Cloud) -> Site | None:
        """The low ends of the default ranges; None if the cloud's rates are as low already."""
        targets: dict[str, tuple[float, float]] = {}
        for kind in OUTSIDE:
            now = rates(cloud)[kind]
            default = defaults()[kind]
            low = min(now.per_year, default.range[0]), min(now.repair_hours, default.repair_range[0])
            if now.counted and now.unavailability and low != (now.per_year, now.repair_hours):
                targets[kind] = low
        return cls(cloud, targets) if targets else None

    def apply(self, cloud: Cloud) -> Cloud:
        changed = dict(cloud.rates)
        for kind, (per_year, hours) in self.targets.items():
            kept = {key: value for key, value in changed.get(kind, {}).items() if key != "mttf_hours"}
            changed[kind] = {**kept, "per_year": per_year, "repair_hours": hours}
        return replace(cloud, rates=changed)

    def predicted(self, predictions: Sequence[Prediction]) -> list[Prediction]:
        """These predictions of one cloud, at the target rates."""
        cloud = self.apply(predictions[0].cloud)
        known = rates(cloud)
        return [Prediction(replace(each.analysis, rates=known), cloud) for each in predictions]

    def relaxed(self, predictions: Sequence[Prediction]) -> Site:
        """The targets nearest to the present rates at which all these services still meet the SLO."""
        met = 0
        missed = _STEPS
        while missed - met > 1:
            step = (met + missed) // 2
            if all(each.sla_met for each in self._towards_now(step / _STEPS).predicted(predictions)):
                met = step
            else:
                missed = step
        return self._towards_now(met / _STEPS)

    @property
    def change(self) -> Change:
        now = rates(self.cloud)
        texts: list[str] = []
        edits: list[str] = []
        for kind, (per_year, hours) in self.targets.items():
            texts.append(
                f"{_NOUNS[kind]} to {per_year:g} a year of {hours * 60:.0f} min "
                f"(now {now[kind].per_year:g} of {now[kind].repair_hours * 60:.0f} min)"
            )
            if "mttf_hours" in self.cloud.rates.get(kind, {}):
                edits.append(f"rates.{kind}.mttf_hours=")
            edits += [f"rates.{kind}.per_year={per_year:g}", f"rates.{kind}.repair_hours={hours:g}"]
        return Change("site", f"keep {', and '.join(texts)}", tuple(edits))

    def _towards_now(self, share: float) -> Site:
        now = rates(self.cloud)
        targets = {
            kind: (_between(per_year, now[kind].per_year, share), _between(hours, now[kind].repair_hours, share))
            for kind, (per_year, hours) in self.targets.items()
        }
        return Site(self.cloud, targets)


def _between(low: float, high: float, share: float) -> float:
    """On a logarithmic scale, rounded down to two digits."""
    value = low * (high / low) ** share
    digits = 1 - math.floor(math.log10(value))
    return max(low, round(math.floor(value * 10**digits) / 10**digits, digits))
