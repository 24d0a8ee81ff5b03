"""Two simultaneous faults."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest
from views import cloud as small
from views import healthy_views

from fournines.drills.campaign.double import combine_faults
from fournines.drills.faults import Fault, Means, named, recorded
from fournines.drills.faults._pair import Pair, both
from fournines.drills.impact import classes, lost_parts
from fournines.drills.targets import resolve
from fournines.errors import DrillError, HostError
from fournines.hosts import Host
from fournines.model import load
from fournines.model.cloud import Cloud
from fournines.services import catalogue
from fournines.state import Vault


@cache
def lab() -> Cloud:
    return load(Path(__file__).parents[4] / "clouds/lab.yaml", catalogue())


def ready(folder: Path, name: str, target: str, cloud: Cloud | None = None) -> Pair:
    """The pair, equipped for that cloud (default: the lab). The targets must name hosts."""
    cloud = cloud or lab()

    def aim(word: str) -> Sequence[str]:
        return [word.partition(":")[2] or word]

    class Somewhere:
        name = "c1"

        def argv(self, command: Sequence[str]) -> list[str]:
            raise NotImplementedError

    fleet = {host.name: Somewhere() for host in cloud.hosts}
    made = named(name).aimed(target).equipped(Means(cloud, fleet, Vault(folder), aim), [])
    assert isinstance(made, Pair)
    return made


def test_two_names_make_a_pair() -> None:
    pair = named("osd-kill+power-loss").aimed("s1+c2")
    assert isinstance(pair, Pair)
    assert pair.name == "osd-kill+power-loss"
    assert pair.aims == ("s1", "c2")
    assert pair.injures
    assert pair.silences
    assert not pair.bounded, "timers bound a single failure"
    assert named("fence-device-dead+power-loss").bounded, "the first fault causes no outage"
    assert named("kill+freeze").aimed("galera:c1+keystone:c2").kind == "kill galera+freeze keystone"
    assert recorded("osd-kill+power-lass", "s1+c2") is None
    with pytest.raises(DrillError, match=": power-lass") as caught:
        named("osd-kill+power-lass")
    assert caught.value.code == "FAULT-UNKNOWN"


def test_a_pair_resolves_both_targets() -> None:
    assert resolve("writer+c3", healthy_views(vip="c1", writer="c2"), small()) == ("c2", "c3")
    assert resolve("vip+c1", healthy_views(vip="c1"), small()) == ("c1",)
    with pytest.raises(DrillError, match=": c9") as caught:
        resolve("vip+c9", healthy_views(vip="c1"), small())
    assert caught.value.code == "TARGET-UNKNOWN"


@pytest.mark.parametrize(
    ("name", "target", "letter"),
    [
        ("power-loss+power-loss", "c1+s1", "D"),
        ("osd-kill+osd-kill", "s1+s2", "X"),
        ("osd-kill+kill", "s1+nova-conductor:c1", "E"),
        ("kill+osd-kill", "nova-conductor:c1+s1", "E"),
        ("kill+power-loss", "keystone:c1+c2", "D"),
        ("packet-loss+power-loss", "c1+c2", "X"),
        ("kill+host-isolate", "galera:c1+c2", "X"),
        ("kill+power-loss", "galera:c1+c1", "D"),
        ("kill+power-loss", "galera-member:c1+c2", "D"),
        ("kill+compute-power-loss", "nova-compute:g1+g2", "X"),
        ("instance-kill+compute-power-loss", "g1+g2", "H"),
        ("fence-device-dead+power-loss", "c1+c1", "X"),
        ("fence-device-dead+power-loss", "c1+c2", "D"),
    ],
)
def test_a_pair_is_class_x_only_beyond_the_redundancy(tmp_path: Path, name: str, target: str, letter: str) -> None:
    pair = ready(tmp_path, name, target)
    assert (pair.letter, pair.blocks) == (letter, letter == "X")
    names = [word.partition(":")[2] or word for word in target.split("+")]
    found = classes(pair, names, lab())
    assert letter in found
    assert (found == {"X"}) == pair.blocks


def test_the_vip_fails_over_without_fencing(tmp_path: Path) -> None:
    """Only services that must never run twice wait for the fence: here, instance HA."""
    services = {name: placement for name, placement in lab().services.items() if name != "instance-ha"}
    assert ready(tmp_path, "fence-device-dead+power-loss", "c1+c1", replace(lab(), services=services)).letter == "D"


def test_each_fault_affects_only_its_own_hosts(tmp_path: Path) -> None:
    pair = ready(tmp_path, "dns-gone+power-loss", "c1+c3")
    assert lost_parts(pair, ("c1", "c3"), healthy_views(vip="c1", writer="c1"), small()) == {"member"}
    assert classes(pair, ["c1", "c3"], lab()) == {"N", "D"}


def test_conflicting_faults_on_one_host_are_rejected(tmp_path: Path) -> None:
    for name, target in (
        ("power-loss+kill", "c1+keystone:c1"),
        ("freeze+freeze", "galera:c1+keystone:c1"),
        ("kill+freeze", "galera:c1+mariadb:c1"),
    ):
        with pytest.raises(DrillError, match="c1") as caught:
            ready(tmp_path, name, target)
        assert caught.value.code == "TARGET-CONFLICT"


class Logged(Fault):
    """A fault that logs its calls."""

    letter = "A"

    def __init__(self, calls: list[str], what: str, fails: int = 0) -> None:
        self.calls, self.what, self.fails = calls, what, fails

    def inject(self, targets: Sequence[Host]) -> None:
        self.calls.append(f"{self.what} {','.join(host.name for host in targets)}")

    def heal(self, targets: Sequence[Host]) -> None:
        self.calls.append(f"heal {self.what}")
        if self.fails:
            self.fails -= 1
            raise HostError("c1", "its mains are cut")


class One(Logged):
    name = "one"


class Other(Logged):
    name = "other"


class Named:
    def __init__(self, name: str) -> None:
        self._name = name

    @property
    def name(self) -> str:
        return self._name

    def argv(self, command: Sequence[str]) -> list[str]:
        raise NotImplementedError


def test_the_second_fault_is_healed_first() -> None:
    calls: list[str] = []
    pair = both(One(calls, "one"), Other(calls, "other"))
    pair.hosts_of_each = (["c1"], ["c2"])
    hosts = [Named("c1"), Named("c2")]
    pair.inject(hosts)
    pair.heal(hosts)
    assert calls == ["one c1", "other c2", "heal other", "heal one"]

    calls.clear()
    both(One(calls, "one"), Other(calls, "other", fails=1)).heal(hosts)
    assert calls == ["heal other", "heal one", "heal other"], "retried once the first fault is healed"
    with pytest.raises(HostError):
        both(One(calls, "one"), Other(calls, "other", fails=2)).heal(hosts)


def test_pairs_that_a_campaign_can_draw() -> None:
    assert combine_faults(("power-loss", "vip"), ("osd-kill", "s1")) == ("osd-kill+power-loss", "s1+vip"), "silent last"
    assert combine_faults(("osd-kill", "s1"), ("osd-kill", "s2")) == ("osd-kill+osd-kill", "s1+s2")
    assert combine_faults(("osd-kill", "s1"), ("osd-kill", "mon-leader")) is None, "it may be the same host"
    assert combine_faults(("power-loss", "c1"), ("deaf", "c1")) is None
    assert combine_faults(("power-loss", "c1"), ("deaf", "c2")) == ("power-loss+deaf", "c1+c2")
    assert combine_faults(("null", "none"), ("deaf", "c2")) is None
    assert combine_faults(("freeze", "mariadb:primary"), ("freeze", "keystone:c1")) is None
    assert combine_faults(("kill", "galera:c1"), ("bad-configuration", "mariadb:c1")) is None, "one daemon"
    assert combine_faults(("kill", "galera:c1"), ("bad-configuration", "mariadb:primary")) is None, (
        "it may be the same host"
    )
    assert combine_faults(("kill", "galera:c1"), ("freeze", "mariadb:c2")) == ("kill+freeze", "galera:c1+mariadb:c2")
    assert combine_faults(("kill", "galera:c1"), ("freeze", "keystone:c1")) == ("kill+freeze", "galera:c1+keystone:c1")
