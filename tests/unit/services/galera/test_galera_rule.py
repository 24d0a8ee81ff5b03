"""The rules for bootstrapping a Galera cluster and recovering its members."""

from __future__ import annotations

import itertools
from dataclasses import replace

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from fournines.services.galera.onhost.galera_rule import (
    NO_HISTORY,
    REJOIN_TIMEOUT_S,
    Decision,
    DonorState,
    State,
    decide,
    only_stopped_are_missing,
    other_serving,
    recovery_action,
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
    """The decision of each member that makes one; a cleanly stopped member does not."""
    deciding = [name for name in ORDER if (state := states[name]) and (state.phase != "down" or state.seqno is None)]
    return {name: decide(name, ORDER, states).verb for name in deciding}


def fresh() -> dict[str, State | None]:
    return {name: State(name, "waiting", NO_HISTORY, -1) for name in ORDER}


class TestFirstStart:
    def test_first_member_bootstraps_when_none_has_data(self):
        assert decisions(fresh()) == {"c1": "bootstrap", "c2": "wait", "c3": "wait"}

    def test_no_bootstrap_while_a_member_is_unreachable(self):
        assert decisions({**fresh(), "c3": None}) == {"c1": "wait", "c2": "wait"}

    def test_reason_names_the_unreachable_member(self):
        assert "c3" in decide("c1", ORDER, {**fresh(), "c3": None}).why

    def test_others_wait_while_the_bootstrapping_member_starts(self):
        states = fresh()
        states["c1"] = State("c1", "starting", NO_HISTORY, -1)
        assert decisions({**states})["c2"] == "wait"
        assert "c1 is starting" in decide("c2", ORDER, states).why

    def test_others_join_once_a_member_is_primary(self):
        states = {**fresh(), "c1": running("c1", 1)}
        assert decisions(states)["c2"] == decisions(states)["c3"] == "join"


class TestBlackout:
    @pytest.mark.parametrize("best", ORDER)
    def test_highest_seqno_bootstraps(self, best: str):
        states: dict[str, State | None] = {name: waiting(name, 41) for name in ORDER}
        states[best] = waiting(best, 42)
        assert decisions(states) == {name: "bootstrap" if name == best else "wait" for name in ORDER}

    def test_ties_go_to_the_first_member(self):
        assert decisions({name: waiting(name, 7) for name in ORDER}) == {"c1": "bootstrap", "c2": "wait", "c3": "wait"}

    def test_a_member_still_recovering_its_position_is_awaited(self):
        states: dict[str, State | None] = {name: waiting(name, 7) for name in ORDER}
        states["c3"] = State("c3", "down")
        assert set(decisions(states).values()) == {"wait"}
        assert "c3 does not know its position" in decide("c1", ORDER, states).why

    def test_any_data_ranks_above_none(self):
        states: dict[str, State | None] = {
            "c1": State("c1", "waiting", NO_HISTORY, -1),
            "c2": waiting("c2", 0),
            "c3": State("c3", "waiting", NO_HISTORY, -1),
        }
        assert decisions(states) == {"c1": "wait", "c2": "bootstrap", "c3": "wait"}

    def test_different_cluster_uuids_are_left_to_an_operator(self):
        states: dict[str, State | None] = {name: waiting(name, 7) for name in ORDER}
        states["c2"] = waiting("c2", 9, OTHER)
        assert set(decisions(states).values()) == {"wait"}
        assert OTHER in decide("c1", ORDER, states).why


class TestMajorityLost:
    def test_non_primary_member_with_the_highest_seqno_bootstraps_in_place(self):
        states: dict[str, State | None] = {
            "c1": waiting("c1", 90),
            "c2": waiting("c2", 90),
            "c3": running("c3", 91, "non-Primary"),
        }
        assert decisions(states) == {"c1": "wait", "c2": "wait", "c3": "bootstrap"}

    def test_isolated_member_waits(self):
        assert decide("c3", ORDER, {"c1": None, "c2": None, "c3": running("c3", 9, "non-Primary")}).verb == "wait"

    def test_a_live_primary_always_wins_over_unreachable_members(self):
        states: dict[str, State | None] = {"c1": waiting("c1", 3), "c2": None, "c3": running("c3", 1)}
        assert decide("c1", ORDER, states).verb == "join"


VIEW = "3 f408eaf7-e673-11f1-96de-b7100c692fb5 6"
LATER = "3 f55e0a67-e673-11f1-afc4-26873663aab7 9"


SIZES = {"": 0, VIEW: 3, LATER: 2}


def non_primary(name: str, seqno: int, view: str = VIEW, size: int = 2) -> State:
    return replace(running(name, seqno, "non-Primary"), view=view, view_size=SIZES[view], size=size)


def crashed(name: str, seqno: int, view: str) -> State:
    return replace(waiting(name, seqno), view=view, view_size=SIZES[view])


def stopped(name: str, seqno: int | None, uuid: str = UUID) -> State:
    return State(name, "down", uuid, seqno)


class TestPartialMerge:
    """All three members were isolated, and two have reconnected. Galera by itself waits for all three."""

    C2, C3 = non_primary("c2", 7), non_primary("c3", 7)

    def verbs(self, c1: State | None) -> list[str]:
        return [decide(name, ORDER, {"c1": c1, "c2": self.C2, "c3": self.C3}).verb for name in ("c2", "c3")]

    def test_majority_waits_for_an_unreachable_member(self):
        """That member may have acknowledged rows that the others discarded, as it had in three of three test splits."""
        assert self.verbs(None) == ["wait", "wait"]

    @pytest.mark.parametrize("seqno", [6, 7])
    def test_bootstraps_without_a_stopped_member_that_is_not_ahead(self, seqno: int):
        assert self.verbs(stopped("c1", seqno)) == ["bootstrap", "wait"]

    @pytest.mark.parametrize("c1", [stopped("c1", 8), stopped("c1", None), stopped("c1", 6, OTHER)])
    def test_waits_for_a_stopped_member_that_may_be_ahead(self, c1: State):
        assert self.verbs(c1) == ["wait", "wait"]

    def test_first_member_bootstraps_when_all_are_connected(self):
        states: dict[str, State | None] = {name: non_primary(name, 7, size=3) for name in ORDER}
        assert decisions(states) == {"c1": "bootstrap", "c2": "wait", "c3": "wait"}

    @pytest.mark.parametrize(
        ("c1", "size", "only"),
        [(stopped("c1", 7), 2, True), (stopped("c1", 7), 1, False), (None, 2, False), (non_primary("c1", 7), 3, False)],
    )
    def test_only_stopped_are_missing(self, c1: State | None, size: int, only: bool):
        mine = replace(self.C2, size=size)
        assert only_stopped_are_missing(mine, {"c1": c1, "c2": mine, "c3": self.C3}) is only


class TestMemberUnderRepair:
    """c1 is off or stopped. c2 and c3 continue without it, and then lose power, together or in turn."""

    C2, C3 = non_primary("c2", 8, LATER, size=1), crashed("c3", 8, LATER)

    @pytest.mark.parametrize(
        "c1",
        [
            None,
            State("c1", "down"),
            # It is joining, from a position older than the others'.
            State("c1", "starting", UUID, 5),
            crashed("c1", 8, VIEW),
            # It was stopped cleanly at the same seqno.
            waiting("c1", 8),
        ],
    )
    def test_is_not_awaited(self, c1: State | None):
        assert decisions({"c1": c1, "c2": self.C2, "c3": self.C3})["c2"] == "bootstrap"
        both_crashed: dict[str, State | None] = {"c1": c1, "c2": crashed("c2", 7, LATER), "c3": self.C3}
        assert decisions(both_crashed)["c3"] == "bootstrap"

    def test_is_ignored_when_a_majority_has_a_new_cluster_uuid(self):
        """c1 was given up (`nines lost`), repaired, and powers on with the others after a blackout."""
        c1 = replace(crashed("c1", 99, VIEW), uuid=OTHER)
        assert decisions({"c1": c1, "c2": crashed("c2", 8, LATER), "c3": self.C3}) == {
            "c1": "wait",
            "c2": "bootstrap",
            "c3": "wait",
        }
        alone = replace(waiting("c2", 9), view="3 f6 11", view_size=1)
        assert set(decisions({"c1": c1, "c2": alone, "c3": None}).values()) == {"wait"}, "neither has a majority"

    def test_is_awaited_while_it_bootstraps(self):
        c1 = State("c1", "starting", UUID, 9, founds=True)
        assert decisions({"c1": c1, "c2": self.C2, "c3": self.C3})["c2"] == "wait"

    def test_bootstraps_when_it_is_ahead(self):
        """The others lost the latest view from their disks."""
        assert decisions({"c1": waiting("c1", 9), "c2": self.C2, "c3": self.C3})["c1"] == "bootstrap"

    @pytest.mark.parametrize(
        "c3", [None, State("c3", "down"), crashed("c3", 8, VIEW), replace(crashed("c3", 8, LATER), seqno=None)]
    )
    def test_members_of_the_last_component_are_awaited(self, c3: State | None):
        assert set(decisions({"c1": None, "c2": self.C2, "c3": c3}).values()) == {"wait"}

    def test_last_surviving_member_bootstraps_alone(self):
        last = replace(waiting("c2", 9), view="3 f6 11", view_size=1)
        assert decisions({"c1": None, "c2": last, "c3": None}) == {"c2": "bootstrap"}
        assert decisions({"c1": crashed("c1", 7, VIEW), "c2": last, "c3": self.C3})["c2"] == "bootstrap"


class TestRecoveryAction:
    def test_disconnected_member_is_restarted(self):
        """After an incomplete state transfer, a member keeps running but never rejoins."""
        left = running("c3", 3, "Disconnected")
        for verb in ("join", "wait", "bootstrap"):
            action = recovery_action(left, Decision(verb, ""), 10)
            assert action
            assert action[0][-1] == "SHUTDOWN"

    def test_non_primary_member_bootstraps_or_waits(self):
        alone = running("c3", 9, "non-Primary")
        bootstrap = recovery_action(alone, Decision("bootstrap", "highest"), 10)
        assert bootstrap
        assert "pc_bootstrap" in bootstrap[0][0]
        assert recovery_action(alone, Decision("wait", ""), 1000) is None
        assert recovery_action(alone, Decision("join", ""), REJOIN_TIMEOUT_S - 1) is None

    def test_member_that_cannot_rejoin_is_restarted(self):
        """On busy CPUs a state transfer can end incomplete: Galera logs that it needs a restart, but stays Joining."""
        left = replace(running("c3", 5150, "non-Primary"), state="Joining: receiving State Transfer", ready=False)
        decision = decide("c3", ORDER, {"c1": running("c1", 5200), "c2": running("c2", 5200), "c3": left})
        action = recovery_action(left, decision, REJOIN_TIMEOUT_S)
        assert action
        assert action[0][-1] == "SHUTDOWN"
        assert action[1].startswith("c1 ")
        assert "cannot rejoin" in action[1]

    @pytest.mark.parametrize(("status", "verb"), [("Primary", "join"), ("non-Primary", "bootstrap")])
    def test_stuck_donor_is_restarted(self, status: str, verb: str):
        """After an in-place bootstrap it would remain a donor, and no joiner could use it."""
        action = recovery_action(replace(running("c1", 2, status), stuck=True), Decision(verb, ""), 10)
        assert action
        assert action[0][-1] == "SHUTDOWN"

    def test_stuck_donor_waits_while_others_may_be_ahead(self):
        assert recovery_action(replace(running("c1", 2, "non-Primary"), stuck=True), Decision("wait", ""), 10) is None


SYNCED = {"sst_running": False, "primary": True, "desynced": False}
DESYNCED = {**SYNCED, "desynced": True}
DONATING = {**DESYNCED, "sst_running": True}


def donor_after(*polls: dict[str, bool]) -> DonorState:
    state = DonorState()
    for poll in polls:
        state = state.updated(**poll)
    return state


class TestDonorState:
    def test_donor_that_lost_its_group_is_stuck_once_the_transfer_ends(self):
        alone = {**DONATING, "primary": False}
        assert not donor_after(DONATING, alone).stuck
        assert not donor_after(DONATING, alone, DONATING).stuck, "the transfer still runs"
        assert donor_after(DONATING, alone, DESYNCED).stuck
        assert donor_after(DONATING, {**SYNCED, "primary": False}, DESYNCED).stuck, (
            "desync may be hidden while isolated"
        )
        assert donor_after(DONATING, alone, DESYNCED, DESYNCED).stuck

    def test_desync_without_a_transfer_is_not_stuck(self):
        """For example while a backup holds a global read lock."""
        assert not donor_after(SYNCED, DESYNCED, DESYNCED).stuck
        assert not donor_after({**SYNCED, "primary": False}, DESYNCED).stuck

    def test_catching_up_after_a_successful_transfer_is_not_stuck(self):
        assert not donor_after(DONATING, DESYNCED).stuck
        assert not donor_after(DONATING, SYNCED, {**DESYNCED, "primary": False}, DESYNCED).stuck

    def test_state_is_reset_when_the_member_is_synced_again(self):
        alone = {**DONATING, "primary": False}
        assert donor_after(DONATING, alone, SYNCED) == DonorState()
        assert not donor_after(DONATING, alone, SYNCED, DESYNCED).stuck


class TestStateCompatibility:
    """Agents of two versions read a state, even on one host: the daemon restarts only after all files are written."""

    def test_default_fields_are_omitted(self):
        assert State("c1", "waiting", awaits="c2 is starting").to_dict() == {
            "name": "c1",
            "phase": "waiting",
            "awaits": "c2 is starting",
        }

    def test_unknown_fields_are_ignored(self):
        state = running("c1", 7, "Primary")
        assert State.from_dict({**state.to_dict(), "mood": "good"}) == state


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
        non_primary(name, seqno, view, size),
        non_primary(name, seqno, VIEW, 2),
    ]
    return draw(st.sampled_from(every))


