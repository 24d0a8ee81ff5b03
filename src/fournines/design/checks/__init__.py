"""Design checks, run before anything is built. Each module holds one family of checks and is discovered by name.

    Design -> Check.check -> Finding

Checks are pure and fast: they read the resolved cloud and never contact a host.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from functools import cache
from typing import ClassVar

from fournines.design.checks.design import Design
from fournines.design.checks.finding import SEVERITIES, Code, Finding, Severity
from fournines.errors import NinesError
from fournines.model.spec.problems import suggest
from fournines.registry import instances

__all__ = ["Check", "Code", "Design", "Finding", "Severity", "catalogue", "codes", "explain", "run"]


class Check(ABC):
    """One family of design checks. Instances are stateless."""

    name: ClassVar[str]
    codes: ClassVar[tuple[Code, ...]]
    """Every finding code that this family can report."""

    @abstractmethod
    def check(self, design: Design) -> Iterable[Finding]:
        """The findings for this design, in any order."""


@cache
def catalogue() -> Mapping[str, Check]:
    """Every family in this package by name, sorted. Raises TypeError when two modules use the same name."""
    return instances(sys.modules[__name__], Check)


@cache
def codes() -> Mapping[str, Code]:
    """Every finding code, sorted. Raises TypeError when two families define the same one."""
    found: dict[str, Code] = {}
    for check in catalogue().values():
        for code in check.codes:
            if code.code in found:
                raise TypeError(f"two checks have the code {code.code}")
            found[code.code] = code
    return dict(sorted(found.items()))


def explain(code: str) -> Code:
    """Look up a finding code, ignoring case. Raises NinesError with a suggestion when it is unknown."""
    wanted = code.upper()
    if wanted not in codes():
        raise NinesError(
            f"unknown finding code {code[:60]!r}{suggest(wanted, list(codes()))}",
            "`nines explain` lists all codes",
            code="FINDING-UNKNOWN",
        )
    return codes()[wanted]


def run(design: Design) -> tuple[Finding, ...]:
    """Every finding, sorted by severity (errors first), then by code and subject."""
    found = {finding: None for check in catalogue().values() for finding in check.check(design)}
    return tuple(sorted(found, key=lambda each: (SEVERITIES.index(each.severity), each.code, each.subject, each.why)))
