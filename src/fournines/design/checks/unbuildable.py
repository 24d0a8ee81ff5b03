"""Services that can be checked and predicted, but not built."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.model.cloud import Placement

UNSUPPORTED = Code(
    "STRATEGY-UNSUPPORTED",
    "error",
    "nines does not deploy this strategy",
    "Some strategies are modelled only for comparison. `nines predict` works on them, but `nines up` and "
    "`nines apply` refuse them.",
    "Remove `strategy` from the service.",
    builds=False,
)
INCOMPLETE = Code(
    "STRATEGY-INCOMPLETE",
    "error",
    "a strategy lacks options that it needs",
    "With `strategy: external`, the cloud needs the service's address and credentials. An active-backup database or "
    "broker needs an address and a disk. `nines predict` works without them, but `nines up` and `nines apply` do not.",
    "Add the options that the finding names to the service.",
    builds=False,
)


class Unbuildable(Check):
    name = "unbuildable"
    codes = (UNSUPPORTED, INCOMPLETE)

    def check(self, design: Design) -> Iterable[Finding]:
        return (_finding(placement) for placement in design.cloud.services.values() if not placement.built)


def _finding(placement: Placement) -> Finding:
    name = placement.name
    if placement.missing:
        keys = ", ".join(placement.missing)
        why = f"{name} with the strategy {placement.strategy.name} cannot be built without {keys}"
        return INCOMPLETE.found(name, why, ("services", name), fix=f"add {keys} to services.{name}")
    why = f"{name} with the strategy {placement.strategy.name} can be checked and predicted, but not built"
    return UNSUPPORTED.found(name, why, ("services", name, "strategy"), fix=f"remove services.{name}.strategy")
