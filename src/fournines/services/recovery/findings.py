"""What recovery reports, for `nines status`, `nines repair` and audits."""

from __future__ import annotations

from pydantic import BaseModel, ByteSize, ConfigDict, Field

from fournines.services.recovery.onhost.recovery_leaks import LEAKED

ORPHANED = "orphaned"
"""The state of a resource whose project was deleted."""


class Finding(BaseModel):
    """A stuck, leaked or orphaned resource."""

    model_config = ConfigDict(frozen=True)

    service: str
    kind: str
    id: str
    state: str
    project: str
    remedy: str
    repairable: bool
    blocked: str
    """Why a living worker cannot be ruled out."""
    error: str
    """Of the last attempt to repair it."""
    key: str
    size: int | None = None
    """In bytes, as provisioned."""
    created: float | None = None
    """In seconds since the epoch."""

    @property
    def leaked(self) -> bool:
        return self.state == LEAKED

    @property
    def title(self) -> str:
        if self.state == ORPHANED:
            return f"{self.kind} {self.id} belongs to a deleted project"
        state = "leaked" if self.leaked else f"stuck in {self.state}"
        return f"{self.kind} {self.id} {'may be' if self.blocked else 'is'} {state}"

    def details(self, now: float) -> str:
        """Its size, age and owner, as far as they are known."""
        parts: list[str] = []
        if self.size is not None:
            parts.append(ByteSize(self.size).human_readable(separator=" "))
        if self.created is not None:
            hours = max(now - self.created, 0) / 3600
            parts.append(f"{hours:.1f} hours old" if hours < 48 else f"{hours / 24:.0f} days old")
        parts.append(f"project {self.project or 'unknown'}")
        return ", ".join(parts)

    @property
    def advice(self) -> str:
        if self.error:
            return f"the repair failed: {self.error}"
        return self.blocked or (f"nines repair can {self.remedy}" if self.repairable else self.remedy)


class Scan(BaseModel):
    findings: tuple[Finding, ...] = ()
    unreadable: dict[str, str] = Field(default_factory=dict[str, str])
    """What could not be checked -> the error."""
    repaired: tuple[str, ...] = ()
    """Keys of former findings."""
