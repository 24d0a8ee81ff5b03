"""Recovery ends lost operations, and leaves queued and slow ones alone.

A daemon acknowledges a request before it runs, so purging the request from its queue equals the daemon's death.
"""

import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from running_lab import error_codes, status_lines, wait_until

from fournines.clients.populate.build import BOOT_SECTOR, IMAGE_PROPERTIES, ensure
from fournines.clients.workload.history import History
from fournines.clients.workload.project import open_project
from fournines.clients.workload.resources import BACKUP, GONE, IMAGE, SERVER, SNAPSHOT, STACK, VOLUME, Resource
from fournines.clients.workload.run import Members
from fournines.drills import workload
from fournines.events import silent
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.services.recovery.onhost.recovery import RESCAN

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1500)]

CONTROLLERS = ("c1", "c2", "c3")
PATIENCE_S = 70
"""Well beyond the time after which recovery acts."""


def wait_for(read, wanted, timeout=300):
    end = time.monotonic() + timeout
    while (found := read()) != wanted:
        assert time.monotonic() < end, found
        time.sleep(3)


@pytest.fixture
def project(lab):
    with open_project(lab.cloud, lab.state.vault()) as found:
        yield found
        wait_for(found.delete_all, [])
        wait_for(found.usage, {})
    assert lab.json("repair", "--dry-run")["left"] == []


@pytest.fixture
def member(project, tmp_path):
    return Members(project.owner, History(tmp_path), 0).add("test")


def begin(api, kind, **fields):
    return Resource(kind, api.call("POST", kind.service, f"/{kind.name}s", {kind.name: fields})[kind.name]["id"])


def states(api, resources):
    return [each.read(api)["state"] for each in resources]


def wait_states(api, wanted):
    wait_for(lambda: states(api, wanted), [*wanted.values()])


@contextmanager
def stopped(lab, unit, hosts=CONTROLLERS):
    parallel(lambda host: lab.on(host, "systemctl", "stop", "--no-block", unit), hosts)
    try:
        for host in hosts:
            wait_for(lambda host=host: lab.main_pid(host, unit).strip(), "0")
        yield
    finally:
        parallel(lambda host: lab.on(host, "systemctl", "start", "--no-block", unit), hosts)


def lose(lab, service, *queues):
    # The schedulers must have passed the requests on.
    time.sleep(10)
    for queue in queues:
        lab.on("c1", "rabbitmqctl", "purge_queue", "-p", service, queue)


def volume_queue(lab):
    return f"cinder-volume.{lab.cloud.name}@ceph.{lab.cloud.name}"


def kill(lab, unit):
    parallel(lambda host: lab.on(host, "systemctl", "kill", "--signal=KILL", unit), CONTROLLERS)


def trickle(api, image, seconds):
    def data():
        yield BOOT_SECTOR
        for _ in range(seconds):
            yield b"x" * 256
            time.sleep(1)

    api.call("PUT", "glance", f"{image.path}/file", data=data(), content_type="application/octet-stream")


def test_lost_volume_operations_end(lab, member):
    api = member.api
    doomed, small, grown, saved, origin = (member.create(VOLUME, "available", {"size": 1}) for _ in range(5))
    old = member.create(SNAPSHOT, "available", {"volume_id": origin.id})
    with stopped(lab, "cinder-volume"):
        new = [begin(api, VOLUME, size=1), begin(api, SNAPSHOT, volume_id=origin.id)]
        new.append(begin(api, BACKUP, volume_id=saved.id))
        for each in (small, grown):
            api.call("POST", "cinder", f"{each.path}/action", {"os-extend": {"new_size": 3}})
        for each in (doomed, old):
            api.call("DELETE", "cinder", each.path)
        time.sleep(PATIENCE_S)
        queued = ["creating"] * 3 + ["extending"] * 2 + ["deleting"] * 2 + ["backing-up"]
        assert states(api, [*new, small, grown, doomed, old, saved]) == queued
        lab.on("s1", "rbd", "resize", "--no-progress", "--size=3G", f"volumes/volume-{grown.id}")
        lose(lab, "cinder", volume_queue(lab))
    ends = {doomed: GONE, old: GONE} | dict.fromkeys(new, "error") | dict.fromkeys((small, grown, saved), "available")
    wait_states(api, ends)
    assert [each.read(api)["size"] for each in (small, grown)] == [1, 3]
    log = "".join(lab.on(host, "journalctl", "-t", "fournines-recovery") for host in CONTROLLERS)
    assert [each for each in ends if each.id not in log] == [saved]


