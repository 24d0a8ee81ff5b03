"""The split-brain check: which members are in a minority, their trials, and the verdict."""

from __future__ import annotations

import json
import re
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

import pytest
from hypothesis import given
from hypothesis import strategies as st
from views import cloud

from fournines.drills.faults import Cut, catalogue, named
from fournines.drills.faults._pair import both
from fournines.drills.minority import Tried, Watch, attempt, cut_by, in_minority, judge, trials
from fournines.errors import HostError
from fournines.hosts import PowerState
from fournines.model.steps import Command
from fournines.services import SplitBrainCheck

CONTROL = ("c1", "c2", "c3")


@pytest.mark.parametrize(
    ("cut", "targets", "minority"),
    [
        (None, ("c1",), ()),
        ("apart", ("c1",), ("c1",)),
        ("together", ("c1",), ("c1",)),
        ("apart", ("c1", "c2"), ("c1", "c2", "c3")),
        ("together", ("c1", "c2"), ("c3",)),
        ("together", ("c1", "n1"), ("c1",)),
        ("apart", ("g1",), ()),
        ("apart", (), ()),
    ],
)
def test_members_in_a_minority(cut: Cut, targets: tuple[str, ...], minority: tuple[str, ...]) -> None:
    assert in_minority(cut, targets, CONTROL) == minority


@pytest.mark.parametrize(
    ("first", "second", "cut", "targets"),
    [
        ("host-isolate", "packet-loss", "apart", ["c1"]),
        ("partition", "packet-loss", "together", ["c1"]),
        # A powered-off host also counts as separated.
        ("host-isolate", "power-loss", "apart", ["c1", "c2"]),
        ("partition", "power-loss", None, ["c1", "c2"]),
        ("packet-loss", "packet-loss", None, []),
    ],
)
def test_partition_caused_by_a_pair(first: str, second: str, cut: Cut, targets: list[str]) -> None:
    pair = both(named(first), named(second))
    pair.hosts_of_each = (["c1"], ["c2"])
    assert cut_by(pair, ["c1", "c2"]) == (cut, targets)


def test_two_halves_are_both_minorities() -> None:
    assert in_minority("together", ("a", "b"), ("a", "b", "c", "d")) == ("a", "b", "c", "d")


@given(
    cut=st.sampled_from([None, "apart", "together"]),
    members=st.sets(st.integers(0, 8), min_size=1),
    targets=st.sets(st.integers(0, 11)),
)
def test_members_outside_the_minority_form_a_majority(cut: Cut, members: set[int], targets: set[int]) -> None:
    names, cut_off = [f"m{n}" for n in sorted(members)], [f"m{n}" for n in sorted(targets)]
    minority = {*in_minority(cut, cut_off, names)}
    majority = {*names} - minority
    assert not majority or 2 * len(majority) > len(names)
    if cut is None:
        assert not minority
    elif cut == "apart" and len(names) > 1:
        assert {*names} & {*cut_off} <= minority


def test_faults_that_partition_live_hosts() -> None:
    cutting = {name: fault.cuts for name, fault in catalogue().items() if fault.cuts}
    assert {"blackhole", "deaf", "mute", "host-isolate", "partition"} <= {*cutting}
    assert cutting["partition"] == "together"
    assert named("power-loss").cuts is named("packet-loss").cuts is None


def test_quorum_services_get_trials_on_the_minority() -> None:
    wanted = trials("apart", ("c3",), cloud())
    assert {*wanted} == {("galera", "c3"), ("pacemaker", "c3")}, "keystone needs no quorum"
    assert wanted["pacemaker", "c3"].after_s > cloud().timers.vip_failover(), "it may hold the VIP until it is fenced"
    assert not trials(None, ("c3",), cloud())


def tried(result: str, host: str = "c1", service: str = "galera", after_s: float = 4.0) -> Tried:
    return Tried(service, host, result, "why", after_s)  # type: ignore[arg-type]


def test_verdict_of_trials() -> None:
    def verdict(*each: Tried) -> str | None:
        found = judge(each)
        return found and found.verdict

    assert verdict() is None, "no minority, no audit"
    assert verdict(tried("refused"), tried("off")) == "ok"
    assert verdict(tried("refused"), tried("unknown")) == "ok", "one conclusive trial is enough"
    assert verdict(tried("refused"), tried("unknown", host="c2")) == "unknown"
    assert verdict(tried("refused"), tried("unknown", service="etcd")) == "unknown"
    assert verdict(tried("off"), tried("unknown", "c2"), tried("accepted", "c3")) == "fail", "the worst wins"
    vip = ("pacemaker", "c1")
    assert judge([tried("refused")], [("galera", "c1")]) == judge([tried("refused")])
    assert [each and each.verdict for each in (judge([tried("refused")], [vip]), judge([tried("off")], [vip]))] == [
        "unknown",
        "ok",
    ]
    ok = judge([tried("refused"), tried("refused", service="etcd"), tried("off", after_s=7.2)])
    assert ok is not None
    assert ok.detail == "c1: 2 trials, none accepted (etcd, galera), powered off 7 s after the fault"


