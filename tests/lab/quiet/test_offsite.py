"""Off-site backups of the populated cloud, and restores from them. The tests run in this order."""

import json
import os
import shutil
import subprocess
import time
from contextlib import closing
from ipaddress import IPv4Address

import offsite_store
import pytest
from everyday_support import connect
from image_sandbox import sandbox
from kills import kill_at
from offsite_store import ACCESS, BUCKET, SECRET
from running_lab import NINES, RunningLab, error_codes, status_lines, wait_until

from fournines.clients.demo.ask import ask
from fournines.clients.populate import Guest, Volume
from fournines.hosts.lab.machine import Machine
from fournines.programs import on_host
from fournines.services.ceph.cluster import CONF
from fournines.services.offsite.settings import PROGRAM

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def store(built_lab, tmp_path_factory):
    cloud, folder = built_lab.cloud, tmp_path_factory.mktemp("store")
    image = Machine.of(built_lab.state, cloud.hosts[0].name).definition().lower[-1]
    with sandbox(folder / "sandbox", image) as box:
        yield offsite_store.start(box, folder, str(cloud.networks["management"].gateway))


@pytest.fixture(scope="module")
def key(tmp_path_factory):
    path = tmp_path_factory.mktemp("key") / "backup.key"
    subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    return path


@pytest.fixture(scope="module")
def site(built_lab, populated, store, key, tmp_path_factory):
    folder = tmp_path_factory.mktemp("offsite")
    (folder / "recipients").write_bytes(subprocess.check_output(["age-keygen", "-y", key]))
    (folder / "secret").write_text(SECRET)
    bucket = f"{{url: '{store.url}', access_key: {ACCESS}, key_file: {folder}/secret}}"
    services = f"  backup: {{recipients_file: {folder}/recipients, s3: {bucket}}}\n  offsite: {{keep: 2}}\n"
    site = RunningLab(built_lab.edited_file(folder, services=services))
    site.nines("apply", "--recovery-key", str(key), timeout=1500)
    return site


@pytest.fixture
def admin(site):
    with closing(connect(site.state.clouds_yaml, site.cloud.name)) as connection:
        yield connection


def rbd(site, *words):
    return site.on("s1", "rbd", *words)


def checksum(site, image):
    wanted = json.dumps({"": ["admin", "/etc/ceph/ceph.client.admin.keyring", image]})
    found = json.loads(site.on("s1", "python3", "-", "checksum", CONF, wanted, stdin=on_host("rbd_data.py")))[""]
    return found["bytes"], found["sha256"]


def test_apply_starts_the_first_backup(site, populated):
    wait_until(lambda: bool(site.json("backup", "--offsite", "--list")["points"]), "a recovery point", 1500, 20)
    (point,) = site.json("backup", "--offsite", "--list")["points"]
    assert point["complete"]
    (line,) = status_lines(site.wait_healthy(), "OFFSITE-AGE")
    assert "recovery point is" in line
    manifest = json.loads(site.on("c1", PROGRAM, "manifest", point["name"]))
    assert {each["kind"] for each in manifest["items"]} == {"volume", "disk", "image", "volume backup", "bucket"}
    assert (manifest["failed"], manifest["skipped"]) == ([], [])
    wait_until(lambda: bool(status_lines(site.wait_healthy(), "OFFSITE-TESTED")), "the test restore", 600, 20)
    site.assert_audit_ok()
    assert site.json("plan")["empty"]