def test_a_lost_revert_and_retype_end(lab, project, member):
    api = member.api
    reverted, retyped = (member.create(VOLUME, "available", {"size": 1}) for _ in range(2))
    snapshot = member.create(SNAPSHOT, "available", {"volume_id": reverted.id})
    other = ensure(project.admin, "cinder", "/types", "volume_type", "test-other")["id"]
    with stopped(lab, "cinder-volume"):
        api.call("POST", "cinder", f"{reverted.path}/action", {"revert": {"snapshot_id": snapshot.id}})
        api.call("POST", "cinder", f"{retyped.path}/action", {"os-retype": {"new_type": other}})
        lose(lab, "cinder", volume_queue(lab))
        assert states(api, [reverted, snapshot, retyped]) == ["reverting", "restoring", "retyping"]
    wait_states(api, {reverted: "error", snapshot: "available", retyped: "available"})


def test_lost_restores_and_backup_deletions_end(lab, member):
    api, volume = member.api, member.create(VOLUME, "available", {"size": 1})
    kept, doomed = (member.create(BACKUP, "available", {"volume_id": volume.id}) for _ in range(2))
    with stopped(lab, "cinder-backup"):
        api.call("POST", "cinder", f"{kept.path}/restore", {"restore": {"volume_id": volume.id}})
        api.call("DELETE", "cinder", doomed.path)
        lose(lab, "cinder", *(f"cinder-backup.{host}" for host in CONTROLLERS))
        # As on a replaced controller. A daemon that returns would clean up by itself.
        lab.on("c1", "mariadb", "-e", f"UPDATE cinder.backups SET host = 'c0' WHERE volume_id = '{volume.id}'")
    wait_states(api, {kept: "available", volume: "error_restoring", doomed: GONE})


def test_backups_go_to_daemons_that_are_up(lab, member):
    volume = member.create(VOLUME, "available", {"size": 1})
    with stopped(lab, "cinder-backup", ("c1", "c2")):
        time.sleep(lab.cloud.timers.service_down + 2)
        for _ in range(3):
            backup = begin(member.api, BACKUP, volume_id=volume.id)
            wait_states(member.api, {backup: "available", volume: "available"})
    # Each reports "not ready" as it starts.
    parallel(lambda host: lab.on(host, "systemctl", "restart", "cinder-backup"), CONTROLLERS)
    lab.wait_healthy()
    member.create(BACKUP, "available", {"volume_id": volume.id})


def test_deletions_that_could_not_reserve_free_their_quota(lab, project, member):
    api, volume = member.api, member.create(VOLUME, "available", {"size": 1})
    doomed = [member.create(kind, "available", {"volume_id": volume.id}) for kind in (BACKUP, SNAPSHOT)]
    member.create(VOLUME, "available", {"size": 2})
    # As when the daemon loses its database connection at that statement.
    trigger = "CREATE TRIGGER refuse BEFORE INSERT ON reservations FOR EACH ROW SIGNAL SQLSTATE '45000'"
    with stopped(lab, "fournines-recovery"):
        lab.on("c1", "mariadb", "cinder", "-e", trigger)
        try:
            for each in (*doomed, volume):
                api.call("DELETE", "cinder", each.path)
                wait_states(api, {each: GONE})
        finally:
            lab.on("c1", "mariadb", "cinder", "-e", "DROP TRIGGER refuse")
        assert {project.usage()[f"cinder {name} in_use"] for name in ("backups", "snapshots")} == {1}
    totals = {"volumes": 1, "gigabytes": 2, "snapshots": None, "backups": None, "backup_gigabytes": None}
    wait_for(lambda: {name: project.usage().get(f"cinder {name} in_use") for name in totals}, totals)