@given(st.fixed_dictionaries({name: members(name) for name in ORDER}))
def test_invariants(states: dict[str, State | None]):
    verbs = decisions(states)
    bootstrappers = [name for name, verb in verbs.items() if verb == "bootstrap"]
    assert len(bootstrappers) <= 1, "two bootstraps would be a split-brain"
    primary = [s for s in states.values() if s and s.status == "Primary"]
    if primary:
        assert set(verbs.values()) <= {"join"}
    else:
        assert "join" not in verbs.values(), "there is nothing to join"
    if bootstrappers:
        known = [state for state in states.values() if state is not None]
        mine = states[bootstrappers[0]]
        assert mine is not None
        last = [s for s in known if s.view == LATER]
        if len(last) == SIZES[LATER]:
            assert mine in last or all((s.seqno or 0) < (mine.seqno or 0) for s in last), "it missed their writes"
        else:
            assert len(known) == len(ORDER), "an unreachable member may be ahead"
        assert mine.seqno is not None
        others = [s for s in known if s.uuid == mine.uuid or len(last) != SIZES[LATER]]
        assert all(s.seqno is None or s.seqno <= mine.seqno for s in others), "acknowledged rows would be lost"


@given(
    st.fixed_dictionaries({name: members(name) for name in ORDER}),
    st.sets(st.sampled_from([frozenset(pair) for pair in itertools.combinations(ORDER, 2)])),
)
def test_partial_partition_allows_at_most_one_bootstrap(states: dict[str, State | None], cut: set[frozenset[str]]):
    def visible_to(name: str) -> dict[str, State | None]:
        return {other: None if frozenset((name, other)) in cut else states[other] for other in ORDER}

    runs = [(state.view, state.size) for state in states.values() if state and state.phase == "running"]
    assume(all(runs.count((view, size)) <= size for view, size in runs))
    views = [state.view for state in states.values() if state and state.view]
    assume(all(views.count(view) <= SIZES[view] for view in views))
    bootstrappers = [
        name for name in ORDER if states[name] and decide(name, ORDER, visible_to(name)).verb == "bootstrap"
    ]
    assert len(bootstrappers) <= 1


