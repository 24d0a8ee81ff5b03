"""Evacuations keep the policies of server groups."""

from __future__ import annotations

from typing import Any

import pytest
from fake_migrations import FakeNova
from hypothesis import given
from hypothesis import strategies as st

from fournines.services.instance_ha.onhost import instance_ha_evacuation
from fournines.services.instance_ha.onhost.instance_ha_apis import Nova
from fournines.services.instance_ha.onhost.instance_ha_evacuation import Evacuations
from fournines.services.instance_ha.onhost.instance_ha_guests import HostStates
from fournines.services.instance_ha.onhost.server_groups import Group, Member, decide
from fournines.services.openstack.common.onhost.openstack_client import ApiError

HOSTS = st.sampled_from(["g1", "g2", "g3", "g4"])
MEMBERS = st.lists(st.builds(Member, st.just("m"), HOSTS, st.sampled_from([None, None, ""]) | HOSTS), max_size=4)


@given(st.sampled_from(["affinity", "anti-affinity"]), MEMBERS, st.sets(HOSTS, min_size=1), st.integers(1, 2))
def test_invariants(policy: str, others: list[Member], hosts: set[str], limit: int) -> None:
    move = decide(Group("g", policy, tuple(others), limit), hosts)
    places = [{each.host, each.destination} for each in others]
    assert {*move.hosts} <= hosts
    assert (move.verb == "force") == (policy == "affinity" and not any(each & {"", *hosts} for each in places))
    if policy == "anti-affinity" and move.verb == "schedule":
        offered = move.hosts or [host for host in hosts if sum(each.host == host for each in others) < limit]
        assert offered
        assert all(sum(bool(each & {"", host}) for each in places) < limit for host in offered)


class Client(Nova):
    def __init__(self, fake: FakeNova) -> None:
        self.fake, self.config, self.broken = fake, {}, ""

    def request(self, method: str, path: str, body: object = None, version: str = "") -> dict[str, Any]:
        if path == self.broken:
            raise ApiError(path, 500)
        return self.fake.answer(method, path, body, version)


@pytest.fixture
def nova(monkeypatch: pytest.MonkeyPatch) -> FakeNova:
    fake = FakeNova(g1=9, g2=2, g3=9, g4=8)
    monkeypatch.setattr(instance_ha_evacuation, "time", fake)
    return fake


def recover(client: Client, *dead: str, **state: Any) -> dict[str, str]:
    nova = client.fake
    evacuations = Evacuations(client, {}, "", HostStates(nova_started=dict.fromkeys(nova.room, 1.0)), **state)
    for host in dead:
        nova.services[host]["state"] = "down"
    for _ in range(15):
        for host in dead:
            evacuations.free[host] = [each for each in client.guests(host) if not each["OS-EXT-STS:task_state"]]
            evacuations.evacuate(host)
        nova.sleep(1)
    return nova.hosts()


@pytest.mark.parametrize("members", ["a", "a b c"])
def test_an_affinity_group_goes_to_one_host_with_room(nova: FakeNova, members: str) -> None:
    nova.add(members, group="affinity")
    assert recover(Client(nova), "g1") == dict.fromkeys(members.split(), "g3")
    assert len(nova.actions) == len(members.split())


@pytest.mark.parametrize("limit", ["zone", "aggregate", "cell"])
def test_a_forced_evacuation_respects(nova: FakeNova, limit: str) -> None:
    nova.add("a", group="affinity")
    nova.add("b", group="affinity", zone="z-g4" if limit == "zone" else None)
    nova.aggregates = [{"hosts": ["g3"], "metadata": {"gpu": "true"}}] * (limit == "aggregate")
    client = Client(nova)
    client.config = {"database_ports": {"g3": 3401}} if limit == "cell" else {}
    assert recover(client, "g1") == {"a": "g4", "b": "g4"}


def test_anti_affine_guests_of_two_dead_hosts_stay_apart(nova: FakeNova) -> None:
    nova.add("a", group="anti-affinity")
    nova.add("b", group="anti-affinity", host="g2")
    assert recover(Client(nova), "g1", "g2") == {"a": "g3", "b": "g4"}


def test_an_unreadable_group_is_left_to_the_scheduler(nova: FakeNova) -> None:
    nova.add("a", group="anti-affinity")
    client = Client(nova)
    client.broken = "/os-server-groups/anti-affinity"
    assert recover(client, "g1") == {"a": "g2"}


def test_retries_go_on_for_months(nova: FakeNova) -> None:
    nova.add("a")
    assert recover(Client(nova), "g1", tries={"g1": {"a": (50_000, -320.0)}}) == {"a": "g2"}
