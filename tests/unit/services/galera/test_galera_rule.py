"""The rule by which Galera members start and found their cluster, and by which they are brought back into it."""

from __future__ import annotations

import itertools
from dataclasses import replace

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from fournines.services.galera.onhost.galera_rule import (
    FINDS_BACK,
    NO_HISTORY,
    Decision,
    Handover,
    State,
    another_serves,
    cure,
    decide,
    only_stopped_are_missed,
    stranded,
)

ORDER = ["c1", "c2", "c3"]
UUID = "2b09332e-e551-11f1-9e3b-6a39f5383d1a"
OTHER = "99999999-e551-11f1-9e3b-6a39f5383d1a"


def waiting(name: str, seqno: int | None, uuid: str = UUID) -> State:
    return State(name, "waiting", uuid, seqno)


def running(name: str, seqno: int, status: str = "Primary") -> State:
    return State(name, "running", UUID, seqno, status, "Synced", status == "Primary")


def decisions(states: dict[str, State | None]) -> dict[str, str]:
    """Of those that decide anything: a stopped one with a position does not."""
    deciding = [name for name in ORDER if (state := states[name]) and (state.phase != "down" or state.seqno is None)]
    return {name: decide(name, ORDER, states).verb for name in deciding}


def fresh() -> dict[str, State | None]:
    return {name: State(name, "waiting", NO_HISTORY, -1) for name in ORDER}


class TestFirstStart:
    def test_the_first_in_order_founds_when_nobody_has_a_history(self):
        assert decisions(fresh()) == {"c1": "found", "c2": "wait", "c3": "wait"}

    def test_nobody_founds_while_one_cannot_be_asked(self):
        assert decisions({**fresh(), "c3": None}) == {"c1": "wait", "c2": "wait"}

    def test_the_reason_names_who_is_awaited(self):
        assert "c3" in decide("c1", ORDER, {**fresh(), "c3": None}).why

    def test_the_others_wait_while_the_founder_starts(self):
        states = fresh()
        states["c1"] = State("c1", "starting", NO_HISTORY, -1)
        assert decisions({**states})["c2"] == "wait"
        assert "c1 is starting" in decide("c2", ORDER, states).why

    def test_the_others_join_once_it_is_primary(self):
        states = {**fresh(), "c1": running("c1", 1)}
        assert decisions(states)["c2"] == decisions(states)["c3"] == "join"


class TestBlackout:
    @pytest.mark.parametrize("best", ORDER)
    def test_the_highest_position_founds(self, best: str):
        states: dict[str, State | None] = {name: waiting(name, 41) for name in ORDER}
        states[best] = waiting(best, 42)
        assert decisions(states) == {name: "found" if name == best else "wait" for name in ORDER}

    def test_between_equals_the_first_in_order(self):
        assert decisions({name: waiting(name, 7) for name in ORDER}) == {"c1": "found", "c2": "wait", "c3": "wait"}

    def test_a_member_still_recovering_its_position_is_awaited(self):
        states: dict[str, State | None] = {name: waiting(name, 7) for name in ORDER}
        states["c3"] = State("c3", "down")
        assert set(decisions(states).values()) == {"wait"}
        assert "c3 does not know its position" in decide("c1", ORDER, states).why

    def test_any_history_ranks_above_none(self):
        states: dict[str, State | None] = {
            "c1": State("c1", "waiting", NO_HISTORY, -1),
            "c2": waiting("c2", 0),
            "c3": State("c3", "waiting", NO_HISTORY, -1),
        }
        assert decisions(states) == {"c1": "wait", "c2": "found", "c3": "wait"}

    def test_two_histories_are_left_to_a_human(self):
        states: dict[str, State | None] = {name: waiting(name, 7) for name in ORDER}
        states["c2"] = waiting("c2", 9, OTHER)
        assert set(decisions(states).values()) == {"wait"}
        assert OTHER in decide("c1", ORDER, states).why


