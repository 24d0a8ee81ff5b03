"""When garbd may run."""

from itertools import product

from fournines.services.galera.onhost.galera_arbitrator import UNREACHABLE_S, may_run
from fournines.services.galera.onhost.galera_rule import State

PRIMARY = State("c1", "running", status="Primary")
OTHERS = (State("c1", "running", status="non-Primary"), State("c1", "down"), State("c1", "waiting"), None)


def test_it_starts_only_to_join_a_primary_component():
    assert not any(may_run(states, False, 0) for states in product(OTHERS, repeat=2))
    assert all(may_run((PRIMARY, other), False, 0) for other in OTHERS)


def test_it_is_gone_before_a_member_can_bootstrap():
    for states in product(OTHERS, repeat=2):
        # A member bootstraps only once both respond, or an operator has given one up.
        assert may_run(states, True, 1) is (None in states)
        assert not may_run(states, True, UNREACHABLE_S)
