"""Backups, and recovery from data loss: a dropped table, and all controllers' disks. The guest answers throughout."""

import json
import shutil
import subprocess
import uuid
from contextlib import closing, contextmanager
from hashlib import sha256
from ipaddress import IPv4Address

import botocore.session
import pytest
from drill_support import failed_audits
from everyday_support import connect
from guest_responses import Responses
from kills import kill_at, kill_at_random
from openstack.exceptions import BadRequestException, ConflictException
from running_lab import NINES, RunningLab, error_codes, status_lines, wait_available, wait_until

from fournines.clients.demo.ask import ask
from fournines.clients.populate import Guest, Volume
from fournines.clients.populate.build import BOOT_SECTOR, IMAGE_PROPERTIES
from fournines.clients.prober.selection import admin_of
from fournines.deploy import stages
from fournines.events import silent
from fournines.hosts import lab as lab_hosts
from fournines.hosts.lab.machine import Machine
from fournines.services.backup.onhost.database_restore import MARKER

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]

GUEST_GAP_S = 10.0
"""Only an outage is this long, even on saturated cores."""
STATIC = ("keystone.project", "nova_api.flavors", "neutron.networks", "neutron.ports", "glance.images")
"""Tables that no daemon changes by itself. Their rows are compared by ID."""
REPLACING = "the database .* to (be dropped|load)"
"""Progress is sampled, so no single database is sure to appear in it."""
IMAGE_DATA = BOOT_SECTOR * 100


@pytest.fixture(scope="module")
def key(built_lab):
    path = built_lab.state.folder.with_name("backup.key")
    if not path.exists():
        subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    path.with_suffix(".pub").write_bytes(subprocess.check_output(["age-keygen", "-y", path]))
    return path


def with_backups(lab, folder, key, more=""):
    options = f"recipients_file: {key.with_suffix('.pub')}, {more}"
    site = RunningLab(lab.edited_file(folder, services=f"  backup: {{{options}}}\n"))
    site.nines("apply", "--recovery-key", str(key), timeout=1500)
    return site


@pytest.fixture(scope="module")
def site(built_lab, key, tmp_path_factory):
    return with_backups(built_lab, tmp_path_factory.mktemp("backups"), key)


@pytest.fixture
def admin(site):
    with closing(connect(site.state.clouds_yaml, site.cloud.name)) as connection:
        yield connection


def rows(site, host):
    query = " UNION ALL ".join(f"SELECT '{table}', BINARY id FROM {table}" for table in STATIC)
    return {*site.on(host, "mariadb", "-NB", stdin=query).splitlines()}


def controllers(site):
    return [host.name for host in site.cloud.having("control")]


@contextmanager
def guest_untouched(site):
    address = IPv4Address(site.json("demo")["address"])
    boot, responses = ask(address, timeout=30).boot_id, Responses(address)
    with responses.recording():
        yield
    assert ask(address, timeout=30).boot_id == boot
    assert responses.longest_gap < GUEST_GAP_S


def collations(site, host):
    query = "SELECT DISTINCT table_collation FROM information_schema.tables WHERE table_schema = 'cinder'"
    return {*site.on(host, "mariadb", "-NBe", f"SET wsrep_sync_wait = 15; {query}").split()}


def mix_collations(site, collate=""):
    """Without `collate`, the statement of Cinder's migration. A lab with a cached schema has never run it."""
    site.on(controllers(site)[0], "mariadb", "-e", f"ALTER TABLE cinder.quota_usages CONVERT TO CHARSET utf8 {collate}")


def test_apply_gives_all_members_the_same_collations(site):
    mix_collations(site)
    wait_until(lambda: [len(collations(site, host)) for host in controllers(site)] == [1, 2, 2], "the mismatch")
    site.nines("apply", timeout=1500)
    assert [collations(site, host) for host in controllers(site)] == [{"utf8mb3_uca1400_ai_ci"}] * 3


def test_a_backup_is_verified_and_copied_also_after_kills(site, key, tmp_path):
    command = ("backup", "--verify", "--to", str(tmp_path))
    kill_at_random(site, 15, *command)
    taken = site.json(*command)
    tables = "SELECT COUNT(*) FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND table_schema NOT IN"
    tables += " ('mysql', 'sys', 'performance_schema')"
    assert taken["verified"]["tables"] == int(site.on(taken["host"], "mariadb", "-NBe", tables))
    assert taken["verified"]["rows"] > len(rows(site, taken["host"]))
    assert site.json("backup", "--list")["archives"][-1]["name"] == taken["name"]
    assert len(status_lines(site.json("status", exits=(0, 1)), "BACKUP-AGE")) == 1
    assert site.json("restore", taken["copy"], "--key", str(key), "--dry-run")["restored"] is False
    assert error_codes(site.nines("restore", "latest", "--key", str(key), exits=(1,)).stderr) == {"RESTORE-UNCONFIRMED"}


