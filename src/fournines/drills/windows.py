"""How long a drill waits for what."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.drills.faults import HEALED_AFTER_S

LONGEST_S = HEALED_AFTER_S - 60.0
"""For which a fault is held at most. Its hosts end it by themselves soon after, by timers that were armed before it was
complete, and who was cut off would then rightly accept what it must not."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Windows:
    """How long each part takes, in seconds."""

    baseline: float = 8
    """Without one bad request, before a fault that injures."""
    clean: float = 60
    """At most, from the first request until that must have begun."""
    steady: float = 10
    """Without one bad request, after the fault has been failed over from."""
    blocked: float = 30
    """For which a fault that blocks is held."""
    served: float = 90
    """At most, from the fault until the steady part must have begun; then the drill heals anyway."""
    healthy: float = 300
    """At most, until every service is healthy: before the drill and after healing."""
    failback: float = 8
    """Of probing after that."""