class TestMajorityLost:
    def test_a_running_orphan_with_the_highest_position_founds_in_place(self):
        states: dict[str, State | None] = {
            "c1": waiting("c1", 90),
            "c2": waiting("c2", 90),
            "c3": running("c3", 91, "non-Primary"),
        }
        assert decisions(states) == {"c1": "wait", "c2": "wait", "c3": "found"}

    def test_an_orphan_that_sees_nobody_waits(self):
        assert decide("c3", ORDER, {"c1": None, "c2": None, "c3": running("c3", 9, "non-Primary")}).verb == "wait"

    def test_a_live_primary_always_wins_over_unreachable_members(self):
        states: dict[str, State | None] = {"c1": waiting("c1", 3), "c2": None, "c3": running("c3", 1)}
        assert decide("c1", ORDER, states).verb == "join"


VIEW = "3 f408eaf7-e673-11f1-96de-b7100c692fb5 6"
LATER = "3 f55e0a67-e673-11f1-afc4-26873663aab7 9"


SIZES = {"": 0, VIEW: 3, LATER: 2}


def orphan(name: str, seqno: int, view: str = VIEW, size: int = 2) -> State:
    return replace(running(name, seqno, "non-Primary"), view=view, view_size=SIZES[view], size=size)


def crashed(name: str, seqno: int, view: str) -> State:
    return replace(waiting(name, seqno), view=view, view_size=SIZES[view])


def stopped(name: str, seqno: int | None, uuid: str = UUID) -> State:
    return State(name, "down", uuid, seqno)


class TestSplitIntoPieces:
    """Each was alone, and two have found each other. Galera by itself waits for all three."""

    C2, C3 = orphan("c2", 7), orphan("c3", 7)

    def verbs(self, c1: State | None) -> list[str]:
        return [decide(name, ORDER, {"c1": c1, "c2": self.C2, "c3": self.C3}).verb for name in ("c2", "c3")]

    def test_more_than_half_wait_for_one_that_is_silent(self):
        """They went on. It had acknowledged rows that they had dropped, in three splits of three."""
        assert self.verbs(None) == ["wait", "wait"]

    @pytest.mark.parametrize("seqno", [6, 7])
    def test_they_go_on_without_one_that_is_stopped_and_holds_no_more(self, seqno: int):
        assert self.verbs(stopped("c1", seqno)) == ["found", "wait"]

    @pytest.mark.parametrize("c1", [stopped("c1", 8), stopped("c1", None), stopped("c1", 6, OTHER)])
    def test_they_wait_for_one_that_is_stopped_and_may_hold_more(self, c1: State):
        assert self.verbs(c1) == ["wait", "wait"]

    def test_with_everybody_there_the_first_founds(self):
        states: dict[str, State | None] = {name: orphan(name, 7, size=3) for name in ORDER}
        assert decisions(states) == {"c1": "found", "c2": "wait", "c3": "wait"}

    @pytest.mark.parametrize(
        ("c1", "size", "only"),
        [(stopped("c1", 7), 2, True), (stopped("c1", 7), 1, False), (None, 2, False), (orphan("c1", 7), 3, False)],
    )
    def test_whether_galera_could_still_mend_it(self, c1: State | None, size: int, only: bool):
        mine = replace(self.C2, size=size)
        assert only_stopped_are_missed(mine, {"c1": c1, "c2": mine, "c3": self.C3}) is only


