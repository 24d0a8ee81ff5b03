"""When routers leave a host whose uplink is dead, and when a host cuts its own off."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.services.openstack.neutron.l3_uplink import L3Uplink
from fournines.services.openstack.neutron.onhost import l3_uplink
from fournines.services.openstack.neutron.onhost.l3_uplink import Uplink
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import (
    BETTER,
    DEAD,
    LINK,
    WHOLE,
    WORSE,
    Steady,
    leaving,
    others_serve,
)


def other(level: int, *ready: str) -> dict[str, object]:
    return {"level": level, "tunnels": True, "ready": [*ready]}


def test_they_leave_for_a_better_uplink_alone() -> None:
    assert leaving(["a", "b"], DEAD, [other(WHOLE, "a", "b")]) == ["a", "b"]
    assert leaving(["a"], LINK, [other(WHOLE, "a")]) == ["a"], "this host's gateway is silent, theirs answers"
    assert leaving(["a"], DEAD, [other(LINK, "a")]) == ["a"]
    for level in (DEAD, LINK, WHOLE):
        assert leaving(["a"], level, [other(level, "a")]) == [], "nothing would be better there"
    assert leaving(["a"], DEAD, []) == [], "nobody answers"
    assert leaving(["a"], DEAD, [{**other(WHOLE, "a"), "tunnels": False}]) == [], (
        "guests reach each other through this one"
    )


def test_they_leave_for_a_host_that_has_them_ready() -> None:
    assert leaving(["a", "b", "c"], DEAD, [other(WHOLE, "a"), other(DEAD, "b"), other(WHOLE, "c", "d")]) == ["a", "c"]


def test_a_link_that_flaps_moves_nobody() -> None:
    steady = Steady(WHOLE)
    for tick in range(20):
        assert steady.see(DEAD if tick % 2 else WHOLE, tick * WORSE * 0.9) == WHOLE


def test_worse_counts_soon_and_better_later() -> None:
    steady = Steady(WHOLE)
    assert steady.see(DEAD, 10) == WHOLE
    assert steady.see(DEAD, 10 + WORSE) == DEAD
    assert steady.see(WHOLE, 20) == DEAD
    assert steady.see(WHOLE, 20 + BETTER / 2) == DEAD
    assert steady.see(WHOLE, 20 + BETTER) == WHOLE


def test_a_host_without_tunnels_is_not_needed_where_others_have_some() -> None:
    assert others_serve([{"tunnels": False}, {"tunnels": True}])
    assert not others_serve([{"tunnels": False}]), "whoever has its guests here still reaches them"
    assert others_serve([]), "it is the one that is cut off"


class Host:
    """A network host with one router, active there, and another one that has it ready."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.links = {"out": True, "in": True}
        self.now = 100.0
        self.left: list[str] = []
        self.cut_off: set[str] = set()
        self.other: dict[str, Any] = {"level": WHOLE, "tunnels": True, "ready": ["a"], "serves": ["a"]}
        self.state = folder / "a/state"
        self.state.parent.mkdir()
        self.state.write_text("primary")
        doubles: dict[str, object] = {
            "interfaces": self.interfaces,
            "has_link": self.links.get,
            "keepalived": {"a": 17}.get,
            "say_goodbye": self.say_goodbye,
            "_ask": self.ask,
            "_set_links": self.set_links,
            "_connect": self.cut_off.remove,
            "CONFIGURATIONS": folder,
            "CLOSED": folder / "closed",
        }
        for name, double in doubles.items():
            monkeypatch.setattr(l3_uplink, name, double)
        monkeypatch.setattr(l3_uplink.time, "monotonic", lambda: self.now)
        config = {"external": ["br-external", "203.0.113.11"], "tunnel": ["br-underlay", "10.20.1.11"]}
        self.config = {**config, "gateway": None, "others": ["10.20.0.12"], "port": 9203}
        self.uplink = Uplink(self.config)

    def interfaces(self, bridge: str, address: str) -> list[str]:
        return [{"br-external": "out", "br-underlay": "in"}[bridge]]

    def ask(self, address: str, port: int) -> dict[str, Any]:
        return self.other

    def set_links(self, router: str, state: str) -> None:
        assert state == "down"
        self.cut_off.add(router)

    def say_goodbye(self, routers: list[str]) -> list[str]:
        self.left += routers
        if routers:
            self.state.write_text("backup")
        return routers

    def passes(self, seconds: float) -> None:
        end = self.now + seconds
        while self.now < end:
            self.uplink.look()
            self.now += l3_uplink.LOOK


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    return Host(tmp_path, monkeypatch)


def test_nothing_happens_while_all_is_well(host: Host) -> None:
    host.passes(60)
    assert host.uplink.told() == {"level": WHOLE, "tunnels": True, "ready": ["a"], "serves": ["a"]}
    assert host.left == []
    assert not host.cut_off


