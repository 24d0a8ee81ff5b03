"""Upper bounds hold for other clients too, and a verdict is no stronger than its samples."""

import math
from random import Random

import pytest
from independent_client import longest_outage

from fournines.clients.prober.samples import Sample
from fournines.drills.report import Marks, evaluate_samples
from fournines.drills.report_text import seconds

MARKS = Marks(inject=10, injected=10.1, heal=40, end=70)


def client(down, interval, deadline, offset=0.0, latency=0.05):
    """Requests to a service that, in each (start, end, hangs) of `down`, either queues or refuses them."""
    found = []
    for seq in range(math.ceil((MARKS.end - offset) / interval)):
        start = offset + seq * interval
        end, error = start + latency, None
        for since, until, hangs in down:
            if since <= start < until:
                end, error = (until + latency, None) if hangs else (end, "refused")
        if end - start > deadline:
            end, error = start + deadline, "deadline"
        found.append(Sample(probe="read", seq=seq, intended=start, start=start, end=end, ok=not error, error=error))
    return found


def measure(down, interval, deadline, budget, offset=0.0, stall=None):
    samples = client(down, interval, deadline, offset)
    return evaluate_samples(
        name="read",
        service="nova",
        stall_s=stall,
        samples=samples,
        marks=MARKS,
        interval_s=interval,
        budget_s=budget,
        bound_s=6,
        deadline_s=deadline,
    )


def test_no_client_sees_an_outage_beyond_the_printed_upper_bound():
    verdicts, unseen = set(), 0
    for seed in range(300):
        rng = Random(seed)
        down = [
            (start, start + rng.uniform(0, rng.choice((2, 6, 12))), rng.random() < 0.5)
            for start in (10 + rng.choice((0, rng.uniform(0, 5))), rng.uniform(35, 48))
        ]
        interval, deadline, budget = rng.choice((0.5, 1, 3, 8)), rng.choice((2, 5)), rng.choice((1, 5, 15))
        probe = measure(down, interval, deadline, budget, rng.uniform(0, interval), rng.choice((None, 1)))
        printed = max(float(seconds(phase.upper_s, up=True)) for phase in (probe.failover, probe.failback))
        other = client(down, 0.7, deadline, rng.uniform(0, 0.7))
        seen = longest_outage([(one.start, one.end if one.ok else math.inf) for one in other], MARKS.inject, MARKS.end)
        truth = max(until - since for since, until, _ in down)
        assert max(seen, truth, probe.outage.upper_s, *(one.latency for one in other)) <= printed + 1e-6, seed
        assert probe.interruption.lower_s <= truth + 1e-6, seed
        assert probe.verdict != "met" or max(truth, deadline) <= budget, seed
        assert probe.verdict != "missed" or truth > budget, seed
        verdicts.add(probe.verdict)
        unseen += seen > probe.outage.upper_s
    assert verdicts == {"met", "missed", "inconclusive"}
    assert unseen > 30, "failed requests alone would have understated these"


def test_a_stall_below_the_deadline_is_not_zero():
    probe = measure([(10, 14.8, True)], interval=3, deadline=5, budget=15)
    assert (probe.errors, probe.outage.upper_s, probe.verdict) == (0, 0, "met")
    assert (probe.failover.upper_s, probe.latency_max_s) == pytest.approx((4.85, 2.85))


@pytest.mark.parametrize(
    ("down", "interval", "deadline", "budget", "verdict", "reason"),
    [
        ([], 0.5, 2, 2, "met", None),
        ([], 3, 2, 2, "inconclusive", "resolution"),
        ([], 0.5, 5, 2, "inconclusive", "deadline"),
        ([], 0.5, 2, 0, "inconclusive", "zero-budget"),
        ([(10, 14, True)], 0.5, 5, 3, "inconclusive", "latency"),
        ([(10, 15, False)], 0.5, 2, 4.8, "inconclusive", "resolution"),
        ([(69, 99, False)], 0.5, 2, 15, "inconclusive", "open-ended"),
        ([(10, 15, False)], 0.5, 5, 4, "missed", None),
        ([(45, 50, False)], 0.5, 2, 4, "missed", None),
        ([(10, 10.1, False)], 0.5, 2, 0, "missed", None),
        ([(10, 50, False)], 0.5, 2, None, None, None),
    ],
)
def test_verdicts(down, interval, deadline, budget, verdict, reason):
    probe = measure(down, interval, deadline, budget)
    assert (probe.verdict, probe.reason) == (verdict, reason)
    assert probe.budget_kept is {"met": True, "missed": False}.get(verdict)


@pytest.mark.parametrize(("at", "uppers"), [(20, (2.05, 1.05)), (39, (2.05, 1.05)), (40, (1.05, 2.05))])
def test_a_failed_request_counts_in_one_phase(at, uppers):
    probe = measure([(at, at + 0.1, False)], interval=1, deadline=2, budget=15)
    assert (probe.failover.upper_s, probe.failback.upper_s) == pytest.approx(uppers)
