"""Unknown finding codes under `accept`."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, codes
from fournines.design.checks.design import Design
from fournines.design.checks.finding import Code, Finding
from fournines.model.spec.problems import suggest

UNKNOWN = Code(
    "ACCEPT-UNKNOWN",
    "warning",
    "unknown finding code under `accept`",
    "The cloud file accepts a code that no check reports, usually a typo. The entry has no effect.",
    "Correct or remove the code under `accept`. `nines explain` lists all codes.",
)


class Accepted(Check):
    name = "accepted"
    codes = (UNKNOWN,)

    def check(self, design: Design) -> Iterable[Finding]:
        for code in design.cloud.accept:
            if code not in codes():
                why = f"The cloud file accepts the unknown finding code {code}{suggest(code, list(codes()))}."
                yield UNKNOWN.found(code, why, ("accept", code))
