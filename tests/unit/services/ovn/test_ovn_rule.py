"""The invariants of `ovn_rule.py`, over all small cases."""

from itertools import product

from fournines.services.ovn.onhost.ovn_rule import first_start, should_withdraw, stale_servers


def test_a_cluster_is_created_only_by_the_first_member_and_only_if_none_can_exist():
    for count in range(5):
        for peers in product((True, False, None), repeat=count):
            assert first_start(False, peers) == "join"
            assert (first_start(True, peers) == "create") == (peers == (False,) * count)
            assert (first_start(True, peers) == "join") == (True in peers)


def test_a_member_removes_only_its_predecessors_and_undeclared_hosts():
    servers = {"new1": "c1", "old1": "c1", "new2": "c2", "old2": "c2", "gone": "c9"}
    assert stale_servers(servers, "new1", ["c1", "c2"]) == ["old1", "gone"]
    assert stale_servers(servers, "still joining", ["c1", "c2"]) == ["gone"]


def peer(levels, **changes):
    return {"levels": levels, "offered": True, "tunnels": True} | changes


def test_some_gateway_always_stays():
    states = [{"a": a, "b": b} for a, b in product(range(3), repeat=2)]
    for hosts in product(states, repeat=3):
        assert not all(should_withdraw(own, map(peer, hosts)) for own in hosts)


def test_a_gateway_withdraws_only_for_a_peer_that_can_serve():
    assert should_withdraw({"a": 0}, [peer({"a": 2})])
    for unfit in (peer({"a": 2}, offered=False), peer({"a": 2}, tunnels=False), peer({"b": 2}), peer({"a": 0})):
        assert not should_withdraw({"a": 0}, [unfit])
