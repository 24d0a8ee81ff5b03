"""Comparing replicas under writes: an in-flight write is never a difference, and a lost one always is."""

from __future__ import annotations

from collections.abc import Mapping

from hypothesis import given
from hypothesis import strategies as st

from fournines.drills.differences import Checksums, Comparison, Difference, compare, differences

Rows = Mapping[int, int]
"""Key -> content."""


def checksums(rows: Rows, cells: int = 4) -> Checksums:
    """A replica's checksums, with rows assigned to cells by key."""
    found: dict[tuple[str, str], tuple[int, int]] = {}
    for key, content in rows.items():
        cell = ("t", str(key % cells))
        count, total = found.get(cell, (0, 0))
        # Any deterministic hash of the row will do.
        found[cell] = (count + 1, total ^ hash((key, content, "salt")) & 0xFFFFFFFF)
    return found


def test_one_reading() -> None:
    same = checksums({1: 1, 2: 2})
    assert differences({"a": same, "b": same}) == {}
    more = differences({"a": same, "b": checksums({1: 1, 2: 2, 5: 5}), "c": same})
    assert {pair: each.rows for pair, each in more.items()} == {("b", ("t", "1")): 1}
    fewer = differences({"a": same, "b": checksums({1: 1})})
    assert {pair: each.rows for pair, each in fewer.items()} == {("b", ("t", "2")): -1}
    other = differences({"a": same, "b": checksums({1: 1, 2: 3})})
    assert {each.rows for each in other.values()} == {0}
    assert all(each.contents for each in other.values())


def test_a_difference_needs_three_readings() -> None:
    apart = {"a": checksums({1: 1}), "b": checksums({1: 2})}
    first = compare(apart)
    assert first.open
    assert not first.proven
    assert not compare(apart, first).proven
    assert compare(apart, compare(apart, first)).proven
    alike = {"a": checksums({1: 1}), "b": checksums({1: 1})}
    assert compare(alike, first) == Comparison({}, {})
    moved = {"a": checksums({1: 2}), "b": checksums({1: 3})}
    assert compare(moved, first).open
    assert not compare(moved, first).proven


def test_an_in_flight_insert_and_delete_are_no_difference() -> None:
    """Two identical readings of replicas that are consistent."""
    first = compare({"a": checksums({1: 1}), "b": checksums({})})
    second = compare(
        {"a": checksums({}), "b": checksums({})}, compare({"a": checksums({1: 1}), "b": checksums({})}, first)
    )
    assert second == Comparison({}, {})


def test_a_changed_difference_restarts_the_count() -> None:
    apart, other = {"a": checksums({1: 1}), "b": checksums({1: 2})}, {"a": checksums({1: 1}), "b": checksums({1: 3})}
    found = None
    for each in (apart, apart, other, other, apart, apart):
        found = compare(each, found)
        assert not found.proven
    assert compare(apart, found).proven


def test_a_cell_that_matched_once_stays_equal() -> None:
    apart, alike = {"a": checksums({1: 1}), "b": checksums({1: 2})}, {"a": checksums({1: 1}), "b": checksums({1: 1})}
    assert compare(apart, compare(alike)) == Comparison({}, {})


writes = st.lists(st.tuples(st.integers(0, 15), st.one_of(st.none(), st.integers(0, 10**9))), max_size=30)
"""A sequence of (key, content). None deletes the row."""


def after(done: list[tuple[int, int | None]], upto: int) -> dict[int, int]:
    """The rows after the first `upto` writes."""
    rows: dict[int, int] = {}
    for number, (key, content) in enumerate(done[:upto]):
        # Rewriting the same content gives a new version, as an update timestamp would.
        rows.pop(key, None)
        if content is not None:
            rows[key] = content * 100 + number
    return rows


@given(writes, st.lists(st.tuples(st.integers(0, 30), st.integers(0, 30)), min_size=2, max_size=6), st.integers(1, 20))
def test_consistent_replicas_never_differ(
    done: list[tuple[int, int | None]], readings: list[tuple[int, int]], cells: int
) -> None:
    """Writes have one order, and in each reading every replica has at least what any had in the previous one."""
    least, found = 0, None
    for one, other in readings:
        shown = [max(least, each) for each in (one, other)]
        least = max(shown)
        found = compare(
            {name: checksums(after(done, upto), cells) for name, upto in zip("ab", shown, strict=True)}, found
        )
        # A checksum collision could hide a write, but 32 bits are enough for so few rows.
        assert not found.proven


@given(st.dictionaries(st.integers(0, 15), st.integers(), max_size=10), st.integers(0, 15), writes, st.integers(1, 20))
def test_a_missing_row_is_always_detected(
    rows: dict[int, int], lost: int, done: list[tuple[int, int | None]], cells: int
) -> None:
    """This holds whatever is written to other rows on all replicas meanwhile."""
    others = [(key, content) for key, content in done if key != lost]
    found = None
    for upto in range(0, max(len(others) + 2, 11), 5):
        now = {key: value for key, value in {**rows, **after(others, upto)}.items() if key != lost}
        found = compare({"a": checksums({**now, lost: 1}, cells), "b": checksums(now, cells)}, found)
        assert ("b", ("t", str(lost % cells))) in found.open
        if upto >= 10:
            assert found.proven[("b", ("t", str(lost % cells)))].rows == -1
    assert found is not None
    assert isinstance(next(iter(found.open.values())), Difference)
