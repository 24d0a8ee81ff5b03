"""A cloud of three controllers, and inspection results for it."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView, ServiceView
from fournines.model.cloud import Cloud, Endpoint, Host, Network, Placement
from fournines.model.strategies import ACTIVE_ACTIVE, QUORUM


def member(facts: Mapping[str, Any] | None = None, ok: bool = True, seen: str = "") -> ServiceView:
    return ServiceView(CheckResult(ok, seen, 0.1), facts, "")


def host(**services: ServiceView) -> HostView:
    return HostView(reachable=True, why="", services=services)


GONE = HostView(reachable=False, why="is off", services={})


def cloud(vip: str = "10.0.0.10", port: int = 5000) -> Cloud:
    hosts = tuple(
        Host(
            name=f"c{n}",
            index=n,
            roles=frozenset({"control"}),
            rack=None,
            zone="nova",
            feeds=(),
            switches=(),
            addresses={"management": IPv4Address(f"10.0.0.1{n}")},
            bmc=None,
            ssh=None,
        )
        for n in (1, 2, 3)
    )
    network = Network("management", IPv4Network("10.0.0.0/24"), IPv4Address(vip), None, 1500)
    services = {
        "pacemaker": Placement("pacemaker", QUORUM, hosts, (), ()),
        "galera": Placement("galera", QUORUM, hosts, (), ()),
        "keystone": Placement("keystone", ACTIVE_ACTIVE, hosts, (), (Endpoint("keystone", port),)),
    }
    return Cloud("lab", "RegionOne", "cell1", 0.9999, "lab", {"management": network}, hosts, services)


def healthy_views(vip: str = "c1", writer: str = "c1") -> dict[str, HostView]:
    """A healthy cloud with the given VIP holder and database writer."""
    return {
        name: host(
            pacemaker=member({"vip": name == vip, "quorate": True, "online": ["c1", "c2", "c3"]}),
            galera=member(galera(writer=writer)),
            keystone=member(),
        )
        for name in ("c1", "c2", "c3")
    }


def galera(**changed: Any) -> dict[str, Any]:
    known = {"status": "Primary", "uuid": "u", "conf_id": 3, "size": 3, "state": "Synced", "ready": True}
    return known | {"writer": "c1"} | changed


def with_facts(
    views: Mapping[str, HostView], name: str, service: str, facts: Mapping[str, Any] | None
) -> dict[str, HostView]:
    """The views, with one member's facts replaced."""
    return {**views, name: host(**{**views[name].services, service: member(facts)})}
