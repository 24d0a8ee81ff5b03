"""The base class of audits of a service that each cell has too."""

from __future__ import annotations

from abc import abstractmethod

from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.errors import NinesError
from fournines.parallel import parallel

_WORST_FIRST = ("fail", "unknown", "ok")


class CellAudit(Audit):
    """The worst cell decides the outcome."""

    @abstractmethod
    def look_in(self, evidence: Evidence, cell: str | None) -> tuple[Outcome, str]:
        """`look` for one cell; None is the controllers'."""

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        cloud = evidence.cloud
        if not cloud.cells:
            return self.look_in(evidence, None)

        def one(cell: str | None) -> tuple[Outcome, str]:
            try:
                outcome, detail = self.look_in(evidence, cell)
            except NinesError as error:
                outcome, detail = "unknown", f"could not check: {error.message}"
            return outcome, f"{cell or cloud.cell}: {detail}"

        found = sorted(parallel(one, (None, *cloud.cells)), key=lambda each: _WORST_FIRST.index(each[0]))
        return found[0][0], "; ".join(detail for _, detail in found)