class TestOneInRepair:
    """c1 is off, or stopped. c2 and c3 go on without it, and then lose power, one after the other or together."""

    C2, C3 = orphan("c2", 8, LATER, size=1), crashed("c3", 8, LATER)

    @pytest.mark.parametrize(
        "c1",
        [
            None,
            State("c1", "down"),
            # Its start is older than what the others did since, or it joins, and will.
            State("c1", "starting", UUID, 5),
            crashed("c1", 8, VIEW),
            # It held as much when it left, and left in good order.
            waiting("c1", 8),
        ],
    )
    def test_it_is_not_waited_for(self, c1: State | None):
        assert decisions({"c1": c1, "c2": self.C2, "c3": self.C3})["c2"] == "found"
        both_crashed: dict[str, State | None] = {"c1": c1, "c2": crashed("c2", 7, LATER), "c3": self.C3}
        assert decisions(both_crashed)["c3"] == "found"

    def test_it_is_not_when_the_others_have_begun_another_history_without_it(self):
        """It was given up (`nines lost`), and is back, repaired, when all get power again."""
        c1 = replace(crashed("c1", 99, VIEW), uuid=OTHER)
        assert decisions({"c1": c1, "c2": crashed("c2", 8, LATER), "c3": self.C3}) == {
            "c1": "wait",
            "c2": "found",
            "c3": "wait",
        }
        alone = replace(waiting("c2", 9), view="3 f6 11", view_size=1)
        assert set(decisions({"c1": c1, "c2": alone, "c3": None}).values()) == {"wait"}, "which one is right?"

    def test_it_is_when_it_founds(self):
        c1 = State("c1", "starting", UUID, 9, founds=True)
        assert decisions({"c1": c1, "c2": self.C2, "c3": self.C3})["c2"] == "wait"

    def test_it_founds_when_it_holds_more(self):
        """The others' disks have lost the last component that they were in."""
        assert decisions({"c1": waiting("c1", 9), "c2": self.C2, "c3": self.C3})["c1"] == "found"

    @pytest.mark.parametrize(
        "c3", [None, State("c3", "down"), crashed("c3", 8, VIEW), replace(crashed("c3", 8, LATER), seqno=None)]
    )
    def test_all_others_are_waited_for(self, c3: State | None):
        assert set(decisions({"c1": None, "c2": self.C2, "c3": c3}).values()) == {"wait"}

    def test_the_last_one_comes_back_alone(self):
        last = replace(waiting("c2", 9), view="3 f6 11", view_size=1)
        assert decisions({"c1": None, "c2": last, "c3": None}) == {"c2": "found"}
        assert decisions({"c1": crashed("c1", 7, VIEW), "c2": last, "c3": self.C3})["c2"] == "found"


class TestCure:
    def test_who_has_left_the_group_for_good_is_started_again(self):
        """Seen after a blackout: what it missed was not handed over whole, and it ran on alone for ever."""
        left = running("c3", 3, "Disconnected")
        for verb in ("join", "wait", "found"):
            cured = cure(left, Decision(verb, ""), 10)
            assert cured
            assert cured[0][-1] == "SHUTDOWN"

    def test_an_orphan_founds_or_waits(self):
        alone = running("c3", 9, "non-Primary")
        founds = cure(alone, Decision("found", "highest"), 10)
        assert founds
        assert "pc_bootstrap" in founds[0][0]
        assert cure(alone, Decision("wait", ""), 1000) is None
        assert cure(alone, Decision("join", ""), FINDS_BACK - 1) is None

    def test_one_that_does_not_find_back_to_the_others_is_started_again(self):
        """Seen on busy cores: what it had missed came in part, Galera asked for a restart, and it went on "Joining"."""
        left = replace(running("c3", 5150, "non-Primary"), state="Joining: receiving State Transfer", ready=False)
        decision = decide("c3", ORDER, {"c1": running("c1", 5200), "c2": running("c2", 5200), "c3": left})
        cured = cure(left, decision, FINDS_BACK)
        assert cured
        assert cured[0][-1] == "SHUTDOWN"
        assert cured[1].startswith("c1 is in a primary component, and it does not find back")

    @pytest.mark.parametrize(("status", "verb"), [("Primary", "join"), ("non-Primary", "found")])
    def test_the_donor_of_a_transfer_that_has_ended_is_started_again(self, status: str, verb: str):
        """Seen in a deployment on busy cores: it founded its group anew in place, and nobody could take a state from
        it."""
        cured = cure(replace(running("c1", 2, status), stuck=True), Decision(verb, ""), 10)
        assert cured
        assert cured[0][-1] == "SHUTDOWN"

    def test_it_waits_like_others_where_others_may_be_ahead(self):
        assert cure(replace(running("c1", 2, "non-Primary"), stuck=True), Decision("wait", ""), 10) is None


SYNCED = {"transfers": False, "primary": True, "lags": False}
LAGS = {**SYNCED, "lags": True}
HANDS_OVER = {**LAGS, "transfers": True}


