"""Router failover on a dead uplink, and isolation of routers on dead tunnels."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.services.openstack.neutron.l3_uplink import L3Uplink
from fournines.services.openstack.neutron.onhost import l3_gateway, l3_uplink, uplinks
from fournines.services.openstack.neutron.onhost.l3_uplink import Uplink
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import (
    DEAD,
    HEALTHY,
    LINK_ONLY,
    RECOVER_AFTER_S,
    WORSEN_AFTER_S,
    Debounced,
    should_isolate,
    to_fail_over,
)


def peer(level: int, *ready: str) -> dict[str, object]:
    return {"level": level, "tunnels": True, "ready": [*ready]}


def test_routers_fail_over_only_to_a_better_uplink() -> None:
    assert to_fail_over(["a", "b"], DEAD, [peer(HEALTHY, "a", "b")]) == ["a", "b"]
    assert to_fail_over(["a"], LINK_ONLY, [peer(HEALTHY, "a")]) == ["a"], "only the peer reaches the gateway"
    assert to_fail_over(["a"], DEAD, [peer(LINK_ONLY, "a")]) == ["a"]
    for level in (DEAD, LINK_ONLY, HEALTHY):
        assert to_fail_over(["a"], level, [peer(level, "a")]) == [], "the peer is no better"
    assert to_fail_over(["a"], DEAD, []) == [], "no peer responds"
    assert to_fail_over(["a"], DEAD, [{**peer(HEALTHY, "a"), "tunnels": False}]) == [], (
        "the peer cannot reach the guests"
    )


def test_routers_fail_over_only_to_a_standby() -> None:
    assert to_fail_over(["a", "b", "c"], DEAD, [peer(HEALTHY, "a"), peer(DEAD, "b"), peer(HEALTHY, "c", "d")]) == [
        "a",
        "c",
    ]


def test_a_flapping_link_does_not_change_the_level() -> None:
    level = Debounced(HEALTHY)
    for tick in range(20):
        assert level.update(DEAD if tick % 2 else HEALTHY, tick * WORSEN_AFTER_S * 0.9) == HEALTHY


def test_the_level_worsens_quickly_and_recovers_slowly() -> None:
    level = Debounced(HEALTHY)
    assert level.update(DEAD, 10) == HEALTHY
    assert level.update(DEAD, 10 + WORSEN_AFTER_S) == DEAD
    assert level.update(HEALTHY, 20) == DEAD
    assert level.update(HEALTHY, 20 + RECOVER_AFTER_S / 2) == DEAD
    assert level.update(HEALTHY, 20 + RECOVER_AFTER_S) == HEALTHY


def test_a_host_without_tunnels_isolates_unless_no_peer_has_any() -> None:
    assert should_isolate([{"tunnels": False}, {"tunnels": True}])
    assert not should_isolate([{"tunnels": False}]), "it still serves its local guests"
    assert should_isolate([]), "it reaches no peer, so it is the one cut off"


class Host:
    """A network host with one active router, and a peer that has that router on standby."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.links = {"out": True, "in": True}
        self.now = 100.0
        self.resigned: list[str] = []
        self.isolated: set[str] = set()
        self.peer: dict[str, Any] = {"level": HEALTHY, "tunnels": True, "ready": ["a"], "serves": ["a"]}
        self.state = folder / "a/state"
        self.state.parent.mkdir()
        self.state.write_text("primary")
        doubles: dict[str, object] = {
            "interfaces": self.interfaces,
            "has_link": self.links.get,
            "keepalived": {"a": 17}.get,
            "resign": self.resign,
            "query": self.query,
            "_set_links": self.set_links,
            "_reconnect": self.isolated.remove,
            "CONFIGURATIONS": folder,
            "ISOLATED": folder / "isolated",
        }
        for name, double in doubles.items():
            monkeypatch.setattr(uplinks if hasattr(uplinks, name) else l3_uplink, name, double)
        monkeypatch.setattr(l3_uplink.time, "monotonic", lambda: self.now)
        config = {"external": ["br-external", "203.0.113.11"], "tunnel": ["br-underlay", "10.20.1.11"]}
        self.config = {**config, "gateway": None, "others": ["10.20.0.12"], "port": 9203}
        self.uplink = Uplink(self.config)

    def interfaces(self, bridge: str, address: str) -> list[str]:
        return [{"br-external": "out", "br-underlay": "in"}[bridge]]

    def query(self, address: str, port: int) -> dict[str, Any]:
        return self.peer

    def set_links(self, router: str, state: str) -> None:
        assert state == "down"
        self.isolated.add(router)

    def resign(self, routers: list[str]) -> list[str]:
        self.resigned += routers
        if routers:
            self.state.write_text("backup")
        return routers

    def advance(self, seconds: float) -> None:
        end = self.now + seconds
        while self.now < end:
            self.uplink.poll()
            self.now += uplinks.POLL_S


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    return Host(tmp_path, monkeypatch)


