"""The times of `--from` and `--to`."""

from __future__ import annotations

import re
from datetime import UTC, datetime

_SCRAPED_S = 30
"""The longest scrape interval: a poll that finished as its interval ended is stored by then."""


def parse(text: str) -> int:
    """An ISO 8601 month, date or time, in UTC unless it has an offset. Raises ValueError."""
    try:
        moment = datetime.fromisoformat(f"{text}-01" if re.fullmatch(r"\d{4}-\d\d", text) else text)
    except ValueError:
        raise ValueError(f"{text!r} is not a time; write 2026-03, 2026-03-01 or 2026-03-01T12:00+01:00") from None
    if not 2000 <= moment.year < 9999:
        raise ValueError(f"{text!r}: the year is out of range")
    return int(moment.replace(tzinfo=moment.tzinfo or UTC).timestamp())


def written(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def settled(now: float, interval: int) -> int:
    """The time before which no more samples will arrive."""
    return int(now - _SCRAPED_S) // interval * interval


def month_before(end: int) -> int:
    """The start of the month in which a period with that end finishes."""
    return int(datetime.fromtimestamp(end - 1, UTC).replace(day=1, hour=0, minute=0, second=0).timestamp())