def handover(*looks: dict[str, bool]) -> Handover:
    seen = Handover()
    for look in looks:
        seen = seen.seen(**look)
    return seen


class TestHandover:
    def test_a_donor_that_lost_its_group_meanwhile_is_stuck_when_the_transfer_has_ended(self):
        alone = {**HANDS_OVER, "primary": False}
        assert not handover(HANDS_OVER, alone).stuck
        assert not handover(HANDS_OVER, alone, HANDS_OVER).stuck, "the transfer still runs"
        assert handover(HANDS_OVER, alone, LAGS).stuck
        assert handover(HANDS_OVER, {**SYNCED, "primary": False}, LAGS).stuck, "alone it need not say that it lags"
        assert handover(HANDS_OVER, alone, LAGS, LAGS).stuck

    def test_who_lags_without_a_transfer_is_well(self):
        """A global read lock was held for 35 s, and the member was shut down for it."""
        assert not handover(SYNCED, LAGS, LAGS).stuck
        assert not handover({**SYNCED, "primary": False}, LAGS).stuck

    def test_so_is_who_catches_up_after_a_transfer_that_went_well(self):
        assert not handover(HANDS_OVER, LAGS).stuck
        assert not handover(HANDS_OVER, SYNCED, {**LAGS, "primary": False}, LAGS).stuck

    def test_it_is_forgotten_when_the_member_is_back_among_the_others(self):
        alone = {**HANDS_OVER, "primary": False}
        assert handover(HANDS_OVER, alone, SYNCED) == Handover()
        assert not handover(HANDS_OVER, alone, SYNCED, LAGS).stuck


class TestWhatMembersTell:
    """Programs of two versions read it, on one host too: its daemon is restarted after all files are written."""

    def test_an_older_program_meets_no_field_that_it_does_not_need(self):
        assert State("c1", "waiting", awaits="c2 is starting").told() == {
            "name": "c1",
            "phase": "waiting",
            "awaits": "c2 is starting",
        }

    def test_a_newer_one_may_tell_more(self):
        state = running("c1", 7, "Primary")
        assert State.heard({**state.told(), "mood": "good"}) == state


@st.composite
def members(draw: st.DrawFn, name: str) -> State | None:
    """Any state that a member can be in."""
    seqno = draw(st.integers(0, 5))
    uuid = draw(st.sampled_from([UUID, UUID, OTHER]))
    status = draw(st.sampled_from(["Primary", "non-Primary"]))
    view, size = draw(st.sampled_from(["", VIEW, VIEW, LATER, LATER])), draw(st.integers(1, 3))
    every: list[State | None] = [
        None,
        State(name, "down"),
        stopped(name, seqno, uuid),
        State(name, "waiting", NO_HISTORY, -1),
        waiting(name, seqno, uuid),
        State(name, "starting", UUID, seqno),
        State(name, "starting", UUID, seqno, founds=True),
        crashed(name, seqno, view),
        running(name, seqno, status),
        orphan(name, seqno, view, size),
        orphan(name, seqno, VIEW, 2),
    ]
    return draw(st.sampled_from(every))


@given(st.fixed_dictionaries({name: members(name) for name in ORDER}))
def test_invariants(states: dict[str, State | None]):
    found = decisions(states)
    founders = [name for name, verb in found.items() if verb == "found"]
    assert len(founders) <= 1, "two members would found two clusters"
    primary = [s for s in states.values() if s and s.status == "Primary"]
    if primary:
        assert set(found.values()) <= {"join"}
    else:
        assert "join" not in found.values(), "there is nothing to join"
    if founders:
        known = [state for state in states.values() if state is not None]
        mine = states[founders[0]]
        assert mine is not None
        last = [s for s in known if s.view == LATER]
        if len(last) == SIZES[LATER]:
            assert mine in last or all((s.seqno or 0) < (mine.seqno or 0) for s in last), "it missed what they did"
        else:
            assert len(known) == len(ORDER), "an unreachable member is not an absent one"
        assert mine.seqno is not None
        others = [s for s in known if s.uuid == mine.uuid or len(last) != SIZES[LATER]]
        assert all(s.seqno is None or s.seqno <= mine.seqno for s in others), "acknowledged rows would be lost"


