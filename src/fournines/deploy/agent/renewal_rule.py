"""Which certificate of a series a host uses. The agent and `renew_certificates.py` both follow this rule.

A series is a list of {from, until, pem}: certificates for one key and the same names, issued ahead, in order of time.
Each is due `from` a Unix time at which it is already valid, and at which its predecessor is still valid.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

Series = Sequence[Mapping[str, Any]]

SPREAD = 1 / 16
"""Hosts renew within this share of the time that the old certificate has left: 8 of 132 days."""
OVERDUE = 1 / 8
"""After this share a renewal has failed."""
_TIMER_S = 90.0
"""The longest time until a host's timer has run."""


def position(series: Series, content: str) -> int | None:
    """The index of the certificate with which a PEM file begins. None: it is not of this series."""
    return next((index for index, each in enumerate(series) if content.startswith(each["pem"])), None)


def choose(series: Series, held: int | None, now: float, delay: float = 0, at_least_s: float = 0) -> int:
    """The index of the certificate to use instead of `held`, which may stay for that share of its remaining time.

    Invariants: the result is valid at `now` if any certificate is. It is older than `held` only if `held` is not due
    yet, as after a clock was ahead. A time at which none is valid comes from a wrong clock, and changes nothing.
    """
    due = max((index for index, each in enumerate(series) if each["from"] <= now), default=0)
    if held is None:
        return due
    if not series[0]["from"] <= now < series[-1]["until"]:
        return held
    if held == due - 1:
        since = series[due]["from"]
        until = series[held]["until"]
        if now < min(since + max(delay * (until - since), at_least_s), until):
            return held
    return due


def expected(series: Series, held: int | None, now: float) -> int:
    """Like `choose`, but leaves the host the time to renew by itself."""
    return choose(series, held, now, OVERDUE, _TIMER_S)


def replaced(series: Series, content: str, held: int, chosen: int) -> str:
    """The PEM file with another certificate, and the same key."""
    return series[chosen]["pem"] + content.removeprefix(series[held]["pem"])
