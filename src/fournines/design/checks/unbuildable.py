"""Services that can be checked and predicted, but not built."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.model.cloud import Placement

UNSUPPORTED = Code(
    "STRATEGY-UNSUPPORTED",
    "error",
    "nines does not deploy this strategy",
    "Some designs are modelled only for comparison, such as a database or broker on DRBD or a shared disk, and a "
    "`tie_breaker` host. `nines predict` works on them, but `nines up` and `nines apply` refuse them.",
    "Remove `strategy` or `tie_breaker` from the service.",
    builds=False,
)
INCOMPLETE = Code(
    "STRATEGY-INCOMPLETE",
    "error",
    "an external service lacks connection options",
    "With `strategy: external`, the cloud connects to a service that somebody else operates, and needs its address "
    "and credentials. `nines predict` works without them, but `nines up` and `nines apply` do not.",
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
        why = f"{name} is external, and the cloud cannot connect to it without {keys}"
        return INCOMPLETE.found(name, why, ("services", name), fix=f"add {keys} to services.{name}")
    key = "tie_breaker" if placement.tie_breaker else "strategy"
    what = "a tie_breaker" if placement.tie_breaker else f"the strategy {placement.strategy.name}"
    why = f"{name} with {what} can be checked and predicted, but not built"
    return UNSUPPORTED.found(name, why, ("services", name, key), fix=f"remove services.{name}.{key}")