def test_nothing_happens_while_healthy(host: Host) -> None:
    host.advance(60)
    assert host.uplink.status() == {"level": HEALTHY, "tunnels": True, "ready": ["a"], "serves": ["a"]}
    assert host.resigned == []
    assert not host.isolated


def test_a_stale_state_file_is_not_reported_as_serving(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """The state file still says `primary`, and a peer would give the router up on that basis."""
    none: dict[str, int] = {}
    monkeypatch.setattr(l3_uplink, "keepalived", none.get)
    assert host.uplink.status() == {"level": HEALTHY, "tunnels": True, "ready": [], "serves": []}


def test_a_dead_uplink_causes_one_failover(host: Host) -> None:
    host.links["out"] = False
    host.advance(WORSEN_AFTER_S + 1)
    assert host.resigned == ["a"]
    host.advance(60)
    assert host.resigned == ["a"]
    host.links["out"] = True
    host.advance(RECOVER_AFTER_S + 1)
    assert host.uplink.status()["level"] == HEALTHY


def test_the_router_is_isolated_until_the_tunnels_are_back(host: Host) -> None:
    host.links["in"] = False
    host.advance(WORSEN_AFTER_S + 1)
    assert host.isolated
    host.advance(60)
    assert host.resigned == [], (
        "no peer would get the advertisement, and each restart would report it active to Neutron"
    )
    host.links["in"] = True
    host.advance(1)
    assert host.resigned == ["a"], "before the router is reconnected"
    assert host.isolated
    host.advance(RECOVER_AFTER_S + 1)
    assert not host.isolated


def test_the_host_resigns_even_if_the_peer_has_just_stepped_down(host: Host) -> None:
    """Of two active hosts, the one with the lower address steps down as soon as the tunnels are back."""
    host.links["in"] = False
    host.advance(WORSEN_AFTER_S + 1)
    host.peer["serves"] = []
    host.links["in"] = True
    host.advance(1)
    assert host.resigned == ["a"], "otherwise the router is down until this host reconnects it"


def test_the_router_stays_if_all_hosts_were_isolated(host: Host) -> None:
    """As after an outage of their only switch. If all resigned, the router would be down until keepalived restarts."""
    host.peer["serves"] = []
    host.links["in"] = False
    host.advance(WORSEN_AFTER_S + 1)
    assert host.isolated
    host.links["in"] = True
    host.advance(RECOVER_AFTER_S + 1)
    assert host.resigned == []
    assert not host.isolated


def test_isolation_survives_a_restart_of_the_monitor(host: Host) -> None:
    host.links["in"] = False
    host.advance(WORSEN_AFTER_S + 1)
    host.uplink = Uplink(host.config)
    host.advance(60)
    assert host.isolated
    host.links["in"] = True
    host.advance(RECOVER_AFTER_S + 1)
    assert not host.isolated


def test_standby_routers_are_isolated_too(host: Host) -> None:
    """Without advertisements VRRP makes them active within seconds, and two hosts would answer for their addresses."""
    ready = host.state.parent.parent / "b/state"
    ready.parent.mkdir()
    ready.write_text("backup")
    host.links["in"] = False
    host.advance(WORSEN_AFTER_S + 1)
    assert host.isolated == {"a", "b"}
    host.links["in"] = True
    host.advance(RECOVER_AFTER_S + 1)
    assert not host.isolated


@pytest.mark.parametrize("link", ["out", "in"])
def test_no_failover_if_all_hosts_lose_a_network(link: str, host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """A failover would drop the router's NAT connections. No two hosts notice the loss at the same moment."""
    late = Uplink(host.config)

    def query(address: str, port: int) -> dict[str, Any]:
        return {**late.status(), "ready": ["a"]}

    monkeypatch.setattr(uplinks, "query", query)
    for up in (False, True):
        host.links[link] = up
        for tick in range(100):
            host.now += 0.1
            if tick % 5 == 0:
                host.uplink.poll()
            if tick % 7 == 3:
                late.poll()
        assert (host.resigned, host.isolated) == ([], set())


def test_no_isolation_if_no_host_has_tunnels(host: Host) -> None:
    host.links["in"] = host.peer["tunnels"] = False
    host.advance(60)
    assert not host.isolated


def test_the_gateway_probe_survives_a_failed_fork(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the gateway would count as unreachable forever, and the host would keep no router."""
    calls: list[object] = []

    def run(*arguments: object, **options: object) -> None:
        calls.append(arguments)
        raise BlockingIOError if len(calls) == 1 else SystemExit

    monkeypatch.setattr(l3_uplink.subprocess, "run", run)
    monkeypatch.setattr(l3_uplink.time, "sleep", calls.append)
    monkeypatch.setattr(uplinks.threading.Thread, "start", uplinks.threading.Thread.run)
    with pytest.raises(SystemExit):
        l3_gateway.Gateway("br-external", "203.0.113.1")


@pytest.mark.parametrize(
    ("levels", "expected"),
    [
        ({"n1": HEALTHY, "n2": HEALTHY}, []),
        ({"n1": DEAD, "n2": HEALTHY}, [("L3-UPLINK-DOWN", "n1", "fail over")]),
        (
            {"n1": LINK_ONLY, "n2": LINK_ONLY},
            [("L3-GATEWAY-UNREACHABLE", host, "floating IPs") for host in ("n1", "n2")],
        ),
    ],
    ids=["healthy", "one uplink down", "gateway down"],
)
def test_status_reports_a_faulty_uplink(
    levels: dict[str, int], expected: list[tuple[str, str, str]], cloud: Cloud
) -> None:
    facts: dict[str, dict[str, Any]] = {host: {"level": level, "ready": []} for host, level in levels.items()}
    found = list(L3Uplink().status_lines(cloud, {"l3-uplink": {**facts, "n3": {}}}))
    for remark, (code, host, effect) in zip(found, expected, strict=True):
        assert (remark.code, remark.trouble) == (code, True)
        assert all(word in remark.text for word in (host, "external", effect))


def test_reconnecting_restores_keepaliveds_routes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The routes went down with the link, and keepalived sets them only when it becomes active."""
    (tmp_path / "a").mkdir()
    text = "    virtual_routes {\n        0.0.0.0/0 via 203.0.113.1 dev qg-1 no_track protocol static\n    }\n"
    (tmp_path / "a/keepalived.conf").write_text(text)
    ran: list[str] = []

    def ip(router: str, *words: str) -> list[dict[str, Any]]:
        ran.append(" ".join(words))
        return [{"ifname": "ha-1"}, {"ifname": "qg-1"}]

    monkeypatch.setattr(l3_uplink, "CONFIGURATIONS", tmp_path)
    monkeypatch.setattr(l3_uplink, "_ip", ip)
    l3_uplink._reconnect("a")  # pyright: ignore[reportPrivateUsage]
    assert ran[1:] == ["link set qg-1 up", "route replace 0.0.0.0/0 via 203.0.113.1 dev qg-1 proto static"]


@pytest.mark.parametrize(
    ("peer", "expected"),
    [({"blue": HEALTHY, "green": LINK_ONLY}, ["a"]), ({"blue": HEALTHY, "green": DEAD}, []), (None, [])],
    ids=["better on one", "better on one and worse on the other", "the same"],
)
def test_a_gateway_that_is_dead_for_all_hides_no_other_fault(peer: dict[str, int] | None, expected: list[str]) -> None:
    own = {"blue": LINK_ONLY, "green": LINK_ONLY}
    levels = peer or own
    other = {"level": min(levels.values()), "levels": levels, "tunnels": True, "ready": ["a"]}
    assert to_fail_over(["a"], LINK_ONLY, [other], own) == expected


@pytest.mark.parametrize("active", [True, False])
def test_reconnecting_restores_ipv6_addresses_of_an_active_router(
    active: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "a").mkdir()
    addresses = (
        "203.0.113.9/24 dev qg-1",
        "2001:db8::9/64 dev qg-1",
        "fe80::9/64 dev qg-1 scope link",
        "fd00::1/64 dev qr-1",
    )
    (tmp_path / "a/keepalived.conf").write_text("".join(f"        {each} no_track\n" for each in addresses))
    added: list[str] = []

    def ip(router: str, *words: str) -> list[dict[str, Any]]:
        added.extend(words[2:3] if words[:2] == ("address", "replace") else ())
        return [{"ifname": "qg-1", "addr_info": [{"local": "203.0.113.9"}] * active}]

    monkeypatch.setattr(l3_uplink, "CONFIGURATIONS", tmp_path)
    monkeypatch.setattr(l3_uplink, "_ip", ip)
    l3_uplink._reconnect("a")  # pyright: ignore[reportPrivateUsage]
    assert added == (["2001:db8::9/64", "fe80::9/64"] if active else [])
