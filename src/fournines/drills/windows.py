"""The durations and timeouts of a drill's phases."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.drills.faults import HEALED_AFTER_S

LONGEST_S = HEALED_AFTER_S - 60.0
"""The longest time that a fault is held. The hosts' heal timers, armed before the injection finished, fire soon after,
and a former minority would then legitimately accept writes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Windows:
    """Durations in seconds."""

    baseline: float = 8
    """Time without a bad request that is required before a disruptive fault."""
    clean: float = 60
    """Timeout from the first request until that baseline starts."""
    steady: float = 10
    """Time without a bad request that is required after the failover."""
    blocked: float = 30
    """How long a blocking fault is held."""
    served: float = 90
    """Timeout from the fault until the steady phase starts. The drill then heals anyway."""
    healthy: float = 300
    """Timeout until every service is healthy, before the drill and after the heal."""
    failback: float = 8
    """How long the probes continue after that."""
