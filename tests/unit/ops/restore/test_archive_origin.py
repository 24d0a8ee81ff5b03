"""`nines restore` verifies who wrote an archive before it writes anything. The lab is off, so that is where it ends."""

import hashlib
import io
import json
import shutil
import sys
import tarfile
from dataclasses import replace
from pathlib import Path

import pytest
import typer

from fournines.model import find_cloud
from fournines.ops.restore import origin
from fournines.ops.restore.archive import opened
from fournines.services.backup.onhost.database_backup import DUMP, MANIFEST, SIGNATURE, STATE, signature_of
from fournines.services.backup.options import SIGNING_KEY
from fournines.state import State, Vault, age, recovery_key, snapshot
from fournines.state.rotation import Rotation

CONTACTED = (5, ["LAB-HOST-OFF"])
UNVERIFIED = (1, ["RESTORE-UNVERIFIED"])
FORGED = (1, ["BACKUP-FORGED"])
FOREIGN = (1, ["RESTORE-FOREIGN"])
NAME = "lab-20270101T020000Z-c1.tar.age"
RELEASED = Path(__file__).parents[3] / "formats/fc8bf788"


class Store:
    """The cloud `lab` with a recovery key, whose vault was then lost. Its cloud file names the missing file `named`."""

    def __init__(self, folder):
        self.folder = folder
        self.key = folder / "recovery.key"
        self.named = folder / "home/recipients"
        self.text = f"{find_cloud('lab').read_text()}services: {{backup: {{recipients_file: {self.named}}}}}\n"
        recovery_key.enroll(State("lab"), self.key)
        self.public = recovery_key.recipient(State("lab").vault_folder)
        self.own = self.used(Vault(State("lab").vault_folder.rename(folder / "own")))
        self.forgers = self.used(Vault(folder / "forgers"))
        shutil.rmtree(State("lab").folder)

    @staticmethod
    def used(vault):
        vault.ca()
        vault.key("keystone credential 0")
        vault.password("admin")
        vault.password(SIGNING_KEY)
        return vault

    def archive(self, state_of, signed_by, name=NAME):
        """Written with the public key alone, and with those vaults."""
        members = {DUMP: b"dump"}
        if state_of:
            state = snapshot.take(state_of.folder, self.text.encode(), [], "a test")
            members[STATE] = replace(state, files={str(self.named): self.public.encode()}).seal([self.public])
        digests = {member: hashlib.sha256(data).hexdigest() for member, data in members.items()}
        manifest = {"format": 1, "cloud": "lab", "time": "2027-01-01T02:00:00Z", "databases": ["keystone"]}
        members[MANIFEST] = json.dumps(manifest | {"sha256": digests}).encode()
        if signed_by:
            members[SIGNATURE] = signature_of(members[MANIFEST], signed_by.password(SIGNING_KEY))
        plain = io.BytesIO()
        with tarfile.open(fileobj=plain, mode="w") as tar:
            for member, data in members.items():
                info = tarfile.TarInfo(member)
                info.size = len(data)
                tar.addfile(info, io.BytesIO(data))
        (self.folder / name).write_bytes(age.encrypt(plain.getvalue(), [self.public]))
        return self.folder / name

    def forget_the_fingerprint(self):
        self.key.write_text(self.key.read_text().partition(age.VAULT_COMMENT)[0])

    def written(self):
        return [*(self.folder / "state").iterdir(), *self.folder.glob("home")]


@pytest.fixture
def store(nines, tmp_path):
    return Store(tmp_path)


@pytest.fixture
def restore(nines, store):
    def run(archive, *more):
        result = nines("restore", str(archive), "--key", str(store.key), "--yes", *more)
        return result.code, result.codes

    return run


@pytest.mark.parametrize("more", [(), ("--dry-run",), ("--cloud", "lab"), ("--accept-unverified",)])
def test_a_forgery_is_refused_with_only_the_recovery_key_and_nothing_is_written(store, restore, more):
    assert restore(store.archive(store.forgers, store.forgers), *more) == FOREIGN
    assert restore(store.archive(store.forgers, None), *more) == FOREIGN
    assert restore(store.archive(store.own, store.forgers), *more) == FORGED
    assert store.written() == []