def test_a_project_gets_back_what_it_deleted(site, populated, admin):
    """The backup's snapshots must not keep customers from deleting anything."""
    with populated.changes(), populated.customer("bank") as bank:
        volume = bank.volume(Volume("lost", type="luks"))
        guest, project = bank.guest(Guest("lost", "bank")), bank.api.project
        image = bank.sdk.image.create_image(
            "lost", data=(data := os.urandom(70_000)), disk_format="raw", container_format="bare"
        ).id
        bank.api.call("PUT", "radosgw", "/Lost Container")
        bank.api.call("PUT", "radosgw", "/Lost Container/object", data=data, content_type="image/png")
        title = {"X-Object-Meta-Title": "café".encode()}
        bank.sdk.object_store.post("/Lost Container/object", headers=title).raise_for_status()
        secret = admin.block_storage.get(f"/volumes/{volume}", microversion="3.64").json()["volume"][
            "encryption_key_id"
        ]
        passphrase = bank.api.download("barbican", f"/secrets/{secret}/payload")
        before = {name: checksum(site, name) for name in (f"volumes/volume-{volume}", f"vms/{guest}_disk")}

        taken = site.json("backup", "--offsite", timeout=1500)
        print(taken)
        bank.sdk.block_storage.delete_volume(volume)
        bank.sdk.compute.delete_server(guest)
        bank.sdk.image.delete_image(image)
        bank.api.call("DELETE", "radosgw", "/Lost Container/object")
        bank.api.call("DELETE", "radosgw", "/Lost Container")
        for pool, name in (("volumes", volume), ("vms", guest), ("images", image)):
            wait_until(lambda: name not in rbd(site, "ls", pool), f"{name} to leave Ceph", 45, 2)  # noqa: B023
            assert name not in rbd(site, "trash", "ls", pool)

        command = ("restore", taken["name"], "--project", project)
        assert error_codes(site.nines(*command, exits=(1,)).stderr) == {"RESTORE-UNCONFIRMED"}
        kill_at(site, "offsite .* fill", *command, "--yes")
        done = {each["id"]: each["result"] for each in site.json(*command, "--yes", timeout=1500)["items"]}

        assert done.keys() >= {volume, guest, image}
        assert done[f"{project}/Lost Container"] == "1 objects"
        assert [checksum(site, f"volumes/volume-{done[each]}") for each in (volume, guest)] == [*before.values()]
        copies = {each.name: each for each in bank.sdk.block_storage.volumes() if each.name.startswith("lost")}
        assert {name: (it.id, it.status, it.is_bootable) for name, it in copies.items()} == {
            "lost": (done[volume], "available", False),
            "lost (disk)": (done[guest], "available", True),
        }
        secret = bank.api.call("GET", "cinder", f"/volumes/{done[volume]}")["volume"]["encryption_key_id"]
        assert bank.api.download("barbican", f"/secrets/{secret}/payload") == passphrase
        assert bank.api.download("glance", f"/images/{done[image]}/file") == data
        assert bank.api.download("radosgw", "/Lost Container/object") == data
        headers = bank.sdk.object_store.head("/Lost Container/object").headers
        assert headers["X-Object-Meta-Title"].encode("latin-1").decode() == "café"


def test_a_missing_image_makes_the_point_incomplete_and_its_last_copy_restores(site, populated):
    with populated.changes(), populated.customer("bank") as bank:
        volume = bank.volume(Volume("purged"))
        storage = bank.sdk.block_storage
        snapshot = storage.wait_for_status(storage.create_snapshot(volume_id=volume), "available", wait=300)
        backup = storage.create_backup(volume_id=volume, snapshot_id=snapshot.id)
        storage.wait_for_status(backup, "available", wait=600)
        image = f"volumes/volume-{volume}"
        before = checksum(site, image)
        assert site.json("backup", "--offsite", timeout=1500)["failed"] == []
        rbd(site, "rename", image, f"{image}-aside")
        try:
            refused = site.nines("backup", "--offsite", timeout=1500, exits=(1,))
            assert error_codes(refused.stderr) == {"OFFSITE-INCOMPLETE"}
            assert status_lines(site.json("status", exits=(1,)), "OFFSITE-INCOMPLETE")
            print(site.nines("backup", "--offsite", "--show", "latest").stdout)
            shown = {each["id"]: each for each in site.json("backup", "--offsite", "--show", "latest")["items"]}
            assert [key for key, each in shown.items() if each["lacks"]] == [volume]
            assert (shown[volume]["bytes"], shown[backup.id]["bytes"]) == (None, 1 << 30)
            command = ("restore", "latest", "--volume", volume, "--yes")
            assert "--last-good" in site.nines(*command, exits=(1,)).stderr
            done = site.json(*command, "--last-good", timeout=900)
        finally:
            rbd(site, "rename", f"{image}-aside", image)
        assert [each["id"] for each in done["older"]] == [volume]
        assert checksum(site, f"volumes/volume-{done['items'][0]['result']}") == before
    assert not [each for each in site.json("backup", "--offsite", "--list")["points"] if each["held"]]


