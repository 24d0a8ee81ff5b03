"""Restarts of the clustered services, and DRBD's say in them."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from edited_cloud import edited
from hypothesis import given
from hypothesis import strategies as st

from fournines.deploy.inspect import HostView, ServiceView
from fournines.errors import NinesError
from fournines.ops.maintain.control import Control
from fournines.services import catalogue
from fournines.services.failover.onhost.drbd_takeover import takeover_blocker

CLOUDS = Path(__file__).parents[4] / "clouds"
SERVICES = ("pacemaker", "corosync", "haproxy", "galera", "rabbitmq", "etcd", "ceph-osd", "radosgw")


def disruptions(cloud, vault):
    placed = (each for name, each in cloud.services.items() if name in SERVICES)
    return {it.name: next(iter(catalogue()[it.name].disruptions(cloud, it.hosts[0], vault))) for it in placed}


@pytest.mark.parametrize(("file", "outages"), [("lab.yaml", set()), ("pair.yaml", {"galera", "rabbitmq"})])
def test_outages_and_hand_overs(vault, file, outages):
    found = disruptions(edited(file=CLOUDS / file), vault)
    assert {name for name, each in found.items() if each.impact.startswith("outage")} == outages
    assert {name for name, each in found.items() if each.before and each.exclusive} == {*SERVICES[:3]}
    assert ("galera" in found["corosync"].impact) == bool(outages)


def test_a_sole_member_is_an_outage_with_nothing_to_hand_over(vault):
    cloud = edited(file=CLOUDS / "lab.yaml")
    cloud = replace(cloud, services={name: replace(it, hosts=it.hosts[:1]) for name, it in cloud.services.items()})
    for name, each in disruptions(cloud, vault).items():
        # The OSDs' redundancy follows from the pools' size.
        assert (each.impact.startswith("outage"), each.before) == (name != "ceph-osd", ())


def drbd(connection="Connected", role="Secondary", disk="UpToDate"):
    return {"connection": connection, "roles": f"{role}/Unknown", "disks": f"{disk}/UpToDate"}


@given(
    st.sampled_from(["Connected", "StandAlone", "WFConnection", "NetworkFailure", "Behind"]),
    st.sampled_from(["Primary", "Secondary"]),
    st.sampled_from(["UpToDate", "Outdated", "Inconsistent", "Consistent", "Diskless"]),
)
def test_only_a_copy_with_every_write_takes_over(connection, role, disk):
    current = disk == "UpToDate" and (role == "Primary" or connection == "Connected")
    assert (takeover_blocker(drbd(connection, role, disk)) == "") == current


@pytest.fixture
def replicated():
    cloud = edited(file=CLOUDS / "pair.yaml")
    disks = {name: it for name, it in cloud.services.items() if it.strategy.disk}
    disks = {name: replace(it, options={**it.options, "disk": "drbd"}) for name, it in disks.items()}
    return replace(cloud, services={**cloud.services, **disks})


@pytest.mark.parametrize("facts", [None, {"drbd": None}, {"drbd": drbd(disk="Outdated")}, {"drbd": drbd("StandAlone")}])
def test_the_only_good_copy_is_not_drained(replicated, facts):
    good = ServiceView(None, {"drbd": drbd(role="Primary")}, "")
    views = {
        host: HostView(reachable=True, why="", services={"galera": good, "rabbitmq": broker})
        for host, broker in (("c1", good), ("c2", ServiceView(None, facts, "")))
    }
    site = SimpleNamespace(cloud=replicated, look=lambda _: views)
    Control().possible(site, "c2", views)
    with pytest.raises(NinesError, match="copy of rabbitmq on c2"):
        Control().possible(site, "c1", views)
    with pytest.raises(NinesError, match="copy of rabbitmq on c2"):
        Control().drain(site, "c1")


@pytest.mark.parametrize("name", ["pacemaker", "corosync"])
def test_a_restart_asks_the_peer(replicated, name):
    spared = catalogue()[name].ok_to_stop(replicated, replicated.host("c1"))
    assert (spared.host, spared.must, spared.check.argv[3:]) == ("c2", True, ("galera=1", "rabbitmq=2"))
    shared = catalogue()[name].ok_to_stop(edited(file=CLOUDS / "pair.yaml"), replicated.host("c1"))
    # Corosync's stage precedes the one that would start the peer's Pacemaker.
    assert (shared and (shared.must, *shared.check.argv[3:])) == {"corosync": (True, "drainable", "c1")}.get(name)