def test_after_a_loss_of_power_it_serves_nothing_yet(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """What keepalived wrote to disk is still there, and another host would leave the router to this one."""
    none: dict[str, int] = {}
    monkeypatch.setattr(l3_uplink, "keepalived", none.get)
    assert host.uplink.told() == {"level": WHOLE, "tunnels": True, "ready": [], "serves": []}


def test_a_dead_uplink_has_the_router_leave_once(host: Host) -> None:
    host.links["out"] = False
    host.passes(WORSE + 1)
    assert host.left == ["a"]
    host.passes(60)
    assert host.left == ["a"]
    host.links["out"] = True
    host.passes(BETTER + 1)
    assert host.uplink.told()["level"] == WHOLE


def test_without_tunnels_its_router_is_cut_off_until_they_are_back(host: Host) -> None:
    host.links["in"] = False
    host.passes(WORSE + 1)
    assert host.cut_off
    host.passes(60)
    assert host.left == [], "nobody hears a goodbye, and each new start of keepalived would have Neutron believe it"
    host.links["in"] = True
    host.passes(1)
    assert host.left == ["a"], "before anything gets out again"
    assert host.cut_off
    host.passes(BETTER + 1)
    assert not host.cut_off


def test_it_leaves_its_router_also_to_one_that_has_given_way_to_it(host: Host) -> None:
    """Of two that are active, the one with the lower address steps back as soon as they hear each other."""
    host.links["in"] = False
    host.passes(WORSE + 1)
    host.other["serves"] = []
    host.links["in"] = True
    host.passes(1)
    assert host.left == ["a"], "it was dark until this host was connected again"


def test_where_all_hosts_were_cut_off_the_router_stays(host: Host) -> None:
    """As when their only switch was away. Had each said goodbye, none would have it until Neutron looks again."""
    host.other["serves"] = []
    host.links["in"] = False
    host.passes(WORSE + 1)
    assert host.cut_off
    host.links["in"] = True
    host.passes(BETTER + 1)
    assert host.left == []
    assert not host.cut_off


def test_another_copy_of_the_program_goes_on_from_there(host: Host) -> None:
    host.links["in"] = False
    host.passes(WORSE + 1)
    host.uplink = Uplink(host.config)
    host.passes(60)
    assert host.cut_off
    host.links["in"] = True
    host.passes(BETTER + 1)
    assert not host.cut_off


def test_those_that_it_only_has_ready_are_cut_off_too(host: Host) -> None:
    """VRRP makes them active some seconds later, for it hears nobody: then two hosts answered for their addresses."""
    ready = host.state.parent.parent / "b/state"
    ready.parent.mkdir()
    ready.write_text("backup")
    host.links["in"] = False
    host.passes(WORSE + 1)
    assert host.cut_off == {"a", "b"}
    host.links["in"] = True
    host.passes(BETTER + 1)
    assert not host.cut_off


@pytest.mark.parametrize("link", ["out", "in"])
def test_no_router_moves_where_all_hosts_lose_a_network(link: str, host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each move would cost the connections that a router translates. No two hosts notice in the same moment."""
    late = Uplink(host.config)

    def ask(address: str, port: int) -> dict[str, Any]:
        return {**late.told(), "ready": ["a"]}

    monkeypatch.setattr(l3_uplink, "_ask", ask)
    for up in (False, True):
        host.links[link] = up
        for tick in range(100):
            host.now += 0.1
            if tick % 5 == 0:
                host.uplink.look()
            if tick % 7 == 3:
                late.look()
        assert (host.left, host.cut_off) == ([], set())


def test_it_is_not_where_nobody_has_tunnels(host: Host) -> None:
    host.links["in"] = host.other["tunnels"] = False
    host.passes(60)
    assert not host.cut_off


def test_a_gateway_is_asked_again_when_no_process_could_be_started(monkeypatch: pytest.MonkeyPatch) -> None:
    """It stayed silent for ever, and its host without routers."""
    asked: list[object] = []

    def run(*arguments: object, **options: object) -> None:
        asked.append(arguments)
        raise BlockingIOError if len(asked) == 1 else SystemExit

    monkeypatch.setattr(l3_uplink.subprocess, "run", run)
    monkeypatch.setattr(l3_uplink.time, "sleep", asked.append)
    monkeypatch.setattr(l3_uplink.threading.Thread, "start", l3_uplink.threading.Thread.run)
    with pytest.raises(SystemExit):
        l3_uplink.Gateway("br-external", "203.0.113.1")


@pytest.mark.parametrize(
    ("levels", "told"),
    [
        ({"n1": WHOLE, "n2": WHOLE}, []),
        ({"n1": DEAD, "n2": WHOLE}, ["n1 to the network external: it has no link, routers leave for another host"]),
        (
            {"n1": LINK, "n2": LINK},
            [f"{host} to the network external: its gateway is silent, and no other" for host in ("n1", "n2")],
        ),
    ],
    ids=["well", "one is dead", "the gateway is"],
)
def test_status_tells_of_an_uplink_that_is_not_whole(levels: dict[str, int], told: list[str], cloud: Cloud) -> None:
    said: dict[str, dict[str, Any]] = {host: {"level": level, "ready": []} for host, level in levels.items()}
    found = list(L3Uplink().remarks(cloud, {"l3-uplink": {**said, "n3": {}}}))
    assert all(each.trouble for each in found)
    assert len(found) == len(told)
    for each, start in zip(found, told, strict=True):
        assert each.text.startswith(f"the uplink of {start}")


def test_a_router_is_connected_with_the_routes_that_keepalived_has_for_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They went with the link, and keepalived sets them only when it becomes active."""
    (tmp_path / "a").mkdir()
    text = "    virtual_routes {\n        0.0.0.0/0 via 203.0.113.1 dev qg-1 no_track protocol static\n    }\n"
    (tmp_path / "a/keepalived.conf").write_text(text)
    ran: list[str] = []

    def ip(router: str, *words: str) -> list[dict[str, Any]]:
        ran.append(" ".join(words))
        return [{"ifname": "ha-1"}, {"ifname": "qg-1"}]

    monkeypatch.setattr(l3_uplink, "CONFIGURATIONS", tmp_path)
    monkeypatch.setattr(l3_uplink, "_ip", ip)
    l3_uplink._connect("a")  # pyright: ignore[reportPrivateUsage]
    assert ran[1:] == ["link set qg-1 up", "route replace 0.0.0.0/0 via 203.0.113.1 dev qg-1 proto static"]