def test_a_damaged_piece_is_named_before_anything_changes(site, populated, store, admin):
    volume, s3, before = populated.id("volume/grown"), store.client(), store.sizes()
    with populated.changes():
        populated.write(volume)
    image = f"volumes/volume-{volume}"
    site.nines("backup", "--offsite", timeout=1500)
    new = [name for name in store.sizes().keys() - before.keys() if "/data/" in name]
    saved = {name: s3.get_object(Bucket=BUCKET, Key=name)["Body"].read() for name in new}
    # The piece has 64 KiB of random data; the manifest is smaller.
    victims = [name for name in new if 65_536 < len(saved[name]) < 80_000]
    volumes = {each.id for each in admin.block_storage.volumes(all_projects=True)}
    for name in victims:
        s3.put_object(Bucket=BUCKET, Key=name, Body=saved[name][::-1])
    try:
        refused = site.nines("restore", "latest", "--volume", volume, "--yes", exits=(1,))
    finally:
        for name in victims:
            s3.put_object(Bucket=BUCKET, Key=name, Body=saved[name])
    assert error_codes(refused.stderr) == {"OFFSITE-DAMAGED"}
    assert volume in refused.stderr
    assert {each.id for each in admin.block_storage.volumes(all_projects=True)} == volumes
    with populated.changes():
        (item,) = site.json("restore", "latest", "--volume", volume, "--yes", timeout=900)["items"]
    assert checksum(site, f"volumes/volume-{item['result']}") == checksum(site, image)


def test_the_cloud_returns_on_empty_hosts_from_the_store_and_the_key(site, populated, store, key):
    cloud, state = site.cloud, site.state
    address = IPv4Address(site.json("demo")["address"])
    wait_until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    before = ask(address, timeout=60)
    site.nines("backup", "--offsite", timeout=1500)

    machines = [Machine.of(state, host.name) for host in cloud.hosts]
    for machine in machines:
        machine.power_off()
    for machine in machines:
        shutil.rmtree(machine.folder)
    shutil.rmtree(state.vault_folder)
    for file in (state.cloud_file, state.clouds_yaml, *map(site.file.with_name, ("recipients", "secret"))):
        file.unlink()

    began = time.monotonic()
    argv = [NINES, "restore", "latest", "--from", store.url, "--key", key, "--yes", "--json"]
    environment = os.environ | {"AWS_ACCESS_KEY_ID": ACCESS, "AWS_SECRET_ACCESS_KEY": SECRET}
    unnamed = subprocess.run(argv, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert error_codes(unnamed.stderr) == {"RESTORE-CLOUD-UNNAMED"}
    argv += ["--cloud", state.cloud_file]
    with (site.file.parent / "restore.log").open("w") as log:
        restored = subprocess.run(argv, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
    assert restored.returncode == 0, (site.file.parent / "restore.log").read_text()[-6000:]
    done = json.loads(restored.stdout)
    print(f"restored after {time.monotonic() - began:.0f} s:", done)

    assert done["new_hosts"] == [host.name for host in cloud.hosts]
    assert (done["lacking"], done["guests_down"]) == ([], [])
    assert [each for each in done["repairs"] if each["needs_operator"]] == []
    wait_until(lambda: ask(address, timeout=300).counter is not None, "the guest to mount its disk", 300)
    assert (after := ask(address, timeout=60)).boot_id != before.boot_id
    assert after.counter >= before.counter
    site.wait_healthy()
    differences = site.json("demo", "--audit", exits=(0, 1))["differences"]
    assert {each["resource"] for each in differences} == {"guest/paused", "guest/suspended", "guest/rescued"}, (
        differences
    )
    assert {(each["field"], str(each["found"])) for each in differences} == {("status", "SHUTOFF"), ("domains", "[]")}
    assert site.json("backup", "--offsite", timeout=1500)["failed"] == []
