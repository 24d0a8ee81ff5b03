"""What `nines restore` checks before it contacts a host. The lab is not running, so a valid archive gets that far."""

import random
import shutil
import subprocess

import pytest
from backup_job import BackupJob, new_key
from running_lab import with_services

from fournines.errors import NinesError
from fournines.model import find_cloud, load
from fournines.ops.restore.archive import opened
from fournines.services import catalogue
from fournines.services.backup.options import SIGNING_KEY
from fournines.state import State, Vault, age, snapshot

CONTACTED = (5, ["LAB-HOST-OFF"])


@pytest.fixture
def job(tmp_path):
    """A backup of the cloud `lab`, whose cloud file names the file `public`."""
    job = BackupJob(tmp_path / "host")
    vault = Vault(job.folder / "vault")
    vault.ca(), vault.password("admin"), vault.key("keystone credential 0")
    vault.password(SIGNING_KEY)
    job.key.write_text(f"{job.key.read_text()}{age.VAULT_COMMENT} lab {snapshot.local_fingerprint(vault.folder)}\n")
    job.named = tmp_path / "operator/public"
    job.named.parent.mkdir()
    shutil.copy(job.folder / "public", job.named)
    text = with_services(find_cloud("lab").read_text(), f"  backup: {{recipients_file: {job.named}}}\n")
    state = snapshot.take(job.folder / "vault", text.encode(), [str(job.named)], "a test")
    (job.home / "state.tar.age").write_bytes(state.seal([job.named.read_text()]))
    assert job("take", dump="head -c 200k /dev/urandom", cloud="lab").returncode == 0
    (job.archive,) = job.out.iterdir()
    return job


def restore(nines, job, *more, archive=None, key=None):
    result = nines("restore", str(archive or job.archive), "--key", str(key or job.key), "--yes", *more)
    return result.code, result.codes


@pytest.mark.needs("age")
def test_a_machine_with_only_the_archive_and_its_key_gets_the_vault_and_the_files(nines, job):
    shutil.rmtree(job.named.parent)
    assert restore(nines, job) == (1, ["RESTORE-CLOUD-UNNAMED"])
    assert restore(nines, job, "--cloud", str(State("lab").cloud_file)) == CONTACTED
    assert State("lab").vault().password("admin") == Vault(job.folder / "vault").password("admin")
    assert job.named.read_text() == (job.folder / "public").read_text()
    assert job.named.stat().st_mode & 0o777 == 0o600


@pytest.mark.needs("age")
def test_a_newer_vault_and_existing_files_stay(nines, job, tmp_path):
    shutil.copytree(job.folder / "vault", State("lab").vault_folder)
    added = State("lab").vault().password("added later")
    job.named.write_text(other := new_key(tmp_path / "other"))
    assert restore(nines, job) == CONTACTED
    assert (State("lab").vault().password("added later"), job.named.read_text()) == (added, other)


@pytest.mark.needs("age")
def test_every_truncation_and_alteration_is_refused(job, tmp_path):
    data, choice, keys = job.archive.read_bytes(), random.Random(1), age.read_identities(job.key)
    places = [0, 30, 100, 170, 190, len(data) - 1, *(choice.randrange(len(data)) for _ in range(20))]
    # The encryption works in chunks of 64 KiB, so a cut between two leaves only whole ones.
    header = data.index(b"\n", data.index(b"\n--- ") + 1) + 1 + 16
    variants = [data[:at] for at in (*places, header, header + 65552)] + [data + b"\0"]
    variants += [data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :] for at in places]
    for variant in variants:
        (tmp_path / "bad").write_bytes(variant)
        with pytest.raises(NinesError) as caught, open(tmp_path / "bad", "rb") as file:
            opened("bad", file, keys, tmp_path).__enter__()
        assert caught.value.code in ("BACKUP-DAMAGED", "BACKUP-KEY-WRONG")


@pytest.mark.needs("age")
def test_a_bad_archive_or_key_is_refused_and_leaves_no_state(nines, job, tmp_path):
    new_key(tmp_path / "other")
    (tmp_path / "half").write_bytes(job.archive.read_bytes()[:100_000])
    (tmp_path / "letter").write_bytes(age.encrypt(b"hello", [job.named.read_text()]))
    locked = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "a passphrase", "-f", tmp_path / "locked"]
    subprocess.run(locked, check=True)
    for code, given in (
        ("BACKUP-KEY-WRONG", {"key": tmp_path / "other"}),
        *(
            ("BACKUP-KEY-UNUSABLE", {"key": key})
            for key in (job.named, job.archive, tmp_path / "locked", tmp_path / "no")
        ),
        *(("BACKUP-DAMAGED", {"archive": file}) for file in (tmp_path / "half", tmp_path / "letter", job.key)),
        *(("BACKUP-NOT-FOUND", {"archive": file}) for file in (tmp_path / "no", tmp_path)),
    ):
        assert restore(nines, job, **given) == (1, [code]), given
    assert list((tmp_path / "state").iterdir()) == []


@pytest.mark.needs("age")
def test_an_archive_of_another_cloud_is_refused_even_under_the_same_name(nines, job):
    assert restore(nines, job, "--cloud", "small") == (1, ["RESTORE-FOREIGN"])
    vault = State("lab").vault()
    vault.password("admin"), vault.key("keystone credential 0")
    assert restore(nines, job) == restore(nines, job, "--cloud", "lab") == (1, ["RESTORE-FOREIGN"])
    assert not State("lab").cloud_file.exists()


@pytest.mark.needs("age")
def test_an_archive_without_the_state_needs_the_vault(nines, job):
    (job.home / "state.tar.age").unlink()
    job.archive.unlink()
    job("take", cloud="lab")
    (job.archive,) = job.out.iterdir()
    assert restore(nines, job) == (1, ["RESTORE-UNVERIFIED"])
    for more in ((), ("--cloud", "lab")):
        assert restore(nines, job, "--accept-unverified", *more) == (1, ["RESTORE-NO-STATE"])
    shutil.copytree(job.folder / "vault", State("lab").vault_folder)
    assert restore(nines, job, "--cloud", "lab") == CONTACTED


@pytest.mark.needs("age", "ssh-keygen")
def test_an_ssh_key_opens_an_archive(job, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "id"], check=True)
    (identity,) = age.read_identities(tmp_path / "id")
    job("take", cloud="ssh", recipients=[identity.recipient])
    with open(next(job.out.glob("ssh-*")), "rb") as file, opened("it", file, [identity], tmp_path) as archive:
        assert (archive.manifest.cloud, archive.state) == ("ssh", None)


@pytest.mark.needs("age")
def test_only_compute_and_network_hosts_and_removed_cells_can_be_left_out(nines, job):
    assert restore(nines, job, "--without", "g1", "--removed-cell", "old") == CONTACTED
    assert restore(nines, job, "--without", "c1") == (1, ["DEPLOY-HOST-REQUIRED"])
    assert restore(nines, job, "--removed-cell", "cell0") == (1, ["RESTORE-CELL-DECLARED"])


def test_ovn_is_synchronized_after_the_migration_and_before_the_api_starts(tmp_path):
    steps = catalogue()["neutron"].steps(load(find_cloud("ovn"), catalogue()), Vault(tmp_path / "vault"))
    before = [step.name for step in steps if step.when == "before"]
    assert before[-2:] == ["migrate the neutron schema", "synchronize OVN with neutron"]
