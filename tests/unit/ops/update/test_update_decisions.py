"""The order of an update, its batches, and the choice between restart and reboot."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.cli.clouds import load
from fournines.cli.verbs.update import listing
from fournines.deploy.stages import stages
from fournines.errors import NinesError
from fournines.ops.update.host import Stale, restart_groups
from fournines.ops.update.order import Room, batch, order
from fournines.ops.update.pending import Pending, Update, refuse_new_releases, remarks_of
from fournines.state import Vault

LAB = load("lab")


def test_servers_go_before_their_clients_and_the_writer_is_the_last_controller():
    assert order(LAB, {host.name for host in LAB.hosts}) == "s1 s2 s3 c3 c2 c1 n1 n2 g1 g2".split()  # noqa: SIM905


ROOMS = st.lists(st.tuples(st.sampled_from("ab"), st.integers(1, 64), st.floats(0, 1)), min_size=1, max_size=12)


@settings(derandomize=True, max_examples=200, deadline=None)
@given(ROOMS, st.integers(1, 6))
def test_a_batch_leaves_room_for_all_guests_and_one_failure(hosts, most):
    rooms = {
        f"g{n}": Room(zone, {"VCPU": size}, {"VCPU": int(size * load)}) for n, (zone, size, load) in enumerate(hosts)
    }
    chosen = batch([*rooms], rooms, most)
    assert chosen[0] == "g0"
    assert len(chosen) <= most
    if len(chosen) > 1:
        (zone,) = {rooms[name].zone for name in chosen}
        staying = [room.capacity["VCPU"] for name, room in rooms.items() if room.zone == zone and name not in chosen]
        assert sum(room.used["VCPU"] for room in rooms.values() if room.zone == zone) <= sum(staying) - max(staying)


def test_a_half_empty_zone_is_updated_in_batches_and_a_disabled_host_alone():
    rooms = {f"g{n}": Room("a", {"VCPU": 10, "MEMORY_MB": 10}, {"VCPU": 1, "MEMORY_MB": 5}) for n in range(10)}
    assert batch([*rooms], rooms, 9) == ["g0", "g1", "g2", "g3"]
    assert batch(["disabled", *rooms], rooms, 9) == ["disabled"]


def test_only_units_that_apply_may_restart_are_restarted_and_in_its_order(tmp_path):
    deployed = stages(LAB, Vault(tmp_path))
    found = restart_groups(deployed, "c1", ["keystone.service", "mariadb.service", "ssh.service"])
    assert found == [["ssh.service"], ["mariadb.service"], ["keystone.service"]]
    assert restart_groups(deployed, "g1", ["machine.slice"]) == []
    for unknown in ("init.scope", "dbus.service", "the-operators.service"):
        assert restart_groups(deployed, "c1", ["keystone.service", unknown]) is None


@pytest.mark.parametrize(
    ("units", "reboot", "drain"),
    [([], False, False), (["ssh.service"], False, False), (["machine.slice"], False, True), ([], True, True)],
)
def test_a_host_is_drained_only_if_the_cloud_would_notice(units, reboot, drain):
    assert Stale(units, reboot, "boot", "prepared").needs_drain == drain


def test_a_new_upstream_release_is_refused():
    def of(name, old, new):
        return {"c1": Pending([Update(name, old, new, False)], False, "")}

    refuse_new_releases(LAB, of("mariadb-server", "1:11.8.2-1", "1:11.8.3-0+deb13u1"))
    refuse_new_releases(LAB, of("iputils-arping", "3:20240905-3", "3:20240905-3+deb13u1"))
    refuse_new_releases(LAB, of("tzdata", "2025b-4", "2026a-0+deb13u1"))
    with pytest.raises(NinesError) as caught:
        refuse_new_releases(LAB, of("nova-api", "2:31.0.0-6", "2:33.0.0-1"))
    assert caught.value.code == "UPDATE-NEW-RELEASE"


def test_status_has_a_note_for_each_kind():
    said = {
        "a": {"security": ["libc6"], "reboot": True},
        "b": {"security": ["haproxy"], "phase": "upgraded"},
        "off": {},
    }
    found = remarks_of(said)
    assert [(each.code, each.text.partition(":")[0], each.trouble) for each in found] == [
        ("UPDATES-SECURITY", "a, b", False),
        ("UPDATES-REBOOT", "a", False),
        ("UPDATE-UNFINISHED", "b", False),
    ]
    assert "haproxy, libc6" in found[0].text


def test_the_dry_run_lists_a_shared_update_once():
    shared, own = Update("libc6", "1", "2", True), Update("kernel-2", None, "2", False)
    lines = listing({"s1": Pending([shared], False, ""), "c1": Pending([own, shared], True, "")}).splitlines()
    assert lines[:4] == ["s1, c1:", "  libc6 1 -> 2 (security)", "c1:", "  kernel-2 (new) -> 2"]
