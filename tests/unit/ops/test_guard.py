"""When a rolling operation stops."""

import pytest

from fournines.clients.prober.samples import DEADLINE, Sample
from fournines.errors import NinesError
from fournines.events import silent
from fournines.ops import guard
from fournines.ops.maintain.site import Site

OK = None


def judge(monkeypatch, errors, problems, tolerate=0):
    """`errors`: that of each request. The cloud had a stale backup before."""
    probes = guard.Probes({"token": 5})
    for seq, error in enumerate(errors):
        probes.take(Sample(probe="token", seq=seq, intended=0, start=0, end=5, ok=error is OK, error=error))
    monkeypatch.setattr(guard, "SETTLE_S", 0)
    site = Site(None, {}, None, silent)
    found = guard.Guard(site, probes, lambda: dict.fromkeys(problems, "a problem"), ["BACKUP-STALE"], tolerate)
    found.judge("c1")
    return found.known


@pytest.mark.parametrize(
    ("errors", "problems"),
    [([OK, "status 503", OK], []), ([OK, DEADLINE], []), ([], []), ([OK], ["PATCH-CODE-CHANGED"])],
)
def test_a_failed_request_a_failing_probe_or_a_new_problem_stops_it(monkeypatch, errors, problems):
    with pytest.raises(NinesError) as caught:
        judge(monkeypatch, errors, problems)
    assert caught.value.code == "ROLLOUT-STOPPED"


def test_slow_requests_tolerated_errors_and_old_problems_do_not(monkeypatch):
    assert [*judge(monkeypatch, [DEADLINE, "refused", OK], ["BACKUP-STALE"], tolerate=1)] == ["BACKUP-STALE"]
