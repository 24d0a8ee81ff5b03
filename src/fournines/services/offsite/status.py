"""The off-site backup's lines of `nines status`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fournines.services import StatusLine
from fournines.services.backup.service import STALE_S
from fournines.services.facts import EMPTY, Facts

_RUNNING_S = 86400
"""How much longer a backup that is still running may take."""


class OffsiteFacts(Facts):
    """As this host last listed the store."""

    age: int | None = None
    """Seconds since the newest recovery point. The next four are about it."""
    complete: bool = True
    failed: int | None = None
    skipped: int = 0
    verified: Mapping[str, Any] = EMPTY
    held: Sequence[str] = ()
    running: bool = False
    restoring: bool = False


def lines(members: Sequence[OffsiteFacts]) -> Iterable[StatusLine]:
    if any(each.restoring for each in members):
        text = "an off-site restore is running or was interrupted; no backup runs until it ends"
        yield StatusLine(text, trouble=True, code="OFFSITE-RESTORE-UNFINISHED")
    running = any(each.running for each in members)
    suffix = "; a backup is running" if running else ""
    ages = [each.age for each in members if each.age is not None]
    if not ages:
        code = "OFFSITE-AGE" if running else "OFFSITE-STALE"
        yield StatusLine(f"off-site: no recovery point{suffix}", trouble=not running, code=code)
        return
    stale = min(ages) > STALE_S + (_RUNNING_S if running else 0)
    text = f"off-site: the recovery point is {min(ages) / 3600:.1f} h old{suffix}"
    yield StatusLine(text, trouble=stale, code="OFFSITE-STALE" if stale else "OFFSITE-AGE")
    # Hosts answer seconds apart.
    newest = [each for each in members if each.age is not None and each.age < min(ages) + 30]
    yield from _about_point(max(newest, key=lambda each: (bool(each.verified), each.failed is not None)))


def _about_point(facts: OffsiteFacts) -> Iterable[StatusLine]:
    if not facts.complete and facts.failed != 0:
        count = "some" if facts.failed is None else facts.failed
        text = f"off-site: the recovery point is incomplete: {count} of its items failed"
        yield StatusLine(text, trouble=True, code="OFFSITE-INCOMPLETE")
    elif not facts.complete:
        text = f"off-site: the recovery point is incomplete: no backup can wholly read {facts.skipped} of its items"
        yield StatusLine(text, code="OFFSITE-UNREADABLE")
    if facts.verified and facts.verified["failed"]:
        text = f"off-site: the test restore failed for {facts.verified['failed']} of its items"
        yield StatusLine(text, trouble=True, code="OFFSITE-TEST-FAILED")
    elif facts.verified:
        text = f"off-site: the test restore passed; {facts.verified['share']:.0%} of the data is tested"
        yield StatusLine(text, code="OFFSITE-TESTED")
    if facts.held:
        yield StatusLine(f"off-site: a restore holds {', '.join(facts.held)}", code="OFFSITE-HELD")
