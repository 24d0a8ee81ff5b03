"""Restored rows against the guests that really exist."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.ops.restore.differences import Difference, compare
from fournines.ops.restore.guests import Correction, Decision, Domain, Guest, Migration, corrections, decide
from fournines.ops.restore.rbd import GIB, Image, Inventory

HOSTS = st.sampled_from(["g1", "g2", "g3"])


@settings(derandomize=True, max_examples=200, deadline=None)
@given(HOSTS, st.sampled_from(["active", "stopped", "shelved_offloaded"]), st.dictionaries(HOSTS, st.booleans()))
def test_a_guest_that_runs_on_one_host_is_neither_stopped_nor_started_elsewhere(host, state, running):
    found = corrections({"a": (host, state)}, [Domain("a", *each) for each in running.items()])
    host, started = (found[0].host or host, found[0].started) if found else (host, False)
    runs_on = [name for name in running if running[name]]
    if len(runs_on) == 1:
        assert (host, started) == (runs_on[0], state != "active")
    elif len(running) == 1:
        assert (host, started) == (*running, False)
    else:
        assert found == []


def test_unknown_guests_and_matching_ones_are_left_alone():
    domains = [Domain("same", "g1", True), Domain("new", "g1", True), Domain("moved", "g2", True)]
    rows = dict.fromkeys(("same", "moved", "deleted"), ("g1", "active"))
    assert corrections(rows, domains) == [Correction("moved", "g2", False)]


def test_differences_go_both_ways():
    found = compare("guest", {"both": "", "new": "on g1"}, {"both": "", "gone": "web", "shelved": ""}, {"shelved"})
    assert found == [Difference("guest", "new", True, "on g1"), Difference("guest", "gone", False, "web")]


UP = ("g1", "g2")
VOLUMES = st.sampled_from("uvw")
STATES = ("active", "stopped", "paused", "suspended", "rescued", "resized", "building", "shelved", "error")
MIGRATIONS = st.builds(Migration, st.just("m"), st.sampled_from(["done", "accepted", "finished", "running"]), HOSTS)


def ceph(exists=True, **snapshots):
    return Inventory(100, {}, disks={"a_disk": Image(GIB, snapshots=snapshots)} if exists else {})


@settings(derandomize=True, max_examples=400, deadline=None)
@given(
    st.builds(
        Guest,
        st.just("a"),
        HOSTS,
        st.sampled_from(STATES),
        volumes=st.dictionaries(VOLUMES, st.just(False)),
        migrations=st.lists(MIGRATIONS, max_size=2),
    ),
    st.dictionaries(st.sampled_from(UP), st.booleans()),
    st.sets(VOLUMES),
    st.sets(VOLUMES),
    st.booleans(),
)
def test_no_guest_is_stopped_destroyed_or_revived_on_another_guests_volume(guest, running, own, others, disk):
    domains = [Domain("a", *each, volumes=[*own]) for each in running.items()]
    wanted = decide(guest, domains, UP, ceph(disk), others)
    if len(runs_on := [host for host in running if running[host]]) == 1:
        assert [wanted.host] == runs_on
        assert wanted.state in ("active", "resized", "error")
    assert len(runs_on) < 2 or wanted.hazard
    if domains:
        assert {*wanted.volumes} == own & {*guest.volumes}
        assert all(each.source != wanted.host for each in wanted.migrations if each.status != "finished")
        return
    assert others.isdisjoint(wanted.volumes)
    if not disk:
        assert (wanted.host, wanted.volumes, bool(wanted.hazard)) == ("", (), True)
    elif guest.state != "building":
        assert (wanted.state, bool(wanted.hazard)) == (("stopped", True) if guest.host in UP else (guest.state, False))


def test_a_guest_on_a_dead_host_is_not_evacuated_with_its_successors_root_volume():
    guest = Guest("a", "g3", "active", volumes={"root": True})
    assert decide(guest, [], UP, ceph(False), {"root"}).host == ""
    assert decide(guest, [], UP, ceph(False), ()) == Decision("g3", "active", ["root"], [])


def test_a_rescued_guest_keeps_the_volumes_that_its_domain_omits():
    guest = Guest("a", "g1", "active", volumes={"v": False})
    wanted = decide(guest, [Domain("a", "g1", True, rescued=True)], UP, ceph(), ())
    assert (wanted.state, wanted.volumes) == ("rescued", ["v"])


@pytest.mark.parametrize(
    ("taken", "state", "locked"), [(99, "resized", False), (101, "active", True), (0, "active", False)]
)
def test_only_the_resize_that_the_backup_knows_can_be_reverted(taken, state, locked):
    guest = Guest("a", "g1", "resized", migrations=[Migration("m", "finished", "g2")])
    disks = ceph(**{"nova-resize": (GIB, taken)}) if taken else ceph()
    wanted = decide(guest, [Domain("a", "g1", True), Domain("a", "g2", False)], UP, disks, ())
    assert (wanted.state, bool(wanted.hazard)) == (state, locked)


def test_a_moved_pinned_guest_and_a_resized_one_need_the_operator():
    guest = Guest("a", "g1", "active", flavor=[1, 64, 1])
    assert not decide(guest, [Domain("a", "g1", True, flavor=[1, 64, 1], host_bound=True)], UP, ceph(), ()).advice
    advice = decide(guest, [Domain("a", "g2", True, flavor=[1, 64, 2], host_bound=True)], UP, ceph(), ()).advice
    assert [each.split()[0] for each in advice] == ["cold-migrate", "resize"]
