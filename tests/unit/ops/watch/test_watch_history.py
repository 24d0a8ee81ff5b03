"""From samples to error budgets, through restarts, clock steps and damaged files."""

from datetime import datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.clients.prober.samples import Sample
from fournines.ops.watch.history import files
from fournines.ops.watch.history.budget import Budget, Period
from fournines.ops.watch.history.recorder import Recorder
from fournines.ops.watch.history.store import History, saved
from fournines.ops.watch.history.timeline import DAY_S, HOUR_S, Span, Timeline, Totals


def at(text):
    return int(datetime.fromisoformat(f"{text}Z").timestamp())


DAY = at("2026-06-15T00:00")
NOON = DAY + 12 * HOUR_S


class Clock:
    def __init__(self, now=NOON):
        self.now = now

    def __call__(self):
        return self.now


def sample(seq, error=None, late=0, interval=5, probe="token"):
    start = seq * interval + late
    return Sample(
        probe=probe, seq=seq, intended=seq * interval, start=start, end=start + 0.1, ok=not error, error=error
    )


def merged(spans):
    timeline = Timeline()
    for span in spans:
        timeline |= Timeline.of(span)
    return timeline


def seconds(spans):
    return {second: span.up for span in spans for second in range(span.start, span.end)}


def recorded(samples):
    recorder = Recorder({"token": 2}, Clock(0), Clock(0))
    return merged(span for each in samples for span in recorder.spans(each))


def stored(folder, now=NOON):
    return History(folder, Clock(now)).totals(Period.year(now).start, now).get("token")


def write(folder, *spans):
    history = History(folder, Clock())
    for span in spans:
        history.add("token", span)
        history.save()
    return history


@given(st.lists(st.tuples(st.integers(0, 50), st.integers(0, 20), st.booleans())))
def test_each_second_counts_once_and_down_wins(drawn):
    spans = [Span(start, start + length, up) for start, length, up in drawn]
    expected = seconds(sorted(spans, key=lambda span: not span.up))
    assert seconds(merged(spans).spans(0)) == expected
    assert merged(spans).totals().observed_s == len(expected)


@given(st.lists(st.sampled_from(["ok", "failed", "stalled", "lost"]), max_size=15), st.data())
def test_time_is_observed_only_between_conclusive_requests(kinds, data):
    made = {"ok": {}, "failed": {"error": "refused"}, "stalled": {"error": "refused", "late": 30}}
    samples = [sample(seq, **made[kind]) for seq, kind in enumerate(kinds, 1) if kind in made]
    expected = {}
    for seq, (before, kind) in enumerate(zip(["lost", *kinds], kinds, strict=False), 1):
        if {before, kind} <= {"ok", "failed"}:
            expected |= dict.fromkeys(range(5 * seq - 5, 5 * seq), kind == "ok")
        elif kind == "failed":
            expected[5 * seq - 1] = False
    assert seconds(recorded(data.draw(st.permutations(samples))).spans(0)) == expected


def test_one_failure_of_a_fast_probe_costs_a_second():
    samples = [sample(seq, "refused" if seq == 502 else None, interval=0.25) for seq in range(1001)]
    assert recorded(samples).totals() == Totals(249, 1)


def test_a_suspend_is_not_observed():
    wall, monotonic = Clock(0), Clock(0)
    recorder, spans = Recorder({"token": 2}, wall, monotonic), []
    for seq in range(6):
        monotonic.now = seq * 5 + 0.1
        wall.now = monotonic.now + (1000 if seq >= 3 else 0)
        spans += recorder.spans(sample(seq))
    assert merged(spans).spans(0) == [Span(0, 10, True), Span(1020, 1025, True)]


def test_a_restart_restores_the_history_and_leaves_a_gap(tmp_path):
    spans = [Span(NOON - 900, NOON - 600, True), Span(NOON - 600, NOON - 590, False), Span(NOON - 60, NOON, True)]
    write(tmp_path, *spans[:2])
    assert write(tmp_path, spans[2]).spans("token", NOON - HOUR_S, NOON) == spans
    assert stored(tmp_path, NOON + 40 * DAY_S) == Totals(360, 10)


def test_an_outage_at_new_year_is_split(tmp_path):
    midnight = at("2027-01-01T00:00")
    write(tmp_path, Span(midnight - 30, midnight + 10, False))
    assert stored(tmp_path, midnight + 60) == Totals(0, 10)
    assert len(seconds(History(tmp_path, Clock(midnight + 60)).spans("token", midnight - 60, midnight + 60))) == 40