def test_a_bucket_gets_one_nightly_backup(built_lab, site, admin, key, tmp_path):
    """The cloud's own gateway stands in for a bucket elsewhere."""
    api, access, secret = admin_of(site.cloud, site.state.vault()), uuid.uuid4().hex, uuid.uuid4().hex
    blob = json.dumps({"access": access, "secret": secret})
    owner = {"user_id": admin.current_user_id, "project_id": admin.current_project_id}
    admin.identity.create_credential(type="ec2", blob=blob, **owner)
    url, login = api.endpoints["radosgw"], {"aws_access_key_id": access, "aws_secret_access_key": secret}
    s3 = botocore.session.Session().create_client("s3", "us-east-1", endpoint_url=url, verify=api.ca_file, **login)
    s3.create_bucket(Bucket=access)
    (tmp_path / "secret").write_text(secret)
    try:
        bucket = f"s3: {{url: '{url}/{access}/nightly', access_key: '{access}', key_file: {tmp_path}/secret}}"
        remote = with_backups(built_lab, tmp_path, key, bucket)
        (stored,) = s3.list_objects_v2(Bucket=access)["Contents"]
        fetched = remote.json("restore", "latest", "--key", str(key), "--dry-run")
        assert stored["Key"] == f"nightly/{fetched['archive']}"
        assert status_lines(remote.json("status", exits=(0, 1)), "BACKUP-STALE") == []
    finally:
        site.nines("apply", timeout=1500)


def back_up_a_snapshot(admin):
    """Returns the IDs of a new volume and of the backup, whose image Cinder names after the volume alone."""
    cinder = admin.block_storage
    volume = cinder.create_volume(size=1)
    wait_available(cinder.get_volume, volume.id)
    snapshot = cinder.create_snapshot(volume_id=volume.id)
    wait_available(cinder.get_snapshot, snapshot.id)
    backup = cinder.create_backup(volume_id=volume.id, snapshot_id=snapshot.id)
    wait_available(cinder.get_backup, backup.id)
    wait_available(cinder.get_snapshot, snapshot.id)
    return volume.id, backup.id


def assert_backup_is_usable(site, admin, volume, backup):
    """Deletes both afterwards."""
    cinder = admin.block_storage
    assert cinder.get_backup(backup).status == "available"
    assert f"volume-{volume}.backup.base" in site.on(site.cloud.having("storage")[0].name, "rbd", "ls", "backups")
    assert [each for each in site.json("repair", "--dry-run", exits=(0, 1))["left"] if volume in each["id"]] == []
    cinder.post(f"/backups/{backup}/restore", json={"restore": {"volume_id": volume}}, raise_exc=True)
    wait_available(cinder.get_volume, volume)
    wait_available(cinder.get_backup, backup)
    cinder.delete_backup(backup)
    wait_until(lambda: cinder.find_backup(backup) is None, "the backup's deletion")
    assert cinder.delete(f"/volumes/{volume}?cascade=true").ok
    wait_until(lambda: cinder.find_volume(volume) is None, "the volume's deletion")