def test_lost_server_operations_end(lab, project, member):
    api, boot = member.api, project.prepare_servers(member)
    running, doomed, idle = (member.create(SERVER, "ACTIVE", {"name": "test", **boot}) for _ in range(3))
    attached, reserved = (member.create(VOLUME, "available", {"size": 1}) for _ in range(2))
    path = f"{idle.path}/os-volume_attachments"
    api.call("POST", "nova", path, {"volumeAttachment": {"volumeId": attached.id}})
    wait_states(api, {attached: "in-use"})
    # What nova-api leaves if it dies before it sends the request.
    api.call("POST", "cinder", f"{attached.path}/action", {"os-begin_detaching": {}})
    api.call("POST", "cinder", "/attachments", {"attachment": {"volume_uuid": reserved.id, "instance_uuid": idle.id}})
    for server, task in ((running, "powering-off"), (doomed, "deleting")):
        lab.on("c1", "mariadb", "-e", f"UPDATE nova.instances SET task_state = '{task}' WHERE uuid = '{server.id}'")
    with stopped(lab, "nova-conductor"):
        unscheduled = begin(api, SERVER, name="test", **boot)
        lose(lab, "nova", "conductor")
    wait_states(api, {running: "ACTIVE", doomed: GONE, attached: "in-use", reserved: "available", unscheduled: "ERROR"})
    assert "interrupted" in unscheduled.read(api)["fault"]["message"]


def test_lost_moves_and_rebuilds_end(lab, project, member, sdk):
    api, boot = project.admin, project.prepare_servers(member)
    servers = [begin(member.api, SERVER, name="test", **boot) for _ in range(5)]
    cold, live, rebuilt, shelved, confirmed = servers

    def act(server, verb, body=None):
        api.call("POST", "nova", f"{server.path}/action", {verb: body})

    def providers():
        return [[*sdk.placement.get(f"/allocations/{each.id}").json()["allocations"]] for each in servers]

    wait_states(api, dict.fromkeys(servers, "ACTIVE"))
    act(shelved, "shelve")
    act(confirmed, "migrate")
    wait_states(api, {shelved: "SHELVED_OFFLOADED", confirmed: "VERIFY_RESIZE"})
    before, computes = providers(), ("g1", "g2")
    with stopped(lab, "nova-compute", computes):
        # Nova takes them for alive a little longer.
        act(cold, "migrate")
        act(shelved, "unshelve")
        act(confirmed, "confirmResize")
        act(live, "os-migrateLive", {"host": None, "block_migration": "auto"})
        wait_for(lambda: [old != new for old, new in zip(before, providers(), strict=True)].count(True), 3, 60)
        kill(lab, "nova-conductor")
        lose(lab, "nova", *(f"compute.{host}" for host in computes))
    lab.wait_healthy()
    lab.on("c1", "mariadb", "-e", f"UPDATE nova.instances SET task_state = 'rebuilding' WHERE uuid = '{rebuilt.id}'")
    wait_states(api, dict.fromkeys(servers, "ACTIVE") | {rebuilt: "ERROR", shelved: "SHELVED_OFFLOADED"})
    wait_for(providers, before)
    act(shelved, "unshelve")
    act(rebuilt, "reboot", {"type": "HARD"})
    act(cold, "os-migrateLive", {"host": None, "block_migration": "auto"})
    wait_states(api, dict.fromkeys(servers, "ACTIVE"))


