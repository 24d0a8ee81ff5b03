"""Spreading new routers, against simulated network hosts."""

import random

import pytest

from fournines.services.openstack.neutron.onhost.l3_spread_rule import EVERY_S, NEW_S, Spreader
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import HEALTHY, LINK_ONLY


class Hosts:
    """Every router is on every host, and VRRP elects a random standby."""

    def __init__(self, number=2, old=(), seed=0):
        self.active, self.now, self.moves, self.random = dict.fromkeys(old, 0), 0.0, [], random.Random(seed)
        self.spreaders = [Spreader(list(old)) for _ in range(number)]
        self.overrides = {}

    def status(self, host):
        serves = [router for router, where in self.active.items() if where == host]
        status = {"level": HEALTHY, "tunnels": True, "ready": list(self.active), "serves": serves}
        return {**status, **self.overrides.get(host, {})}

    def loads(self):
        return [list(self.active.values()).count(host) for host in range(len(self.spreaders))]

    def run(self, seconds):
        for _ in range(int(seconds)):
            self.now += 1
            for host, spreader in enumerate(self.spreaders):
                others = [other for other in range(len(self.spreaders)) if other != host]
                if spreader.due(list(self.active), self.now):
                    for router in spreader.outgoing(self.status(host), [self.status(it) for it in others]):
                        self.active[router] = self.random.choice(others)
                        self.moves.append(router)


@pytest.mark.parametrize("seed", range(20))
def test_two_hosts_end_even_and_no_router_moves_twice(seed):
    hosts, chance = Hosts(), random.Random(seed)
    for number in range(chance.randint(1, 40)):
        hosts.active[f"r{number}"] = int(chance.random() < 0.2)
        hosts.run(chance.choice([0, 0, 1, 10, 200]))
    hosts.run(NEW_S)
    assert max(hosts.loads()) - min(hosts.loads()) <= 1
    assert len(hosts.moves) == len(set(hosts.moves))


@pytest.mark.parametrize("seed", range(10))
def test_with_three_hosts_no_host_keeps_all(seed):
    hosts = Hosts(3, seed=seed)
    hosts.active.update({f"r{number}": 0 for number in range(30)})
    hosts.run(NEW_S)
    assert max(hosts.loads()) <= 15


def test_old_routers_stay_and_new_ones_go_to_the_emptier_host():
    hosts = Hosts(old="abcdef")
    hosts.run(NEW_S)
    hosts.active.update(x=0, y=0)
    hosts.run(NEW_S)
    assert (hosts.moves, hosts.loads()) == (["x", "y"], [6, 2])


def test_routers_that_maintenance_moved_do_not_return():
    hosts = Hosts(old="abc")
    hosts.active.update(x=1, y=1)
    hosts.run(2 * EVERY_S)
    hosts.active.update(x=0, y=0)
    hosts.run(NEW_S)
    assert hosts.moves == []


@pytest.mark.parametrize("peer", [{"level": LINK_ONLY}, {"tunnels": False}, {"ready": []}, {"serves": ["x"]}])
def test_a_router_moves_only_to_a_healthy_standby_and_only_while_it_is_new(peer):
    hosts = Hosts(old="abcdef")
    hosts.overrides[1] = peer
    hosts.active["x"] = 0
    hosts.run(NEW_S + 1)
    hosts.overrides.clear()
    hosts.run(NEW_S)
    assert hosts.moves == []