def test_a_dropped_table_is_restored_also_after_kills(site, admin, key):
    first, demo = controllers(site)[0], site.json("demo")
    flavor = admin.compute.create_flavor(name=f"é'-{uuid.uuid4()}", ram=64, vcpus=1, disk=1)
    deleted = admin.block_storage.create_volume(size=1)
    wait_available(admin.block_storage.get_volume, deleted.id)
    saved, backup = back_up_a_snapshot(admin)
    before, taken = rows(site, first), site.json("backup")
    admin.block_storage.delete_volume(deleted)
    created = admin.block_storage.create_volume(size=1)
    wait_available(admin.block_storage.get_volume, created.id)
    site.nines("maintain", demo["host"])
    site.nines("maintain", demo["host"], "--done")
    moved_to = site.json("demo")["host"]

    command = ("restore", taken["name"], "--key", str(key), "--yes")
    with guest_untouched(site):
        site.on(first, "mariadb", "-e", "SET foreign_key_checks = 0; DROP TABLE nova_api.flavors")
        assert site.json(*command, "--dry-run")["lost"] == {"volumes": 1}
        kill_at(site, REPLACING, *command)
        host, _, path = site.on(first, "cat", MARKER).partition(":")
        assert status_lines(site.json("status", exits=(1,)), "RESTORE-UNFINISHED")
        assert error_codes(site.nines("apply", exits=(1,)).stderr) == {"PREFLIGHT-BLOCKED"}
        kill_at_random(site, 25, *command, after=[REPLACING])
        kill_at_random(site, 25, *command)
        done = site.json(*command, timeout=1800)

    assert all(rows(site, host) >= before for host in controllers(site))
    assert admin.compute.get_flavor(flavor.id).name == flavor.name
    found = {(each["kind"], each["id"], each["exists"]) for each in done["differences"]}
    assert found == {("volume", created.id, True), ("volume", deleted.id, False)}
    assert done["corrections"] == [{"guest": demo["server"], "host": moved_to, "started": False}]
    replaced = subprocess.run(site.fleet[host].argv(["cat", path]), capture_output=True, check=True).stdout
    opening = "age -d -i $0 | tar -xO databases.sql.gz | gunzip"
    assert created.id.encode() in subprocess.check_output(["sh", "-c", opening, key], input=replaced)
    site.wait_healthy()
    assert backup not in {each["id"] for each in done["repairs"]}
    assert_backup_is_usable(site, admin, saved, backup)
    # Nova, Placement and Neutron agree on the guest's host, or it could not move back.
    site.nines("maintain", moved_to)
    site.nines("maintain", moved_to, "--done")
    assert site.json("demo")["host"] == demo["host"]
    admin.block_storage.delete_volume(deleted)
    site.on(first, "rbd", "--id=cinder", "rm", f"volumes/volume-{created.id}")
    wait_until(lambda: admin.block_storage.find_volume(deleted.id) is None, "the deletion")


def test_new_controllers_are_restored_from_only_the_archive_and_its_key(site, key, tmp_path):
    cloud, state = site.cloud, site.state
    before, taken = rows(site, controllers(site)[0]), site.json("backup", "--to", str(tmp_path))
    with guest_untouched(site):
        machines = [Machine.of(state, name) for name in controllers(site)]
        for machine in machines:
            machine.power_off()
        for machine in machines:
            shutil.rmtree(machine.folder)
        lab_hosts.up(cloud, stages.packages(cloud), stages.masked(cloud), state, silent)
        shutil.rmtree(state.vault_folder)
        for file in (state.cloud_file, state.clouds_yaml, key.with_suffix(".pub")):
            file.unlink()
        argv = [NINES, "restore", taken["copy"], "--key", key, "--yes", "--json"]
        unnamed = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert error_codes(unnamed.stderr) == {"RESTORE-CLOUD-UNNAMED"}
        argv += ["--cloud", state.cloud_file]
        restored = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert restored.returncode == 0, restored.stderr
    done = json.loads(restored.stdout)
    assert (done["new_hosts"], done["replaced"], done["differences"]) == (controllers(site), None, [])
    assert all(rows(site, host) >= before for host in controllers(site))
    site.wait_healthy()
    site.nines("verify", "--within", "600", timeout=1500)


def test_the_drill_keeps_every_row_from_before_its_backup(site):
    report = site.json("drill", "data-loss", "--speed", "0.1", timeout=1800, exits=(0, 7))
    assert failed_audits(report) == []
    errors = {probe["name"]: probe["errors"] for probe in report["probes"]}
    assert errors["write"] > 0
    assert errors["guest-http"] == 0


def upload(admin, image):
    binary = {"Content-Type": "application/octet-stream"}
    admin.image.put(f"/images/{image}/file", data=IMAGE_DATA, headers=binary, raise_exc=True)


def assert_upload_is_kept_until_repair(site, admin, image):
    """`image` was uploaded after the backup. Its row becomes that of a backup taken during the upload."""
    site.on(controllers(site)[0], "mariadb", "-e", f"UPDATE glance.images SET status = 'saving' WHERE id = '{image}'")
    wait_until(lambda: admin.image.get_image(image).status == "queued", "recovery to requeue the image", 300)
    exported = site.on(site.cloud.having("storage")[0].name, "sh", "-c", f"rbd export images/{image} - | sha256sum")
    assert exported.split()[0] == sha256(IMAGE_DATA).hexdigest()
    repaired = site.json("repair", f"images/{image}", "--yes", exits=(0, 1))["repaired"]
    assert [each["id"] for each in repaired] == [f"images/{image}"]
    upload(admin, image)
    assert admin.image.get_image(image).status == "active"
    admin.image.delete_image(image)


