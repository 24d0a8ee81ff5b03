"""Invariants that are checked after every drill. Each module defines one audit and is discovered automatically.

    ok         the invariant holds on every host
    fail       a violation was observed
    unknown    some host could not be checked; never counts as ok

A request with an indeterminate outcome (timeout, lost connection) may or may not have been applied.
The first line of an audit's module docstring is its description for operators.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cache
from typing import ClassVar, Literal

from fournines.clients.probes import Api
from fournines.drills.remote import WriteLedger
from fournines.errors import NinesError
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud
from fournines.ops.facts import Views
from fournines.parallel import parallel
from fournines.registry import instances

Outcome = Literal["ok", "fail", "unknown"]


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of one audit."""

    name: str
    verdict: Outcome
    detail: str

    def as_json(self) -> dict[str, str]:
        return {"name": self.name, "verdict": self.verdict, "detail": self.detail}


@dataclass(frozen=True, slots=True)
class Evidence:
    """The input of the audits, collected after the recovery period."""

    cloud: Cloud
    fleet: Fleet
    views: Views
    acknowledged: Mapping[str, tuple[str, ...]]
    """Write probe -> ids of its acknowledged writes. Has an entry for every write probe that ran."""
    api: Api
    """The clients' endpoints and credentials."""
    books: tuple[WriteLedger, ...] = ()
    """Write ledgers of the probes that ran on hosts."""
    since: float = 0
    """The start of the drill, in Unix time."""


class Audit(ABC):
    name: ClassVar[str]
    service: ClassVar[str | None] = None
    """The audit runs only in clouds with this service. None: in every cloud."""
    recheck: ClassVar[bool] = False
    """The subject can move between hosts during an inspection, and then appears twice or not at all."""

    def applies(self, cloud: Cloud) -> bool:
        return self.service in (None, *cloud.services)

    @abstractmethod
    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        """Return the outcome and its detail. A NinesError raised here makes the outcome `unknown`."""


def audit_all(evidence: Evidence, reinspect: Callable[[], Views]) -> list[Verdict]:
    """Run every applicable audit in parallel, and return the verdicts in name order.

    An audit with `recheck` that is not ok runs once more on fresh views from `reinspect`, and may pass then.
    """
    applicable = [audit for audit in catalogue().values() if audit.applies(evidence.cloud)]
    verdicts = parallel(lambda audit: _audit(audit, evidence), applicable)
    to_recheck = [
        audit for audit, result in zip(applicable, verdicts, strict=True) if audit.recheck and result.verdict != "ok"
    ]
    if to_recheck:
        later = replace(evidence, views=reinspect())
        passed = {result.name: result for audit in to_recheck if (result := _audit(audit, later)).verdict == "ok"}
        verdicts = [passed.get(result.name, result) for result in verdicts]
    return verdicts


def _audit(audit: Audit, evidence: Evidence) -> Verdict:
    try:
        outcome, detail = audit.look(evidence)
    except NinesError as error:
        outcome, detail = "unknown", f"could not check: {error.message}"
    return Verdict(audit.name, outcome, detail)


@cache
def catalogue() -> Mapping[str, Audit]:
    """All audits by name, sorted. Raises TypeError when two modules define the same name."""
    return instances(sys.modules[__name__], Audit)
