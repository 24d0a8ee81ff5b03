"""When a rolling operation stops."""

import pytest

from fournines.cli.clouds import load
from fournines.clients.prober.samples import DEADLINE, Sample
from fournines.deploy.inspect import HostView, ServiceView
from fournines.deploy.rolling import guard
from fournines.errors import NinesError
from fournines.events import silent
from fournines.ops.guard import Probes
from fournines.ops.maintain.site import Site
from fournines.ops.problems import Problems

OK = None


def judge(monkeypatch, errors, problems, tolerate=0, outage=False):
    """`errors`: that of each request. The cloud had a stale backup before."""
    probes = Probes({"token": 5})
    for seq, error in enumerate(errors):
        probes.take(Sample(probe="token", seq=seq, intended=0, start=0, end=5, ok=error is OK, error=error))
    monkeypatch.setattr(guard, "SETTLE_S", 0)
    now = [guard.Problem(code, "", "", "a problem") for code in problems]
    found = guard.Guard(lambda *_: now, (), probes.failing, probes.new_errors, tolerate)
    found.judge("c1", "cloud", (), ["BACKUP-STALE::"], silent, outage=outage)
    return probes.new_errors()


@pytest.mark.parametrize(
    ("errors", "problems"),
    [([OK, "status 503", OK], []), ([OK, DEADLINE], []), ([], []), ([OK], ["PATCH-CODE-CHANGED"])],
)
def test_a_failed_request_a_failing_probe_or_a_new_problem_stops_it(monkeypatch, errors, problems):
    with pytest.raises(NinesError) as caught:
        judge(monkeypatch, errors, problems)
    assert caught.value.code == "ROLLOUT-STOPPED"


def test_slow_requests_tolerated_errors_and_old_problems_do_not(monkeypatch):
    assert judge(monkeypatch, [DEADLINE, "refused", OK], ["BACKUP-STALE"], tolerate=1) == []


def test_the_requests_of_a_confirmed_outage_do_not_count_against_the_next_host(monkeypatch):
    assert judge(monkeypatch, ["refused", OK], [], outage=True) == []


def ceph_problems(monkeypatch, *warnings, unreadable=(), gone=()):
    """What the guard sees after an OSD's restart."""
    hosts = ["s1", "s2", "s3"]
    facts = {"health": "HEALTH_WARN", "pgs": {}, "bytes": 0, "warnings": warnings, "quorum": hosts}
    views = {host: HostView(True, "", {"ceph": ServiceView(None, facts, "")}) for host in hosts}
    views |= {host: HostView(True, "", {"ceph": ServiceView(None, None, "no facts")}) for host in unreadable}
    views |= {host: HostView(False, "off", {}) for host in gone}
    monkeypatch.setattr("fournines.ops.problems.read_facts", lambda *_: views)
    return Problems(Site(load("lab"), {}, None, silent))("ceph-osd", ())


def test_a_known_health_check_hides_no_other(monkeypatch):
    baseline = [each.key for each in ceph_problems(monkeypatch, "PG_NOT_DEEP_SCRUBBED: 3 pgs")]
    now = ceph_problems(monkeypatch, "PG_NOT_DEEP_SCRUBBED: 4 pgs", "PG_DAMAGED: 1 pg")
    assert [each.key for each in guard.new_problems(now, baseline, ())] == ["CEPH-HEALTH-CHECK:PG_DAMAGED:"]
    assert guard.new_problems(now, baseline, ["CEPH-HEALTH-CHECK:PG_DAMAGED"]) == []
    assert guard.new_problems(now, baseline, ["CEPH-HEALTH-CHECK:RECENT_CRASH"]) != []


def test_a_dead_host_hides_no_other_and_unreadable_facts_are_a_problem(monkeypatch):
    baseline = [each.key for each in ceph_problems(monkeypatch, gone=["s1"])]
    new = guard.new_problems(ceph_problems(monkeypatch, gone=["s2"], unreadable=["s1"]), baseline, ())
    assert [each.key for each in new] == ["HOST-UNREACHABLE::s2", "SERVICE-STATE-UNKNOWN:ceph:s1"]
