"""The L3 agent's patches: gratuitous ARP, IPv6 forwarding on standby hosts, and restarting keepalived."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.neutron_l3_agent import (
    GARP_DELAY_S,
    PEER_TIMEOUT_S,
    keep_ipv6_forwarding,
    respawn_when_peer_responds,
    virtual_address,
    with_garp_delay,
    with_garp_refresh,
)


class Instance:
    """Like Neutron's `KeepalivedInstance`, whose default delay the L3 agent never overrides."""

    def __init__(self, state: str, interface: str, nopreempt: bool = False, garp_primary_delay: int = 60) -> None:
        self.made_of = state, interface, nopreempt
        self.garp_primary_delay = garp_primary_delay

    def build_config(self) -> list[str]:
        return ["vrrp_instance VR_1 {", f"    garp_master_delay {self.garp_primary_delay}", "}"]


class Patched(Instance):
    __init__ = with_garp_delay(Instance.__init__)

    def build_config(self) -> list[str]:
        return with_garp_refresh(Instance.build_config)(self)


def test_only_the_garp_delay_changes() -> None:
    assert Instance("BACKUP", "ha-1", nopreempt=True).garp_primary_delay == 60
    found = Patched("BACKUP", "ha-1", nopreempt=True)
    assert found.made_of == ("BACKUP", "ha-1", True)
    assert found.garp_primary_delay == GARP_DELAY_S == 1


def test_an_active_router_refreshes_its_garp() -> None:
    first, *body, end = Patched("BACKUP", "ha-1").build_config()
    assert (first, end) == ("vrrp_instance VR_1 {", "}")
    assert body == ["    garp_master_delay 1", "    garp_master_refresh 5"]


class Namespace:
    """Like Neutron's `Namespace`, which sets forwarding even if the namespace exists."""

    def __init__(self, forwards: bool | None, *, use_ipv6: bool) -> None:
        self.forwards, self.use_ipv6 = forwards, use_ipv6

    def exists(self) -> bool:
        return self.forwards is not None

    def create(self, ipv6_forwarding: bool = True) -> None:
        if self.use_ipv6:
            self.forwards = ipv6_forwarding


@pytest.mark.parametrize(
    ("before", "requested", "after"),
    [(None, False, False), (None, True, True), (True, False, True), (False, True, True), (False, False, False)],
)
def test_an_existing_namespace_keeps_forwarding(before: bool | None, requested: bool, after: bool) -> None:
    """Turning it off sends a packet from the router's MAC address."""
    namespace = Namespace(before, use_ipv6=True)
    keep_ipv6_forwarding(Namespace.create)(namespace, ipv6_forwarding=requested)
    assert (namespace.forwards, namespace.use_ipv6) == (after, True)


def test_forwarding_is_untouched_without_ipv6() -> None:
    namespace = Namespace(None, use_ipv6=False)
    keep_ipv6_forwarding(Namespace.create)(namespace)
    assert (namespace.forwards, namespace.use_ipv6) == (None, False)


class Monitor:
    """Like Neutron's `ProcessMonitor`, with a fake clock and fake peers."""

    def __init__(self) -> None:
        self.now = 100.0
        self.responding: set[str] = set()
        self.probed: list[str] = []
        self.started: list[str] = []
        self._respawn = respawn_when_peer_responds(
            lambda _, process: self.started.append(process.uuid), self._peer_responds, lambda: self.now
        )

    def _peer_responds(self, router: str) -> bool:
        self.probed.append(router)
        self.now += 0 if router in self.responding else 2
        return router in self.responding

    def check(self, *stopped: str, service: str = "keepalived") -> list[str]:
        """Runs the next check, and returns which of these stopped processes it restarts."""
        self.now += 5
        self.started.clear()
        for each in stopped:
            self._respawn(self, SimpleNamespace(service=service, uuid=each))
        return [*self.started]


def test_keepalived_restarts_once_the_active_peer_responds() -> None:
    """Any earlier, it would become active itself."""
    monitor = Monitor()
    assert monitor.check("r1") == []
    assert monitor.check("r1", service="radvd") == ["r1"]
    monitor.responding.add("r1")
    assert monitor.check("r1") == ["r1"]


def test_keepalived_restarts_after_the_timeout_without_a_peer() -> None:
    monitor, routers = Monitor(), [f"r{number}" for number in range(300)]
    begun = monitor.now
    while not (started := monitor.check(*routers)):
        assert monitor.now < begun + PEER_TIMEOUT_S + 15
    assert started == routers
    assert monitor.now >= begun + PEER_TIMEOUT_S
    assert set(monitor.probed) == {"r0"}, "2 s for each would take ten minutes"
    assert monitor.check("r1") == [], "the next stop has its own timeout"


def test_an_earlier_wait_does_not_count_towards_the_timeout() -> None:
    monitor = Monitor()
    monitor.check("r1")
    monitor.now += 10 * PEER_TIMEOUT_S
    assert monitor.check("r1") == []


def test_the_virtual_address_is_read_from_keepaliveds_configuration() -> None:
    written = """vrrp_instance VR_243 {
    interface ha-6e8fbc4f-7d
    virtual_ipaddress {
        169.254.0.243/24 dev ha-6e8fbc4f-7d
    }
    virtual_ipaddress_excluded {
        10.71.3.226/32 dev qg-e0d57932-d5 no_track
    }
}"""
    assert virtual_address(written) == ("169.254.0.243", "ha-6e8fbc4f-7d")
    assert virtual_address("global_defs {}") is None
