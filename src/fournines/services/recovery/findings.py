"""What recovery reports, for `nines status`, `nines repair` and audits."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict, Field

from fournines.services.recovery.onhost.recovery_leaks import LEAKED


class Finding(BaseModel):
    """A stuck or leaked resource."""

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

    @property
    def leaked(self) -> bool:
        return self.state == LEAKED

    @property
    def title(self) -> str:
        state = "leaked" if self.leaked else f"stuck in {self.state}"
        return f"{self.kind} {self.id} {'may be' if self.blocked else 'is'} {state}"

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
