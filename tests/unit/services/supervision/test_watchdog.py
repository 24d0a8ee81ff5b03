"""Which daemons are started again because nobody hears of them."""

from __future__ import annotations

import pytest

from fournines.services.supervision.onhost.watchdog import silent

VOLUME, SCHEDULER = "cinder-volume.service", "cinder-scheduler.service"


@pytest.mark.parametrize(
    ("rows", "found"),
    [
        ([(VOLUME, "c1", 900), (VOLUME, "c2", 3)], {VOLUME}),
        ([(VOLUME, "c1", 900), (SCHEDULER, "c1", 3)], {VOLUME}),
        ([(VOLUME, "c1", 3), (VOLUME, "c2", 900)], set[str]()),
    ],
    ids=["others of its kind are heard", "others of its host are heard", "another host's own affair"],
)
def test_one_that_is_silent_while_others_are_not(rows: list[tuple[str, str, float]], found: set[str]) -> None:
    assert silent(rows, "c1", 300) == found


def test_nobody_when_all_are_silent_for_the_database_was_away() -> None:
    assert silent([(VOLUME, "c1", 900), (SCHEDULER, "c1", 900), (VOLUME, "c2", 900)], "c1", 300) == set()
    assert silent([], "c1", 300) == set()


def test_a_row_of_a_backend_that_left_stays_and_means_nothing() -> None:
    assert silent([(VOLUME, "c1", 90_000), (VOLUME, "c1", 3)], "c1", 300) == set()
