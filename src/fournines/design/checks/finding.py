"""Findings, and the explanations of their codes for `nines explain`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

Severity = Literal["error", "warning", "note"]
SEVERITIES: tuple[Severity, ...] = ("error", "warning", "note")
"""Most severe first. An error blocks `nines up` unless it is accepted."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One weakness in one cloud's design."""

    code: str
    severity: Severity
    subject: str
    """The affected host, rack, service or network."""
    why: str
    """The problem and its effect on clients."""
    fix: str
    loc: tuple[str, ...]
    """The key path in the cloud file, from the root. Keys that the file omits are skipped when it is located."""


@dataclass(frozen=True, slots=True)
class Code:
    """A kind of finding. Its code is never changed or reused."""

    code: str
    severity: Severity
    title: str
    """The problem in a few words."""
    why: str
    """The consequences, with figures and sources where available. Shown by `nines explain`."""
    fix: str
    """The general remedy."""
    builds: bool = True
    """False if a cloud with this finding cannot be built. The finding then cannot be accepted."""

    def found(
        self, subject: str, why: str, loc: tuple[str, ...] = (), *, fix: str = "", severity: Severity | None = None
    ) -> Finding:
        """Create a finding of this kind. `fix` and `severity` override the code's defaults."""
        return Finding(
            self.code,
            severity or self.severity,
            subject,
            _with_period(why),
            _capitalized(_with_period(fix or self.fix)),
            loc,
        )


def _with_period(text: str) -> str:
    return text if text.endswith(".") else f"{text}."


def _capitalized(text: str) -> str:
    """Applied to `fix` only: `why` may begin with a name, whose case must be preserved."""
    return text[:1].upper() + text[1:]