def test_days_of_running_are_compacted_and_a_clock_step_counts_nothing_twice(tmp_path):
    history = History(tmp_path, clock := Clock(DAY))
    for _ in range(3 * 48):
        clock.now += 1800
        history.add("token", Span(clock.now - 1800, clock.now, True))
        history.save()
    assert history.totals(DAY, clock.now)["token"] == stored(tmp_path, clock.now) == Totals(3 * DAY_S)
    assert len(files.path(tmp_path, DAY).read_text().splitlines()) == 24
    clock.now = NOON
    history.add("token", Span(NOON - 10, NOON, False))
    history.save()
    assert history.totals(DAY, NOON)["token"] == Totals(12 * HOUR_S - 10, 10)


SPANS = [Span(DAY, DAY + 10, True), Span(DAY + 10, DAY + 15, False), Span(DAY + 15, DAY + 30, True)]


@pytest.mark.parametrize("byte", [b"\0", b"7", b"\xff", b"\n"])
def test_a_damaged_byte_loses_only_its_record(tmp_path, byte):
    write(tmp_path, *SPANS)
    path = files.path(tmp_path, DAY)
    whole = path.read_bytes()
    for index in range(len(whole)):
        if whole[index] != byte[0]:
            path.write_bytes(whole[:index] + byte + whole[index + 1 :])
            hit = None if whole[index] == ord("\n") else SPANS[whole[:index].count(b"\n")]
            day, damaged = files.read(tmp_path, DAY)
            assert day == {"token": merged(span for span in SPANS if span != hit)}
            assert damaged


def test_a_torn_write_does_not_damage_the_next(tmp_path):
    write(tmp_path, *SPANS[:2])
    path = files.path(tmp_path, DAY)
    whole = path.read_bytes()
    for size in range(whole.index(b"\n"), len(whole) - 1):
        path.write_bytes(whole[:size])
        files.append(tmp_path, DAY, {"token": Timeline.of(SPANS[2])})
        assert files.read(tmp_path, DAY)[0]["token"].spans(DAY) == [SPANS[0], SPANS[2]]


def test_damage_is_reported_also_after_compaction(tmp_path):
    files.path(tmp_path, DAY).write_bytes(b"\0" * 4096)
    files.path(tmp_path, DAY - 9 * DAY_S).mkdir()
    (unfinished := tmp_path / ".2026-06-15.log.123").touch()
    write(tmp_path, *SPANS).compact()
    reported = []
    with saved(History(tmp_path, Clock()), reported.append) as history:
        history.add("token", Span(NOON - 5, NOON, True))
    (warning,) = reported
    assert all(part in warning for part in ("WATCH-HISTORY-DAMAGED", "2026-06-06.log", "2026-06-15.log"))
    assert stored(tmp_path) == Totals(30, 5)
    assert not unfinished.exists()


def test_a_running_watch_restores_a_deleted_file(tmp_path):
    write(tmp_path, *SPANS)
    history = History(tmp_path, clock := Clock())
    files.path(tmp_path, DAY).unlink()
    clock.now += HOUR_S
    history.save()
    history.save()
    assert stored(tmp_path) == Totals(25, 5)


def test_results_wait_in_memory_until_they_can_be_written(tmp_path):
    (folder := tmp_path / "watch").touch()
    history = write(folder, *SPANS)
    (warning,) = history.warnings()
    assert "WATCH-HISTORY-UNSAVED" in warning
    assert history.totals(DAY, NOON)["token"] == Totals(25, 5)
    folder.unlink()
    history.save()
    assert (history.warnings(), stored(folder)) == ([], Totals(25, 5))


def test_two_watches_share_the_files(tmp_path):
    first = write(tmp_path, Span(DAY, DAY + 20, True))
    write(tmp_path, *SPANS)
    first.compact()
    assert stored(tmp_path) == Totals(25, 5)


@pytest.mark.parametrize(("now", "month", "year"), [("2026-12-31T23:59:59", 31, 365), ("2028-02-01T00:00", 29, 366)])
def test_periods_follow_the_calendar(now, month, year):
    assert Period.month(at(now)).allowed_s(0.99) == month * 864
    assert Period.year(at(now)).allowed_s(0.99) == year * 864


@pytest.mark.parametrize(
    ("up", "down", "state"), [(900, 40, "met"), (899, 0, "inconclusive"), (0, 0, "inconclusive"), (0, 101, "exceeded")]
)
def test_unobserved_time_never_meets_a_budget(up, down, state):
    assert Budget(100, 1000, Totals(up, down)).state == state