@given(st.lists(st.sampled_from(["accepted", "refused", "off", "unknown"])))
def test_ok_needs_an_observed_refusal_or_power_off(result: list[str]) -> None:
    verdict = judge([tried(each) for each in result])
    if "accepted" in result:
        assert verdict is not None
        assert verdict.verdict == "fail"
    elif result:
        assert verdict is not None
        assert (verdict.verdict == "ok") == bool({"refused", "off"} & {*result})


@dataclass
class CutOffHost:
    """A host with power control, whose trials print a fixed output."""

    name: str = "c1"
    output: str = ""
    state: PowerState = "on"
    calls: list[float] = field(default_factory=list[float])

    def argv(self, command: Sequence[str]) -> list[str]:
        self.calls.append(time.monotonic())
        if self.state == "off":
            raise HostError(self.name, "is off")
        return [sys.executable, "-c", "import sys; print(sys.argv[1])", self.output]

    def power(self) -> PowerState:
        return self.state

    def power_on(self) -> None:
        self.state = "on"

    def power_off(self) -> None:
        self.state = "off"


TRIAL = SplitBrainCheck(Command(awaits="", argv=("try",)))


def reply(accepted: bool | None) -> str:
    return json.dumps({"accepted": accepted, "seen": "so"})


def test_one_trial() -> None:
    assert attempt(CutOffHost(output=reply(True)), TRIAL) == ("accepted", "so")
    assert attempt(CutOffHost(output=reply(False)), TRIAL) == ("refused", "so")
    assert attempt(CutOffHost(output=reply(None)), TRIAL) == ("unknown", "so")
    for nonsense in ("", "[]", "{}", "no"):
        assert attempt(CutOffHost(output=nonsense), TRIAL)[0] == "unknown"


def watched(host: CutOffHost, trial: SplitBrainCheck = TRIAL) -> Watch:
    with Watch({("galera", "c1"): trial}, {"c1": host}) as watch:
        until = time.monotonic() + 20
        while not host.calls and time.monotonic() < until and not trial.after_s:
            time.sleep(0.01)
    return watch


def test_trials_run_only_during_the_fault() -> None:
    host = CutOffHost(output=reply(True))
    (verdict,) = watched(host).verdicts()
    assert verdict.verdict == "fail"
    assert "galera on c1" in verdict.detail
    calls = len(host.calls)
    time.sleep(0.2)
    assert len(host.calls) == calls


def test_a_fenced_host_passes() -> None:
    (verdict,) = watched(CutOffHost(state="off")).verdicts()
    assert verdict.verdict == "ok"
    assert re.match(r"c1: powered off \d+ s", verdict.detail), verdict.detail


def test_a_host_that_powers_off_slowly_passes() -> None:
    class Dying(CutOffHost):
        def power(self) -> PowerState:
            return "on" if time.monotonic() < self.calls[0] + 3 else "off"

    (verdict,) = watched(Dying(state="off")).verdicts()
    assert verdict.verdict == "ok"


def test_a_heal_before_the_first_trial_gives_unknown() -> None:
    (verdict,) = watched(CutOffHost(output=reply(True)), SplitBrainCheck(TRIAL.command, after_s=60)).verdicts()
    assert verdict.verdict == "unknown"
    assert "galera on c1: healed" in verdict.detail


def test_the_heal_waits_for_trials_except_on_unreachable_hosts() -> None:
    late = SplitBrainCheck(TRIAL.command, after_s=60)
    wanted = {("galera", "c1"): TRIAL, ("pacemaker", "c1"): late, ("pacemaker", "c2"): late}
    gone, there = CutOffHost(name="c1", state="off"), CutOffHost(name="c2", output=reply(False))
    with Watch(wanted, {"c1": gone, "c2": there}) as watch:
        until = time.monotonic() + 20
        while watch.pending() != [("pacemaker", "c2")] and time.monotonic() < until:
            time.sleep(0.01)
        assert watch.pending() == [("pacemaker", "c2")]
    (verdict,) = watch.verdicts()
    assert "pacemaker on c2: healed" in verdict.detail
    assert "c1" not in verdict.detail, "c1 was powered off"


def test_no_minority_gives_no_verdict() -> None:
    with Watch({}, {}) as watch:
        pass
    assert watch.verdicts() == []


def test_an_exception_does_not_wait_for_a_trial() -> None:
    class Slow(CutOffHost):
        def argv(self, command: Sequence[str]) -> list[str]:
            self.calls.append(time.monotonic())
            return [sys.executable, "-c", "import time; time.sleep(8)"]

    host, began = Slow(), time.monotonic()
    with pytest.raises(KeyboardInterrupt), Watch({("galera", "c1"): TRIAL}, {"c1": host}):  # noqa: PT012
        while not host.calls:
            time.sleep(0.01)
        raise KeyboardInterrupt
    assert time.monotonic() - began < 6, "the fault must be healed now"