def test_a_forgery_is_refused_with_only_the_vault(store, restore):
    store.forget_the_fingerprint()
    shutil.copytree(store.own.folder, State("lab").vault_folder)
    # Controllers know this secret.
    store.forgers.store("keystone credential 0", store.own.password("keystone credential 0"))
    assert restore(store.archive(store.forgers, store.forgers), "--cloud", "lab") == FOREIGN
    assert restore(store.archive(None, store.forgers), "--cloud", "lab") == FORGED
    assert restore(store.archive(None, store.own), "--cloud", "lab") == CONTACTED


def test_yes_does_not_accept_an_archive_without_a_signature(nines, store, restore):
    stripped = store.archive(store.own, None)
    assert restore(stripped) == restore(stripped, "--dry-run", "--cloud", "lab") == UNVERIFIED
    assert "forged" in nines("restore", str(stripped), "--key", str(store.key)).err
    assert store.written() == []
    assert restore(stripped, "--accept-unverified", "--cloud", "lab") == CONTACTED


@pytest.mark.parametrize(("answer", "result"), [(False, UNVERIFIED), (True, CONTACTED)])
def test_a_terminal_is_asked(store, restore, monkeypatch, answer, result):
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    monkeypatch.setattr(typer, "confirm", lambda *_, **__: answer)
    assert restore(store.archive(store.own, None), "--cloud", "lab") == result


def test_an_archive_cannot_vouch_for_itself_nor_choose_the_cloud_file(store, restore):
    store.forget_the_fingerprint()
    forged = store.archive(store.forgers, store.forgers)
    assert restore(forged) == UNVERIFIED
    assert store.written() == []
    for _ in range(2):
        assert restore(forged, "--accept-unverified") == (1, ["RESTORE-CLOUD-UNNAMED"])
    assert [each.name for each in State("lab").folder.iterdir()] == ["cloud.unverified.yaml"]
    assert not store.named.parent.exists()


def test_only_a_cloud_file_that_the_operator_names_chooses_paths(store, restore):
    archive = store.archive(store.own, store.own)
    for _ in range(2):
        assert restore(archive) == (1, ["RESTORE-CLOUD-UNNAMED"])
    assert not store.named.parent.exists()
    assert restore(archive, "--cloud", str(State("lab").cloud_file)) == CONTACTED
    assert (store.named.read_text(), store.named.stat().st_mode & 0o777) == (store.public, 0o600)
    assert State("lab").vault().password("admin") == store.own.password("admin")


def test_an_old_archive_cannot_pose_as_the_newest(store, restore):
    assert restore(store.archive(store.own, store.own, NAME.replace("2027", "2028"))) == FORGED
    assert restore(store.archive(store.own, store.own, "my copy"), "--cloud", "lab") == CONTACTED


def test_the_fingerprint_survives_a_rotation_of_the_ca_and_the_secrets(store, restore):
    before = store.own.ca()
    for phase in ("add", "switch", "retire"):
        store.own.rotate(Rotation(phase, ("ca", "admin")))
    assert before not in store.own.ca()
    assert restore(store.archive(store.own, store.own), "--cloud", "lab") == CONTACTED


def test_the_fingerprint_survives_a_ca_that_was_replaced_by_hand(store, restore):
    for name in ("ca.key", "ca.pem"):
        (store.own.folder / name).unlink()
    store.own.ca()
    assert restore(store.archive(store.own, store.own), "--cloud", "lab") == CONTACTED


def test_the_released_archive_opens_after_the_question(nines, tmp_path):
    (archive,) = RELEASED.glob("cells-*")
    command = ("restore", str(archive), "--key", str(RELEASED / "backup.key"), "--yes", "--cloud", "cells")
    assert nines(*command).codes == ["RESTORE-UNVERIFIED"]
    shutil.copytree(RELEASED / "vault", State("cells").vault_folder)
    keys = age.read_identities(RELEASED / "backup.key")
    with archive.open("rb") as file, opened(archive.name, file, keys, tmp_path) as it:
        found = origin.of_archive(it, keys)
    assert (found.own_state, "no signature" in found.doubt) == (True, True)
