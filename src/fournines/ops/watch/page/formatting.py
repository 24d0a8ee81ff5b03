"""Figures as text. Nothing is rounded up, so that a missed SLO never looks met."""

from __future__ import annotations

from datetime import UTC, datetime

_UNITS = (("d", 86400), ("h", 3600), ("min", 60), ("s", 1))


def duration(seconds: float) -> str:
    """In at most two adjacent units: `4 min 27 s`, `3 d`."""
    rest = int(seconds)
    parts: list[str] = []
    for unit, size in [each for each in _UNITS if each[1] <= rest][:2]:
        count, rest = divmod(rest, size)
        if count:
            parts.append(f"{count} {unit}")
    return " ".join(parts) or "0 s"


def percent(part: int, whole: int, digits: int = 4) -> str:
    scale = 10**digits
    steps = part * 100 * scale // whole if whole else 0
    return f"< {1 / scale:g} %" if part and not steps else f"{steps / scale:.8g} %"


def clock(when: float) -> str:
    return f"{datetime.fromtimestamp(when, UTC):%H:%M:%S}"


def date(when: float) -> str:
    return f"{datetime.fromtimestamp(when, UTC):%Y-%m-%d}"