def test_an_abandoned_resize_leaves_nothing_that_breaks_the_next(lab, project, member):
    api = project.admin
    boot = project.prepare_servers(member)
    servers = [begin(member.api, SERVER, name="test", **boot) for _ in range(2)]
    abandoned, waiting = servers

    def act(server, verb, status, body=None):
        api.call("POST", "nova", f"{server.path}/action", {verb: body})
        wait_states(api, {server: status})

    def has_snapshot(server):
        return "nova-resize" in lab.on("s1", "rbd", "snap", "ls", f"vms/{server.id}_disk")

    def migrations(server):
        found = api.all("nova", f"/os-migrations?instance_uuid={server.id}", "migrations")
        return [each["status"] for each in found]

    wait_states(api, dict.fromkeys(servers, "ACTIVE"))
    for server in servers:
        act(server, "migrate", "VERIFY_RESIZE")
        assert has_snapshot(server)
    # Instance HA resets the state too, when no host can confirm the resize.
    act(abandoned, "os-resetState", "ACTIVE", {"state": "active"})
    wait_for(lambda: (migrations(abandoned), has_snapshot(abandoned)), (["error"], False))
    assert (migrations(waiting), has_snapshot(waiting)) == (["finished"], True)
    act(waiting, "revertResize", "ACTIVE")
    # A leftover that recovery has not removed: nova-compute must.
    lab.on("s1", "rbd", "snap", "create", "--no-progress", f"vms/{abandoned.id}_disk@nova-resize")
    act(abandoned, "migrate", "VERIFY_RESIZE")
    act(abandoned, "confirmResize", "ACTIVE")
    assert [each for each in servers if has_snapshot(each)] == []


def test_a_deleted_volume_is_erased_after_its_last_clone(lab, member):
    api = member.api
    origin = member.create(VOLUME, "available", {"size": 1})
    clone = member.create(VOLUME, "available", {"size": 1, "source_volid": origin.id})

    def delete(volume):
        api.call("DELETE", "cinder", volume.path)
        wait_states(api, {volume: GONE})
        parallel(lambda host: lab.on(host, "touch", RESCAN), CONTROLLERS)

    def is_stored():
        return f"volume-{origin.id}.deleted" in lab.on("s1", "rbd", "ls", "volumes")

    delete(origin)
    assert lab.json("repair", "--dry-run")["left"] == []
    assert is_stored()
    delete(clone)
    wait_for(is_stored, False)


def begin_stack(api, seconds):
    slow = {"type": "OS::Heat::TestResource", "properties": {"action_wait_secs": {"create": seconds}}}
    body = {"stack_name": "test", "template": {"heat_template_version": "2021-04-16", "resources": {"slow": slow}}}
    return Resource(STACK, api.call("POST", "heat", "/stacks", body)["stack"]["id"])


def test_slow_workers_are_left_alone(lab, project, member):
    api, boot = member.api, project.prepare_servers(member)
    image = member.create(IMAGE, "queued", IMAGE_PROPERTIES)
    with ThreadPoolExecutor(1) as pool:
        lab.on("s1", "ceph", "osd", "pause")
        try:
            # It outlasts the pause: a client that waits for the response would time out, and abort the upload.
            upload = pool.submit(trickle, api, image, 2 * PATIENCE_S)
            slow = [image, begin(api, VOLUME, size=1), begin(api, SERVER, name="test", **boot)]
            slow.append(begin_stack(api, 2 * PATIENCE_S))
            time.sleep(2 * PATIENCE_S - 20)
            assert states(api, slow) == ["saving", "creating", "spawning", "CREATE_IN_PROGRESS"]
        finally:
            lab.on("s1", "ceph", "osd", "unpause")
        upload.result()
    wait_for(lambda: states(api, slow), ["active", "available", "ACTIVE", "CREATE_COMPLETE"])


def test_the_upload_and_stack_of_killed_daemons_end(lab, member):
    api, image = member.api, member.create(IMAGE, "queued", IMAGE_PROPERTIES)
    stack = begin_stack(api, 3600)
    with ThreadPoolExecutor(1) as pool:
        upload = pool.submit(trickle, api, image, 120)
        wait_until(lambda: image.id in lab.on("s1", "rbd", "ls", "images"), "the partial image")
        time.sleep(10)
        kill(lab, "glance-api")
        kill(lab, "heat-engine")
        assert upload.exception()
    lab.wait_healthy()
    wait_states(api, {image: "queued", stack: "CREATE_FAILED"})
    member.upload(image, BOOT_SECTOR * 100)


