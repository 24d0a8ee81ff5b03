"""What must still be true after every drill. One file an audit, found by module name: there is no list to edit.

    ok         looked everywhere, and it is so
    fail       seen not to be so
    unknown    could not look everywhere: never ok

A request whose outcome the client does not know (deadline, connection lost) is neither lost nor kept.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cache
from typing import ClassVar, Literal

from fournines.clients.probes import Api
from fournines.drills.remote import Books
from fournines.errors import NinesError
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud
from fournines.ops.facts import Views
from fournines.parallel import parallel
from fournines.registry import instances

Outcome = Literal["ok", "fail", "unknown"]


@dataclass(frozen=True, slots=True)
class Verdict:
    """What an audit says."""

    name: str
    verdict: Outcome
    detail: str

    def as_json(self) -> dict[str, str]:
        return {"name": self.name, "verdict": self.verdict, "detail": self.detail}


@dataclass(frozen=True, slots=True)
class Evidence:
    """What audits look at, taken after the cloud was given its time to recover."""

    cloud: Cloud
    fleet: Fleet
    views: Views
    acknowledged: Mapping[str, tuple[str, ...]]
    """Writing probe -> ids of the writes that the cloud acknowledged in this run; of every probe that made any try."""
    api: Api
    """Where its clients ask, and as whom."""
    books: tuple[Books, ...] = ()
    """Of the probes that wrote from a host."""


class Audit(ABC):
    name: ClassVar[str]
    service: ClassVar[str | None] = None
    """The service that it looks at, where not every cloud has it."""
    moves: ClassVar[bool] = False
    """What it looks for among hosts may move while they are asked, and is then seen twice or nowhere."""

    @abstractmethod
    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        """Verdict and detail. A NinesError raised here means that it could not look."""


def audit_all(evidence: Evidence, again: Callable[[], Views]) -> list[Verdict]:
    """The verdict of every audit that this cloud can have, in the order of their names. All look at the same time.

    `again` looks at all hosts once more: of what moves, a failure is none when all is well then, and what could
    not be seen is known.
    """
    there = [audit for audit in catalogue().values() if audit.service in (None, *evidence.cloud.services)]
    verdicts = parallel(lambda audit: _audit(audit, evidence), there)
    doubtful = [audit for audit, seen in zip(there, verdicts, strict=True) if audit.moves and seen.verdict != "ok"]
    if doubtful:
        later = replace(evidence, views=again())
        settled = {seen.name: seen for audit in doubtful if (seen := _audit(audit, later)).verdict == "ok"}
        verdicts = [settled.get(seen.name, seen) for seen in verdicts]
    return verdicts


def _audit(audit: Audit, evidence: Evidence) -> Verdict:
    try:
        outcome, detail = audit.look(evidence)
    except NinesError as error:
        outcome, detail = "unknown", f"could not look: {error.message}"
    return Verdict(audit.name, outcome, detail)


@cache
def catalogue() -> Mapping[str, Audit]:
    """Every audit of this folder by name, sorted. Raises TypeError when two modules claim one name."""
    return instances(sys.modules[__name__], Audit)
