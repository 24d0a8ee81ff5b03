"""Routers announce themselves soon after they became active, and go on to; those that stand by are silent, and are soon
ready again where their keepalived has ended."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fournines.services.openstack.patches.onhost.neutron_l3_agent import (
    AGAIN_S,
    ALONE_S,
    announced,
    joining,
    refreshed,
    undisturbed,
    virtual_address,
)


class Instance:
    """As Neutron's, which takes a delay that its L3 agent leaves as it is."""

    def __init__(self, state: str, interface: str, nopreempt: bool = False, garp_primary_delay: int = 60) -> None:
        self.made_of = state, interface, nopreempt
        self.garp_primary_delay = garp_primary_delay

    def build_config(self) -> list[str]:
        return ["vrrp_instance VR_1 {", f"    garp_master_delay {self.garp_primary_delay}", "}"]


class Announced(Instance):
    __init__ = announced(Instance.__init__)

    def build_config(self) -> list[str]:
        return refreshed(Instance.build_config)(self)


def test_all_but_the_delay_is_as_neutron_has_it() -> None:
    assert Instance("BACKUP", "ha-1", nopreempt=True).garp_primary_delay == 60
    found = Announced("BACKUP", "ha-1", nopreempt=True)
    assert found.made_of == ("BACKUP", "ha-1", True)
    assert found.garp_primary_delay == AGAIN_S == 1


def test_an_active_router_goes_on_to_announce_itself() -> None:
    first, *told, end = Announced("BACKUP", "ha-1").build_config()
    assert (first, end) == ("vrrp_instance VR_1 {", "}")
    assert told == ["    garp_master_delay 1", "    garp_master_refresh 5"]


class Namespace:
    """As Neutron's, which sets forwarding whether it is there already or not."""

    def __init__(self, forwards: bool | None, *, use_ipv6: bool) -> None:
        self.forwards, self.use_ipv6 = forwards, use_ipv6

    def exists(self) -> bool:
        return self.forwards is not None

    def create(self, ipv6_forwarding: bool = True) -> None:
        if self.use_ipv6:
            self.forwards = ipv6_forwarding


@pytest.mark.parametrize(
    ("before", "asked", "after"),
    [(None, False, False), (None, True, True), (True, False, True), (False, True, True), (False, False, False)],
)
def test_a_namespace_that_is_there_does_not_stop_forwarding(before: bool | None, asked: bool, after: bool) -> None:
    """To stop sends a packet in the router's name."""
    namespace = Namespace(before, use_ipv6=True)
    undisturbed(Namespace.create)(namespace, ipv6_forwarding=asked)
    assert (namespace.forwards, namespace.use_ipv6) == (after, True)


def test_where_there_is_no_ipv6_nothing_is_said_of_it() -> None:
    namespace = Namespace(None, use_ipv6=False)
    undisturbed(Namespace.create)(namespace)
    assert (namespace.forwards, namespace.use_ipv6) == (None, False)


class Monitor:
    """As Neutron's, which starts again what has ended; the clock and the other hosts are ours."""

    def __init__(self) -> None:
        self.now = 100.0
        self.heard: set[str] = set()
        self.asked: list[str] = []
        self.started: list[str] = []
        self._respawn = joining(lambda _, process: self.started.append(process.uuid), self._answers, lambda: self.now)

    def _answers(self, router: str) -> bool:
        self.asked.append(router)
        self.now += 0 if router in self.heard else 2
        return router in self.heard

    def look(self, *ended: str, service: str = "keepalived") -> list[str]:
        """Which of these are started now, in the next look."""
        self.now += 5
        self.started.clear()
        for each in ended:
            self._respawn(self, SimpleNamespace(service=service, uuid=each))
        return [*self.started]


def test_a_keepalived_is_started_again_once_it_hears_the_active_one() -> None:
    """Before, it would become active itself."""
    monitor = Monitor()
    assert monitor.look("r1") == []
    assert monitor.look("r1", service="radvd") == ["r1"]
    monitor.heard.add("r1")
    assert monitor.look("r1") == ["r1"]


def test_where_routers_are_active_nowhere_they_are_started_after_a_while() -> None:
    monitor, routers = Monitor(), [f"r{number}" for number in range(300)]
    begun = monitor.now
    while not (started := monitor.look(*routers)):
        assert monitor.now < begun + ALONE_S + 15
    assert started == routers
    assert monitor.now >= begun + ALONE_S
    assert set(monitor.asked) == {"r0"}, "two seconds for each would be ten minutes"
    assert monitor.look("r1") == [], "the next time counts for itself"


def test_a_wait_that_somebody_else_has_ended_does_not_count_later() -> None:
    monitor = Monitor()
    monitor.look("r1")
    monitor.now += 10 * ALONE_S
    assert monitor.look("r1") == []


def test_the_address_of_the_active_host_is_read_from_what_neutron_wrote() -> None:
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
