"""Whatever fails during an evacuation, the guest never runs on two hosts, and eventually runs on one."""

from __future__ import annotations

import pytest
from fake_nova import World

from fournines.services.instance_ha.onhost import instance_ha_evacuation


@pytest.mark.parametrize("seed", range(40))
def test_a_guest_runs_once(seed: int, monkeypatch: pytest.MonkeyPatch):
    world = World(seed)
    monkeypatch.setattr(instance_ha_evacuation, "time", world)
    hosts, chance = world.hosts, world.random
    evacuations = instance_ha_evacuation.Evacuations(world, {**hosts}, "")
    end = world.now + 3000
    world.after(5, hosts["g1"].die)
    for _ in range(chance.choice([0, 1, 3])):
        world.after(chance.uniform(15, 120), hosts[chance.choice(["g2", "g3"])].restart_nova)
    if chance.random() < 0.4:
        world.after(chance.uniform(15, 90), hosts["g2"].die)
    if chance.random() < 0.4:
        world.after(20, lambda: setattr(world, "stuck", True))
        world.after(chance.choice([100, 1400]), lambda: setattr(world, "stuck", False))
    while world.now < end:
        for host in hosts.values():
            host.poll(1)
            if host.missed == 10:
                host.report, host.fenced, host.barred = None, True, True
        evacuations.refresh()
        for name in [name for name, host in hosts.items() if host.barred]:
            evacuations.guest_states(name)
            evacuations.destroy_leftovers(name)
            evacuations.evacuate(name)
        world.advance(1)
    (running,) = (name for name, host in hosts.items() if host.process)
    assert running == world.server["OS-EXT-SRV-ATTR:host"]
