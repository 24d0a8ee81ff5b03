"""Restored rows against the guests that really exist."""

from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.ops.restore.differences import Difference, compare
from fournines.ops.restore.guests import Correction, Domain, corrections

HOSTS = st.sampled_from(["g1", "g2", "g3"])


@settings(derandomize=True, max_examples=200, deadline=None)
@given(HOSTS, st.sampled_from(["active", "stopped", "shelved_offloaded"]), st.dictionaries(HOSTS, st.booleans()))
def test_a_guest_that_runs_on_one_host_is_neither_stopped_nor_started_elsewhere(host, state, running):
    found = corrections({"a": (host, state)}, [Domain("a", *each) for each in running.items()])
    host, started = (found[0].host or host, found[0].started) if found else (host, False)
    runs_on = [name for name in running if running[name]]
    if len(runs_on) == 1:
        assert (host, started) == (runs_on[0], state != "active")
    elif len(running) == 1:
        assert (host, started) == (*running, False)
    else:
        assert found == []


def test_unknown_guests_and_matching_ones_are_left_alone():
    domains = [Domain("same", "g1", True), Domain("new", "g1", True), Domain("moved", "g2", True)]
    rows = dict.fromkeys(("same", "moved", "deleted"), ("g1", "active"))
    assert corrections(rows, domains) == [Correction("moved", "g2", False)]


def test_differences_go_both_ways():
    found = compare("guest", {"both": "", "new": "on g1"}, {"both": "", "gone": "web", "shelved": ""}, {"shelved"})
    assert found == [Difference("guest", "new", True, "on g1"), Difference("guest", "gone", False, "web")]
