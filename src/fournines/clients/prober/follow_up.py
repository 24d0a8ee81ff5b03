"""Decides when an infrequent probe sends extra requests between its regular ones. Pure.

An outage ends with the next success, so without follow-ups one lost request would look like an outage of two intervals.
Unlimited follow-ups overload a slow cloud: on two busy cores they caused a minute without any response. The rules:

1. Each error gets one follow-up.
2. A pending request gets one follow-up, if the probe responded promptly before.
3. While that is pending too, up to `MORE` follow, each only if no request to another service's API is overdue. One
   prompt API is not enough evidence, since the cheapest API stays prompt under CPU saturation.
4. Only a regular request that completes promptly renews the allowance of rules 2 and 3.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from fournines.clients.prober.samples import Sample

FOLLOW_UP_S = 1.0
"""The interval between follow-up decisions, and the latency limit for a prompt response or a guest connection."""
MORE = 2
"""A hung server is ejected within three seconds (`Timers.api_hung`), so three requests may be lost until then."""


@dataclass(slots=True)
class _Latest:
    """A probe's latest request."""

    intended: float
    regular: bool
    answered: bool = False


class FollowUp:
    """The follow-up state of all API probes of one prober. Times are seconds on the samples' clock."""

    def __init__(self, services: Mapping[str, str]) -> None:
        """`services` maps each probe to its API. Probes that are not listed target a guest and follow up errors
        only."""
        self._services = services
        self._latest: dict[str, _Latest] = {}
        self._failed: set[str] = set()
        self._left: dict[str, int] = {}
        self._open: set[tuple[str, float]] = set()

    def started(self, probe: str, intended: float, regular: bool) -> None:
        self._latest[probe] = _Latest(intended, regular)
        if probe in self._services:
            self._open.add((probe, intended))

    def ended(self, sample: Sample) -> None:
        self._open.discard((sample.probe, sample.intended))
        if sample.ok or sample.slow:
            self._failed.discard(sample.probe)
        else:
            self._failed.add(sample.probe)
        latest = self._latest.get(sample.probe)
        if latest and latest.intended == sample.intended:
            latest.answered = not sample.slow
            if latest.regular and sample.latency <= FOLLOW_UP_S and sample.probe in self._services:
                self._left[sample.probe] = 1 + MORE

    def due(self, probe: str, now: float) -> bool:
        """Whether to send a follow-up now, at least `FOLLOW_UP_S` after the last request. True consumes the
        allowance."""
        latest, left = self._latest.get(probe), self._left.get(probe, 0)
        if latest and not latest.answered and left and (left > MORE or self._alone(probe, now)):
            self._left[probe] -= 1
            return True
        failed = probe in self._failed
        self._failed.discard(probe)
        return failed

    def _alone(self, probe: str, now: float) -> bool:
        """Whether no other service has an overdue request."""
        late = {self._services[other] for other, since in self._open if now - since > FOLLOW_UP_S}
        return late <= {self._services[probe]}
