"""Which daemons the watchdog restarts for a stale heartbeat."""

from __future__ import annotations

import pytest

from fournines.services.supervision.onhost.watchdog import stale_units

VOLUME, SCHEDULER = "cinder-volume.service", "cinder-scheduler.service"


@pytest.mark.parametrize(
    ("rows", "found"),
    [
        ([(VOLUME, "c1", 900), (VOLUME, "c2", 3)], {VOLUME}),
        ([(VOLUME, "c1", 900), (SCHEDULER, "c1", 3)], {VOLUME}),
        ([(VOLUME, "c1", 3), (VOLUME, "c2", 900)], set[str]()),
    ],
    ids=["same daemon is fresh elsewhere", "other daemon on the host is fresh", "stale on another host"],
)
def test_a_local_daemon_is_stale_while_others_are_fresh(rows: list[tuple[str, str, float]], found: set[str]) -> None:
    assert stale_units(rows, "c1", 300) == found


def test_nothing_is_restarted_after_a_database_outage() -> None:
    assert stale_units([(VOLUME, "c1", 900), (SCHEDULER, "c1", 900), (VOLUME, "c2", 900)], "c1", 300) == set()
    assert stale_units([], "c1", 300) == set()


def test_the_row_of_a_removed_backend_is_ignored() -> None:
    assert stale_units([(VOLUME, "c1", 90_000), (VOLUME, "c1", 3)], "c1", 300) == set()