def unregister(lab, image, assignments):
    """Leaves an uploaded image as Glance does when it loses the database after the last byte."""
    lab.on(
        *("c1", "mariadb", "glance", "-e"),
        f"BEGIN; UPDATE image_locations SET deleted = 1, status = 'deleted' WHERE image_id = '{image.id}';"
        f" UPDATE images SET checksum = NULL, os_hash_value = NULL, {assignments} WHERE id = '{image.id}'; COMMIT",
    )


def test_an_unregistered_upload_is_discarded_unless_its_row_was_restored(lab, member):
    images = failed, deleted, restored = [member.create(IMAGE, "queued", IMAGE_PROPERTIES) for _ in range(3)]
    for image in images:
        member.upload(image, BOOT_SECTOR * 100)
    unregister(lab, failed, "status = 'saving'")
    unregister(lab, deleted, "status = 'deleted', deleted = 1")
    unregister(lab, restored, "status = 'saving', created_at = '2020-01-01'")
    wait_states(member.api, {failed: "queued", restored: "queued"})
    member.upload(failed, BOOT_SECTOR * 200)

    # Otherwise the next search for leaks is up to 5 minutes away.
    parallel(lambda host: lab.on(host, "touch", RESCAN), CONTROLLERS)
    wait_until(lambda: deleted.id in lab.on("s1", "rbd", "trash", "ls", "images"), "the deleted image's data", 300, 5)
    trash = json.loads(lab.on("s1", "rbd", "trash", "ls", "--format=json", "images"))
    trashed = {each["name"]: each["id"] for each in trash}
    for image in (failed, deleted):
        # This fails, as the daily purge would, if a snapshot is left.
        lab.on("s1", "rbd", "trash", "rm", "--force", f"images/{trashed[image.id]}")
    assert "snap" in lab.on("s1", "rbd", "snap", "ls", f"images/{restored.id}")
    assert [each["id"] for each in lab.json("repair", "--yes")["repaired"]] == [f"images/{restored.id}"]
    member.upload(restored, BOOT_SECTOR * 200)


def test_leaks_are_repaired_only_when_confirmed(lab):
    chosen, other = (f"volumes/volume-{uuid.uuid4()}" for _ in range(2))
    for image in (chosen, other):
        lab.on("s1", "rbd", "create", "--size=1", image)
    assert error_codes(lab.nines("repair", exits=(1,)).stderr) == {"REPAIR-NOT-CONFIRMED"}
    assert [each["id"] for each in lab.json("repair", chosen, "--yes")["repaired"]] == [chosen]
    assert chosen.partition("/")[2] in lab.on("s1", "rbd", "trash", "ls", "volumes")
    wait_for(lambda: [other in line for line in status_lines(lab.wait_healthy(), "RECOVERY-LEAKED")], [True])
    assert [each["id"] for each in lab.json("repair", "--yes")["repaired"]] == [other]


def test_the_audit_fails_with_recovery_off(lab, tmp_path, monkeypatch):
    off = lab.edited_file(tmp_path, services="  recovery: {automatic: false}\n")
    lab.nines("apply", file=off)
    try:
        assert not json.loads(lab.on("c1", "cat", "/etc/fournines/recovery.json"))["automatic"]
        site = Site(lab.cloud, lab.fleet, lab.state.vault(), silent)
        with workload.prepared(site, workload.Workload(1), tmp_path) as run:
            with stopped(lab, "cinder-volume"):
                run.start()
                run.members.stop()
                lose(lab, "cinder", volume_queue(lab))
            wait_until(lambda: status_lines(lab.wait_healthy(), "RECOVERY-STUCK"), "status to name one", 300)
            monkeypatch.setattr(workload, "TIMEOUT_S", PATIENCE_S)
            failed = {each.name for each in run.audit() if each.verdict == "fail"}
        assert failed >= {"operations-ended", "owner-can-delete", "nothing-leaked"}
        assert lab.json("repair", "--yes")["repaired"]
    finally:
        lab.nines("apply")
    with open_project(lab.cloud, lab.state.vault()) as project:
        wait_for(project.delete_all, [])
