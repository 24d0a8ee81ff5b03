"""When an update stops after a host."""

import pytest

from fournines.clients.prober.samples import DEADLINE, Sample
from fournines.errors import NinesError
from fournines.events import silent
from fournines.ops.maintain.site import Site
from fournines.ops.update import run
from fournines.ops.update.guard import Guard

OK = None


def judge(monkeypatch, errors, problems, tolerate=0):
    """`errors`: that of each request. The cloud had a stale backup before."""
    guard = Guard({"token": 5})
    for seq, error in enumerate(errors):
        guard.take(Sample(probe="token", seq=seq, intended=0, start=0, end=5, ok=error is OK, error=error))
    monkeypatch.setattr(run, "SETTLE_S", 0)
    monkeypatch.setattr(run, "_problems", lambda *_: dict.fromkeys(problems, "a problem"))
    site = Site(None, {}, None, silent)
    return run._judge(site, None, guard, {"BACKUP-STALE": ""}, ["c1"], run.Limits(errors=tolerate))


@pytest.mark.parametrize(
    ("errors", "problems"),
    [([OK, "status 503", OK], []), ([OK, DEADLINE], []), ([], []), ([OK], ["PATCH-CODE-CHANGED"])],
)
def test_a_failed_request_a_failing_probe_or_a_new_problem_stops_it(monkeypatch, errors, problems):
    with pytest.raises(NinesError) as caught:
        judge(monkeypatch, errors, problems)
    assert caught.value.code == "UPDATE-STOPPED"


def test_slow_requests_tolerated_errors_and_old_problems_do_not(monkeypatch):
    assert [*judge(monkeypatch, [DEADLINE, "refused", OK], ["BACKUP-STALE"], tolerate=1)] == ["BACKUP-STALE"]
