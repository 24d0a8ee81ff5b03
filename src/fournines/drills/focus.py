"""`--focus`: probes one service often and the others seldom, so that a small machine can resolve one budget. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fournines.clients.prober.run import Beat
from fournines.clients.probes import HostProbe, Probe
from fournines.errors import DrillError

READ_S, WRITE_S = 0.25, 0.5
"""The intervals of the API probes in focus."""
SELDOM_S = 8.0
"""The interval of the other probes. A phase waits for a request of each, so a longer one would prolong the drill."""
MIN_DEADLINE_S = 1.0
"""With a shorter deadline, a busy machine has no clean baseline."""


def in_background(name: str, service: str, focus: str | None) -> bool:
    """Whether there is a focus, and it is neither this probe nor its service."""
    return focus not in (None, name, service)


def check_focus(focus: str | None, probes: Sequence[Probe], skipped: Sequence[str] = ()) -> None:
    """Raises DrillError unless one of these probes is in focus. `skipped`: why other probes do not run."""
    if focus is not None and all(in_background(probe.name, probe.service, focus) for probe in probes):
        services = ", ".join(sorted({probe.service for probe in probes}))
        raise DrillError(
            "; ".join([f"--focus: no probe measures {focus[:40]!r}", *skipped]),
            f"name a probe, or one of the services {services}",
            code="DRILL-FOCUS-UNKNOWN",
        )


def beat_of(probe: Probe, speed: float, focus: str | None, budget_s: float | None) -> Beat:
    """The probe's schedule. In focus its deadline is cut to the budget, which it could otherwise never confirm."""
    beat = Beat.of(probe, speed)
    # Block probes are cheap, and audits need their rate. Probes that create guests or volumes cannot go faster.
    if focus is None or probe.creates_resources:
        return beat
    if in_background(probe.name, probe.service, focus):
        return beat if isinstance(probe, HostProbe) else replace(beat, interval_s=max(SELDOM_S, beat.interval_s))
    if budget_s is not None and MIN_DEADLINE_S <= budget_s < beat.deadline_s:
        beat = replace(beat, deadline_s=budget_s)
    # An emulated guest sustains no more than its probes' full rates.
    if probe.guest_path or isinstance(probe, HostProbe):
        return beat
    return replace(beat, interval_s=(WRITE_S if probe.writes else READ_S) / speed)
