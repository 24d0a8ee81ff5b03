"""The migration record and the RBD snapshot of a resize that nobody confirmed or reverted."""

from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest
from fake_recovery import FakeAccess, Image

SCHEMA = """
CREATE TABLE instances (vm_state, task_state, host, uuid DEFAULT 'a', project_id, updated_at, locked,
    deleted DEFAULT 0);
CREATE TABLE migrations (id INTEGER PRIMARY KEY, uuid, migration_type, status, instance_uuid DEFAULT 'a', updated_at,
    source_compute DEFAULT 'g1', dest_compute DEFAULT 'g2', cross_cell_move, deleted DEFAULT 0);
CREATE TABLE instance_system_metadata (instance_uuid DEFAULT 'a', key DEFAULT 'locked_reason', value,
    deleted DEFAULT 0);
CREATE TABLE services (host, forced_down, topic DEFAULT 'compute', deleted DEFAULT 0);
INSERT INTO services (host, forced_down) VALUES ('g1', 0), ('g2', 0), ('g3', 0), ('dead', 1);
CREATE TABLE compute_nodes (uuid, host);
CREATE TABLE allocations (consumer_id, resource_provider_id);
CREATE TABLE resource_providers (id, uuid);
"""
DISK = "vms/a_disk"


@pytest.fixture
def cloud():
    access = FakeAccess(SCHEMA)
    access.images[DISK] = Image({"nova-resize": 7, "backup.offsite.snap.1": 8})
    with closing(access.database):
        yield access


def add_guest(cloud, state, task, host, *moves, days_ago=0):
    cloud.insert("instances", vm_state=state, task_state=task, host=host)
    at = str(datetime.now(UTC).replace(tzinfo=None) - timedelta(days=days_ago))
    for number, move in enumerate(moves):
        kind, status = move.split()
        cloud.insert("migrations", uuid=f"m{number}", migration_type=kind, status=status, updated_at=at)


@pytest.mark.parametrize(
    "guest",
    [
        ("active", None, "g3", "resize finished", "evacuation done"),
        ("active", None, "g3", "migration post-migrating", "evacuation completed"),
        ("stopped", None, "g3", "resize reverting", "evacuation done"),
        ("error", None, "g3", "resize error"),
        ("error", None, "g3", "resize confirmed", "resize error", "migration error"),
    ],
)
def test_a_leftover_snapshot_is_deleted_once_all_hosts_are_idle(cloud, guest):
    add_guest(cloud, *guest)
    (found,) = cloud.find("resize snapshots")
    assert (found.automatic, found.hosts, found.related) == (True, ("g1", "g2", "g3"), ("a",))
    found.action()
    assert [*cloud.images[DISK].snapshots] == ["backup.offsite.snap.1"]


@pytest.mark.parametrize(
    "guest",
    [
        ("active", "resize_finish", "g2", "resize post-migrating"),
        ("active", "resize_finish", "g2", "resize finished"),
        ("resized", None, "g2", "resize finished"),
        ("resized", None, "dead", "resize finished"),
        ("resized", None, "g2", "resize error", "resize finished"),
        ("resized", None, "g2", "resize confirming"),
        ("resized", "resize_reverting", "g2", "resize finished"),
        ("resized", "resize_reverting", "g1", "resize reverted"),
    ],
)
def test_a_living_resize_is_left_alone(cloud, guest):
    add_guest(cloud, *guest)
    assert cloud.find("resize snapshots") + cloud.find("resizes") == []


def test_a_resize_across_cells_is_left_alone(cloud):
    add_guest(cloud, "active", None, "g2", "resize finished")
    cloud.update("nova", "migrations", {"id": 1}, {"cross_cell_move": 1})
    assert cloud.find("resize snapshots") + cloud.find("resizes") == []


def test_the_snapshot_stays_while_the_guests_host_is_down(cloud):
    add_guest(cloud, "error", None, "dead", "resize finished")
    assert cloud.find("resize snapshots") == []


@pytest.mark.parametrize(
    ("locked", "reason", "found"), [(1, "nines restore: it has", 0), (0, "nines restore: it has", 1), (1, "mine", 1)]
)
def test_it_stays_while_a_restore_has_the_guest_locked(cloud, locked, reason, found):
    add_guest(cloud, "active", None, "g2", "resize error")
    cloud.update("nova", "instances", {"uuid": "a"}, {"locked": locked})
    cloud.insert("instance_system_metadata", value=reason)
    assert len(cloud.find("resize snapshots")) == found


@pytest.mark.parametrize(("days_ago", "automatic"), [(6, False), (8, True)])
def test_it_stays_for_a_week_after_an_interrupted_revert(cloud, days_ago, automatic):
    add_guest(cloud, "active", None, "g3", "resize reverted", "evacuation done", days_ago=days_ago)
    assert [each.automatic for each in cloud.find("resize snapshots")] == [automatic]


def test_the_snapshot_of_a_resize_that_began_meanwhile_survives(cloud):
    add_guest(cloud, "active", None, "g2", "resize error")
    (found,) = cloud.find("resize snapshots")
    cloud.images[DISK].snapshots = {"nova-resize": 9}
    found.action()
    assert cloud.images[DISK].snapshots == {"nova-resize": 9}
    assert cloud.find("resize snapshots") != [found]


@pytest.mark.parametrize("images", [{}, {DISK: Image()}])
def test_a_clean_guest_is_inspected_once_for_each_resize(cloud, images):
    add_guest(cloud, "active", None, "g2", "resize reverted")
    cloud.images = images
    assert cloud.find("resize snapshots") == []
    calls = cloud.rbd_calls
    assert (cloud.find("resize snapshots"), cloud.rbd_calls) == ([], calls)
    cloud.insert("migrations", migration_type="resize", status="error")
    cloud.images = {DISK: Image({"nova-resize": 9})}
    assert len(cloud.find("resize snapshots")) == 1


@pytest.mark.parametrize(
    "guest",
    [
        ("error", None, "dead", "resize finished"),
        ("error", "rebuilding", "dead", "resize finished", "evacuation accepted"),
        ("active", None, "g3", "migration finished", "evacuation done"),
        ("resized", None, "g3", "resize finished", "evacuation done", "resize finished"),
    ],
)
def test_an_abandoned_record_is_closed(cloud, guest):
    add_guest(cloud, *guest)
    (found,) = cloud.find("resizes")
    assert found.automatic
    found.action()
    assert cloud.rows("nova", "SELECT uuid FROM migrations WHERE status = 'error'") == [{"uuid": "m0"}]
    cloud.request.assert_called_with("placement", "DELETE", "/allocations/m0")
    assert cloud.find("resizes") == []