@pytest.mark.timeout(5400)
def test_customers_keep_their_later_changes_while_a_compute_host_is_dead(site, populated, admin, key):
    def wait_for(get, resource, status):
        wait_until(lambda: get(resource).status == status, f"{resource} to be {status}", 300)

    def delete_guest(guest):
        admin.compute.delete_server(guest)
        wait_until(lambda: admin.compute.find_server(guest) is None, "the guest's deletion", 300)

    def attach(sdk):
        sdk.compute.create_volume_attachment(keeper, moving)
        wait_for(sdk.block_storage.get_volume, moving, "in-use")

    def usage():
        query = f"SELECT resource, in_use FROM cinder.quota_usages WHERE project_id = '{project}' AND in_use ORDER BY 1"
        return site.on(controllers(site)[0], "mariadb", "-NBe", query)

    with populated.changes(), populated.customer("bank") as bank:
        project, growing, moving = bank.api.project, bank.volume(Volume("growing")), bank.volume(Volume("moving"))
        deleted = bank.guest(Guest("deleted", "bank", volumes=("moving",)))
        keeper = bank.guest(Guest("keeper", "bank", "SHELVED_OFFLOADED"))
        mix_collations(site, "COLLATE utf8mb3_general_ci")
        late = admin.image.post("/images", json={"name": "late", **IMAGE_PROPERTIES}, raise_exc=True).json()["id"]
        taken = site.json("backup")
        site.nines("apply", timeout=1500)
        upload(admin, late)
        bank.volume(Volume("growing", gigabytes=4))
        bank.snapshot("recovered", growing)
        delete_guest(deleted)
        wait_for(bank.sdk.block_storage.get_volume, moving, "available")
        bank.guest(Guest("keeper", "bank"))
        attach(bank.sdk)
    used = usage()

    resized_on = admin.compute.get_server(populated.id("guest/resized")).compute_host
    dead = next(host.name for host in site.cloud.having("compute") if host.name != resized_on)

    def evacuated():
        guests = [*admin.compute.servers(all_projects=True)]
        return not any(each.compute_host == dead or each.task_state for each in guests)

    site.power(dead).power_off()
    try:
        wait_until(evacuated, f"the evacuation of {dead}", 900)
        by_power_loss = {each.resource for each in populated.audit()}
        command = ("restore", taken["name"], "--key", str(key), "--yes")
        assert f"--without {dead}" in " ".join(site.nines(*command, exits=(5,)).stderr.split())
        done = site.json(*command, "--without", dead, timeout=1800)
        assert {each["id"] for each in done["repairs"] if each["needs_operator"]} == {deleted, moving}
        assert usage() == used
        with populated.customer("bank") as bank:
            with pytest.raises(BadRequestException, match="must be greater"):
                bank.sdk.block_storage.extend_volume(growing, 2)
            for volume in (growing, moving):
                with pytest.raises(BadRequestException, match="must not be migrating"):
                    bank.sdk.block_storage.delete_volume(volume)
            with pytest.raises(ConflictException, match="locked"):
                bank.sdk.compute.reboot_server(deleted, "HARD")
            # The remedies of docs/recover/restore.md.
            (gone,) = (each["id"] for each in done["differences"] if (each["kind"], each["exists"]) == ("image", False))
            assert admin.image.get_image(gone).name == "keeper-shelved"
            admin.image.delete_image(gone)
            delete_guest(deleted)
            bank.sdk.compute.reboot_server(keeper, "HARD")
            wait_for(bank.sdk.compute.get_server, keeper, "ACTIVE")
            admin.block_storage.reset_volume_status(moving, "available")
            attach(bank.sdk)
        assert admin.placement.get(f"/allocations/{keeper}").json()["allocations"]
        assert ("image", late, True) in {(each["kind"], each["id"], each["exists"]) for each in done["differences"]}
        assert_upload_is_kept_until_repair(site, admin, late)
        assert [each for each in populated.audit() if each.resource not in by_power_loss] == []
    finally:
        site.nines("power", "on", dead, timeout=900)
    site.wait_healthy(600)
    # Paused and rescued guests lost those states with their host's power.
    populated.build()
    site.assert_audit_ok()
    with populated.changes():
        delete_guest(keeper)
        wait_for(admin.block_storage.get_volume, moving, "available")
        for volume in (growing, moving):
            assert admin.block_storage.delete(f"/volumes/{volume}?cascade=true").ok
        wait_until(lambda: not any(map(admin.block_storage.find_volume, (growing, moving))), "the deletions", 300)