@given(
    st.fixed_dictionaries({name: members(name) for name in ORDER}),
    st.sets(st.sampled_from([frozenset(pair) for pair in itertools.combinations(ORDER, 2)])),
)
def test_members_that_do_not_all_hear_each_other_found_one_cluster(
    states: dict[str, State | None], cut: set[frozenset[str]]
):
    def heard(name: str) -> dict[str, State | None]:
        return {other: None if frozenset((name, other)) in cut else states[other] for other in ORDER}

    runs = [(state.view, state.size) for state in states.values() if state and state.phase == "running"]
    assume(all(runs.count((view, size)) <= size for view, size in runs))
    views = [state.view for state in states.values() if state and state.view]
    assume(all(views.count(view) <= SIZES[view] for view in views))
    founders = [name for name in ORDER if states[name] and decide(name, ORDER, heard(name)).verb == "found"]
    assert len(founders) <= 1


@given(st.fixed_dictionaries({name: members(name) for name in ORDER}))
def test_a_stale_view_of_the_others_never_makes_a_second_founder(states: dict[str, State | None]):
    """The founder moves on to `starting` and then `running`; whoever looks later, with the others as they were, waits
    or joins."""
    founders = [name for name, verb in decisions(states).items() if verb == "found"]
    for founder, other in itertools.product(founders, ORDER):
        mine = states[founder]
        if other == founder or mine is None or states[other] is None:
            continue
        for later in (replace(mine, phase="starting", status=None), running(founder, mine.seqno or 0)):
            assert decide(other, ORDER, {**states, founder: later}).verb != "found"


class TestJoinersWithoutAGroup:
    """c1 founded, c2 and c3 were joining, c1 fell out before either was taken in: all three waited for ever."""

    JOINING = State("c2", "starting", UUID, 41)

    def test_all_wait_for_a_member_that_joins(self):
        states: dict[str, State | None] = {"c1": waiting("c1", 42), "c2": self.JOINING, "c3": waiting("c3", 41)}
        assert decide("c1", ORDER, states) == Decision("wait", "c2 is starting")

    @pytest.mark.parametrize("other", [waiting("c1", 42), None, running("c1", 42, "non-Primary"), State("c1", "down")])
    def test_it_is_stranded_when_nobody_is_primary(self, other: State | None):
        assert stranded("c2", {"c1": other, "c2": self.JOINING, "c3": replace(self.JOINING, name="c3")})

    @pytest.mark.parametrize("other", [running("c1", 42), State("c1", "starting", UUID, 42, founds=True)])
    def test_it_is_not_when_there_is_somebody_to_join_or_about_to_be(self, other: State):
        assert not stranded("c2", {"c1": other, "c2": self.JOINING, "c3": None})

    @pytest.mark.parametrize(
        "mine", [waiting("c2", 41), running("c2", 41), running("c2", 41, "non-Primary"), State("c2", "down"), None]
    )
    def test_who_does_not_join_is_not_stranded(self, mine: State | None):
        assert not stranded("c2", {"c1": None, "c2": mine, "c3": None})

    def test_a_founder_is_not(self):
        assert not stranded("c2", {"c1": None, "c2": replace(self.JOINING, founds=True), "c3": None})

    def test_once_they_have_ended_one_founds(self):
        states: dict[str, State | None] = {name: waiting(name, 41) for name in ORDER}
        assert decisions({**states, "c1": waiting("c1", 42)}) == {"c1": "found", "c2": "wait", "c3": "wait"}


def test_a_member_whose_host_starts_is_not_needed_while_another_lets_clients_in():
    serving, back = replace(running("c2", 42), serves=True), running("c1", 42)
    assert another_serves({"c1": back, "c2": serving, "c3": None}, "c1") == "c2"
    assert another_serves({"c1": back, "c2": running("c2", 42), "c3": None}, "c1") == "", "it starts too: a blackout"
    assert another_serves({"c1": replace(back, serves=True), "c2": None, "c3": None}, "c1") == ""
