"""Instance HA fences no compute host for a network fault."""

from __future__ import annotations

import time
from random import Random

import pytest

from fournines.services.instance_ha.onhost import instance_ha
from fournines.services.instance_ha.onhost.instance_ha_apis import Nova
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch, power_returning_since, still_booting
from fournines.services.instance_ha.onhost.instance_ha_rule import Compute, decide
from fournines.services.openstack.common.onhost.openstack_client import ApiError

HOSTS = [f"g{number}" for number in range(1, 9)]


class Net(Nova):
    """A fake clock, and a fake Nova whose hosts have no guests."""

    def __init__(self) -> None:
        self.now, self.reached = 1000.0, True
        self.down: set[str] = set()

    def monotonic(self) -> float:
        return self.now

    def services(self) -> dict[str, dict[str, object]]:
        if not self.reached:
            raise ApiError("no answer")
        healthy = {"status": "enabled", "disabled_reason": None}
        return {name: {**healthy, "forced_down": name in self.down} for name in HOSTS}

    def guests(self, host: str) -> list[dict[str, object]]:
        return []


class Watched:
    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.net = Net()
        monkeypatch.setattr(instance_ha, "time", self.net)
        config = {"ca": None, "nova": "", "masakari": None, "secret": "", "hosts": dict.fromkeys(HOSTS, "")}
        self.program = instance_ha.Program({**config, "interval": 1, "timeout": 1, "fall": 6})
        self.program.nova = self.program.evacuations.nova = self.net

    def second(self, silent: set[str]) -> list[str]:
        """Advance by one poll. Returns the hosts to fence."""
        self.net.now += 1
        for name, watch in self.program.hosts.items():
            if name in silent:
                watch.missed += 1
            else:
                watch.missed, watch.report = 0, {"boot": "1", "admitted": True, "running": [], "crashed": [], "off": []}
        reconnecting = self.program.reconnecting()
        try:
            found = decide(self.program.observe(), 2, reconnecting=reconnecting)
        except ApiError:
            return []
        return [action.host for action in found if action.verb == "fence"]


@pytest.fixture
def watched(monkeypatch: pytest.MonkeyPatch) -> Watched:
    return Watched(monkeypatch)


@pytest.mark.parametrize("seed", range(20))
def test_hosts_that_reconnect_one_by_one_are_not_fenced(seed: int, watched: Watched) -> None:
    random = Random(seed)
    watched.second(set())
    outage, watched.net.reached = random.choice([8, 40, 600]), random.random() < 0.5
    back = {name: outage + random.uniform(0, 5) for name in HOSTS}
    for second in range(outage + 60):
        watched.net.reached = watched.net.reached or second > outage
        assert watched.second({name for name in HOSTS if second < back[name]}) == []


def test_a_host_that_stays_down_after_the_network_recovers_is_fenced(watched: Watched) -> None:
    for silent in (set[str](), *[{*HOSTS}] * 40, *[{"g1"}] * 5):
        assert watched.second(silent) == []
    assert watched.second({"g1"}) == ["g1"]


def test_earlier_failures_do_not_prevent_fencing(watched: Watched) -> None:
    watched.net.down = lost = {*HOSTS[3:]}
    for name in lost:
        watched.program.hosts[name].fenced = True
    for _ in range(30):
        watched.second(lost)
    assert [watched.second({*lost, "g1"}) for _ in range(6)][-1] == ["g1"]


@pytest.mark.parametrize(
    ("boots", "last_response", "barred", "verb"),
    [
        pytest.param((900, 950), {"responded": 500}, False, "wait", id="power cut"),
        pytest.param((900, 950), {}, False, "wait", id="also of the controllers"),
        pytest.param((300, 350), {}, False, "fence", id="the grace is over"),
        pytest.param((900, 950), {"responded": 980}, False, "fence", id="it came back and then died"),
        pytest.param((100, 950), {"responded": 900}, False, "fence", id="another host rebooted"),
        pytest.param((900, 950), {}, True, "fence", id="its evacuation had begun"),
    ],
)
def test_a_slow_boot_after_a_power_cut_is_not_fenced(boots, last_response, barred, verb):
    hosts = {f"g{at}": Watch("", report={}, booted=at, responded=1000) for at in boots}
    computes = [*(Compute(name, answers=True) for name in hosts), Compute("slow", answers=False, barred=barred)]
    hosts["slow"] = Watch("", missed=9, **last_response)
    assert [each.verb for each in decide(computes, 2, booting=still_booting(hosts, since=400))] == [verb]


@pytest.mark.parametrize(
    ("arrivals", "since"),
    [
        pytest.param((), 9400, id="none"),
        pytest.param((100, 200), 9400, id="long ago"),
        pytest.param((9900, 8000), 9300, id="a gap ends the series"),
        pytest.param((9900, 9400, 8900), 8300, id="each renews the grace period"),
    ],
)
def test_the_grace_period_follows_the_arrivals(arrivals, since):
    assert power_returning_since(arrivals, now=10_000, grace=600) == since


@pytest.mark.parametrize(("heartbeat_age", "booting"), [(30, set()), (300, {"silent"})])
def test_a_successor_tells_a_new_failure_from_a_power_cut_by_the_last_heartbeat(heartbeat_age, booting):
    now = time.monotonic()
    hosts = {"rebooted": Watch("", report={}, booted=now - 100, responded=now), "silent": Watch("", missed=9)}
    hosts["silent"].note_heartbeat(time.time() - heartbeat_age)
    assert still_booting(hosts, since=now - 600) == booting
