"""When a probe that asks seldom asks between its regular starts. Pure.

An outage ends with the next good answer. Without these requests one that was lost would look like an outage of two
intervals; with one more for each that waited, two busy cores answered nobody for a minute. So:

1. An error is followed up, once for each.
2. A request that waits is followed up once, if the probe was prompt before.
3. While that gets no answer either, up to `MORE` follow, each only when some API has promptly answered what was asked
   later. Where all are slow nobody asks more, and when they are back all ask at once.
4. What 2 and 3 allow is renewed by a regular request that ends promptly, and by nothing else.
"""

from __future__ import annotations

import math
from dataclasses import dataclass

from fournines.prove.samples import Sample

AGAIN_S = 1.0
"""How often a probe considers it, and within what an answer is prompt. So long a guest may take to connect, too."""
MORE = 2
"""A server that hangs is passed over after two seconds, in which three requests may be lost."""


@dataclass(slots=True)
class _Latest:
    """A probe's latest request."""

    intended: float
    regular: bool
    answered: bool = False


class Again:
    """Of all probes of APIs that one prober makes. Times are seconds of the samples' clock."""

    def __init__(self) -> None:
        self._latest: dict[str, _Latest] = {}
        self._failed: set[str] = set()
        self._left: dict[str, int] = {}
        self._served = -math.inf

    def asked(self, probe: str, intended: float, regular: bool) -> None:
        self._latest[probe] = _Latest(intended, regular)

    def ended(self, sample: Sample, *, api: bool = True) -> None:
        """`api`: else a guest was asked, whose answer says nothing of the APIs."""
        prompt = sample.latency <= AGAIN_S
        if sample.ok or sample.slow:
            self._failed.discard(sample.probe)
        else:
            self._failed.add(sample.probe)
        if api and prompt and sample.ok:
            self._served = max(self._served, sample.intended)
        latest = self._latest.get(sample.probe)
        if latest and latest.intended == sample.intended:
            latest.answered = not sample.slow
            if api and prompt and latest.regular:
                self._left[sample.probe] = 1 + MORE

    def due(self, probe: str) -> bool:
        """Whether it asks now, `AGAIN_S` or more after it last did. Who is told so must."""
        latest, left = self._latest.get(probe), self._left.get(probe, 0)
        if latest and not latest.answered and left and (left > MORE or self._served > latest.intended):
            self._left[probe] -= 1
            return True
        failed = probe in self._failed
        self._failed.discard(probe)
        return failed
