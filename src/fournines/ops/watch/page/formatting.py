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


def percent(part: int, whole: int) -> str:
    """To four decimals."""
    return f"{part * 10**6 // whole / 10**4:.8g} %"


def clock(when: float) -> str:
    return f"{datetime.fromtimestamp(when, UTC):%H:%M:%S}"


def date(when: float) -> str:
    return f"{datetime.fromtimestamp(when, UTC):%Y-%m-%d}"


def usage(resource: str, used: float, limit: float) -> str:
    figures = f"{used:.0f} of {limit:.0f}" if "cpus" in resource else f"{used / 2**30:.1f} of {limit / 2**30:.1f} GiB"
    return f"{figures} used ({100 * used / limit:.0f} %)"
