"""The input of a document."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Protocol

from fournines.design.checks import Design, Finding
from fournines.design.document.blocks import Tone
from fournines.design.predict.prediction import Prediction
from fournines.errors import NinesError
from fournines.model.cloud import Cloud


class LocatedFinding(Protocol):
    @property
    def finding(self) -> Finding: ...

    @property
    def place(self) -> str:
        """`file:line:column`"""
        ...

    @property
    def accepted(self) -> str | None:
        """The operator's reason, if the finding is accepted."""
        ...


@dataclass(frozen=True, slots=True)
class DrilledFault:
    fault: str
    drills: int
    results: str
    longest_outage: str


@dataclass(frozen=True, slots=True)
class DrillSummary:
    """One evidence folder, as its report judges it. This package cannot import the reader, so the caller fills it."""

    title: str
    tone: Tone
    verdict: str
    remarks: Sequence[str] = ()
    caveat: str = ""
    """Why the results may not apply to this design."""
    faults: Sequence[DrilledFault] = ()


@dataclass(frozen=True)
class Subject:
    cloud: Cloud
    origin: str
    """The name of the cloud file, and any keys that were overridden."""
    findings: Sequence[LocatedFinding]
    drills: Sequence[DrillSummary] = ()

    @cached_property
    def design(self) -> Design:
        return Design(self.cloud)

    @cached_property
    def predictions(self) -> Sequence[Prediction] | str:
        """The predictions, or the reason why there are none."""
        try:
            found = [Prediction(each, self.cloud) for each in self.design.analyses.values()]
            for each in found:
                _ = each.downtime_s  # solves the tree, which may be too large
        except NinesError as error:
            return f"{error.message}; {error.remedy}"
        return found or "the cloud runs no user-visible service itself"
