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
