"""The pauses of a polling loop."""

from types import SimpleNamespace

from fournines import polling


def test_slow_polls_get_longer_pauses_within_the_limit_and_the_deadline(monkeypatch):
    spans = []
    monkeypatch.setattr(polling, "time", SimpleNamespace(monotonic=lambda: sum(spans), sleep=spans.append))
    pacer = polling.Pacer(0.5)
    for poll_s in (0, 1, 20, 0, 9):
        spans.append(poll_s)
        pacer.sleep(until=43)
    assert spans[1::2] == [0.5, 3, 5, 0.5, 2]


def test_a_wait_polls_at_once_and_at_the_timeout(monkeypatch):
    spans = []
    monkeypatch.setattr(polling, "time", SimpleNamespace(monotonic=lambda: sum(spans), sleep=spans.append))
    assert [*polling.attempts(0, 2)] == [0]
    assert [*polling.attempts(5, 2)] == [0, 2, 4, 6]
    assert not polling.wait_until(lambda: False, 3, 1)
    assert polling.wait_until(lambda: sum(spans) > 9, 60, 1)
    assert sum(spans) == 10
