"""When a probe that asks seldom asks between its regular starts. Pure.

An outage ends with the next good answer. Without these requests one that was lost would look like an outage of two
intervals; with one more for each that waited, two busy cores answered nobody for a minute. So:

1. An error is followed up, once for each.
2. A request that waits is followed up once, if the probe was prompt before.
3. While that gets no answer either, up to `MORE` follow, each only while no request to another service's API
   waits. That some API is prompt is not enough: on full cores the cheapest still is.
4. What 2 and 3 allow is renewed by a regular request that ends promptly, and by nothing else.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from fournines.clients.prober.samples import Sample

AGAIN_S = 1.0
"""How often a probe considers it, and within what an answer is prompt. So long a guest may take to connect, too."""
MORE = 2
"""A server that hangs is passed over within three seconds (`Timers.api_hung`); three requests may be lost by then."""


@dataclass(slots=True)
class _Latest:
    """A probe's latest request."""

    intended: float
    regular: bool
    answered: bool = False


class Again:
    """Of all probes of APIs that one prober makes. Times are seconds of the samples' clock."""

    def __init__(self, services: Mapping[str, str]) -> None:
        """`services`: whose API each probe asks. Who is not named asks a guest, and follows up errors alone."""
        self._services = services
        self._latest: dict[str, _Latest] = {}
        self._failed: set[str] = set()
        self._left: dict[str, int] = {}
        self._open: set[tuple[str, float]] = set()

    def asked(self, probe: str, intended: float, regular: bool) -> None:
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
            if latest.regular and sample.latency <= AGAIN_S and sample.probe in self._services:
                self._left[sample.probe] = 1 + MORE

    def due(self, probe: str, now: float) -> bool:
        """Whether it asks now, `AGAIN_S` or more after it last did. Who is told so must."""
        latest, left = self._latest.get(probe), self._left.get(probe, 0)
        if latest and not latest.answered and left and (left > MORE or self._alone(probe, now)):
            self._left[probe] -= 1
            return True
        failed = probe in self._failed
        self._failed.discard(probe)
        return failed

    def _alone(self, probe: str, now: float) -> bool:
        """Whether no other service keeps anybody waiting."""
        late = {self._services[other] for other, since in self._open if now - since > AGAIN_S}
        return late <= {self._services[probe]}