@given(st.fixed_dictionaries({name: members(name) for name in ORDER}))
def test_stale_peer_states_never_cause_a_second_bootstrap(states: dict[str, State | None]):
    """The bootstrapping member moves on to `starting` and `running`. A member that decides later, with the other states
    unchanged, waits or joins."""
    bootstrappers = [name for name, verb in decisions(states).items() if verb == "bootstrap"]
    for bootstrapper, other in itertools.product(bootstrappers, ORDER):
        mine = states[bootstrapper]
        if other == bootstrapper or mine is None or states[other] is None:
            continue
        for later in (replace(mine, phase="starting", status=None), running(bootstrapper, mine.seqno or 0)):
            assert decide(other, ORDER, {**states, bootstrapper: later}).verb != "bootstrap"


class TestStrandedJoiners:
    """c1 bootstraps and then fails before c2 and c3 have joined. Without `stranded`, all three would wait forever."""

    JOINING = State("c2", "starting", UUID, 41)

    def test_all_wait_for_a_joining_member(self):
        states: dict[str, State | None] = {"c1": waiting("c1", 42), "c2": self.JOINING, "c3": waiting("c3", 41)}
        assert decide("c1", ORDER, states) == Decision("wait", "c2 is starting")

    @pytest.mark.parametrize("other", [waiting("c1", 42), None, running("c1", 42, "non-Primary"), State("c1", "down")])
    def test_joiner_is_stranded_when_no_member_is_primary(self, other: State | None):
        assert stranded("c2", {"c1": other, "c2": self.JOINING, "c3": replace(self.JOINING, name="c3")})

    @pytest.mark.parametrize("other", [running("c1", 42), State("c1", "starting", UUID, 42, founds=True)])
    def test_joiner_is_not_stranded_while_a_member_is_primary_or_bootstrapping(self, other: State):
        assert not stranded("c2", {"c1": other, "c2": self.JOINING, "c3": None})

    @pytest.mark.parametrize(
        "mine", [waiting("c2", 41), running("c2", 41), running("c2", 41, "non-Primary"), State("c2", "down"), None]
    )
    def test_only_a_joiner_can_be_stranded(self, mine: State | None):
        assert not stranded("c2", {"c1": None, "c2": mine, "c3": None})

    def test_bootstrapping_member_is_not_stranded(self):
        assert not stranded("c2", {"c1": None, "c2": replace(self.JOINING, founds=True), "c3": None})

    def test_one_member_bootstraps_after_the_joiners_are_killed(self):
        states: dict[str, State | None] = {name: waiting(name, 41) for name in ORDER}
        assert decisions({**states, "c1": waiting("c1", 42)}) == {"c1": "bootstrap", "c2": "wait", "c3": "wait"}


def test_other_serving_names_another_member_that_accepts_clients():
    serving, back = replace(running("c2", 42), serves=True), running("c1", 42)
    assert other_serving({"c1": back, "c2": serving, "c3": None}, "c1") == "c2"
    assert other_serving({"c1": back, "c2": running("c2", 42), "c3": None}, "c1") == "", "c2 is booting too"
    assert other_serving({"c1": replace(back, serves=True), "c2": None, "c3": None}, "c1") == ""
