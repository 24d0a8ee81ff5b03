"""Real hosts get a recovery key and backups by default. The hosts are folders, with the real on-host programs."""

import json
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from backup_job import new_key

from fournines.cli import build
from fournines.cli.clouds import load
from fournines.deploy import hardware, shared_state
from fournines.errors import NinesError
from fournines.events import silent
from fournines.hosts import fleet as fleets
from fournines.model import find_cloud
from fournines.ops.maintain.site import Site
from fournines.ops.offsite.job import Job
from fournines.programs import on_host
from fournines.services.backup import service as backup
from fournines.services.backup.options import recipients
from fournines.state import State, age, recovery_key, snapshot

BUILT = (1, ["ERROR"])


@dataclass
class FolderHost:
    name: str
    root: Path
    up: bool = True

    def argv(self, command):
        if not self.up:
            return ["sh", "-c", "echo no route to host >&2; exit 255"]
        if tuple(command[:4]) == backup.COMMAND:
            command = ("python3", "-Ic", on_host("database_backup.py"), str(self.root / "settings"), *command[4:])
        return ["env", f"NINES_ROOT={self.root}", sys.executable, *command[1:]]


@pytest.fixture
def file(tmp_path):
    (tmp_path / "bmc").write_text("secret\n")
    text = find_cloud("metal-example").read_text().replace("/etc/fournines/bmc-password", str(tmp_path / "bmc"))
    (tmp_path / "metal.yaml").write_text(text)
    return tmp_path / "metal.yaml"


@pytest.fixture
def hosts(nines, file, tmp_path, monkeypatch):
    """A build stores the state on them, and ends with BUILT."""
    found = {host.name: FolderHost(host.name, tmp_path / host.name) for host in load(str(file)).hosts}

    def publish(cloud, state, *_, **__):
        state.vault().ca()
        state.vault().password("admin")
        shared_state.publish(cloud, state, found)
        raise NinesError("built")

    monkeypatch.setattr(fleets, "fleet", lambda *_, **__: found)
    monkeypatch.setattr(hardware, "gather", lambda cloud, *_: cloud)
    monkeypatch.setattr(build, "build", publish)
    monkeypatch.setattr("fournines.cli.bring_up.bring_up", publish)
    return found


@pytest.fixture
def run(nines, file, hosts):
    def run(*words):
        result = nines(*map(str, words), "--cloud", str(file))
        return result.code, result.codes

    return run


def test_only_real_hosts_have_backups_by_default():
    assert ["backup" in load(name).services for name in ("metal-example", "two-controllers", "lab")] == [
        True,
        True,
        False,
    ]


@pytest.mark.parametrize("verb", ["up", "apply"])
@pytest.mark.needs("age")
def test_real_hosts_are_not_changed_without_a_recovery_key(run, file, tmp_path, verb):
    key = tmp_path / "recovery.key"
    assert run(verb) == run(verb, "--accept", "BACKUP-NONE") == (1, ["RECOVERY-KEY-MISSING"])
    assert run(verb, "--recovery-key", key) == BUILT
    written = key.read_text()
    assert run(verb, "--recovery-key", key) == BUILT
    assert (key.read_text(), key.stat().st_mode & 0o777) == (written, 0o600)
    public = subprocess.check_output(["age-keygen", "-y", key], text=True).strip()
    assert recipients(load(str(file)), State("metal").vault()) == [public]
    assert not any(b"AGE-SECRET" in each.read_bytes() for each in State("metal").vault_folder.iterdir())
    key.unlink()
    assert run(verb) == BUILT
    assert run(verb, "--recovery-key", key) == (1, ["RECOVERY-KEY-UNUSABLE"])


def test_the_cloud_file_can_decline(run, file):
    file.write_text(file.read_text() + "accept: {BACKUP-NONE: a trial}\n")
    assert "backup" not in load(str(file)).services
    assert run("up") == BUILT


@pytest.mark.needs("age", "ssh-keygen")
def test_an_existing_key_replaces_the_recovery_key_and_an_unsuitable_file_does_not(run, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "id"], check=True)
    for unsuitable in (tmp_path / "id", tmp_path, tmp_path / "no/folder", State("metal").folder / "key"):
        assert run("apply", "--recovery-key", unsuitable) == (1, ["RECOVERY-KEY-UNUSABLE"])
    for name in ("first", "second"):
        public = new_key(tmp_path / name)
        assert run("apply", "--recovery-key", tmp_path / name) == BUILT
        assert recovery_key.recipient(State("metal").vault_folder) == public
    (identity,) = age.read_identities(tmp_path / "second")
    assert identity.vaults == (("metal", snapshot.local_fingerprint(State("metal").vault_folder)),)


@pytest.fixture
def lost(run, tmp_path):
    """The admin password of a cloud whose operator's machine is lost. The file `key` remains."""
    run("up", "--recovery-key", tmp_path / "key")
    password = State("metal").vault().password("admin")
    shutil.rmtree(tmp_path / "state")
    (tmp_path / "bmc").unlink()
    return password


@pytest.mark.needs("age")
def test_a_new_machine_gets_the_vault_without_any_controller(run, hosts, file, lost, tmp_path):
    for host in load(str(file)).having("control"):
        hosts[host.name].up = False
    new_key(tmp_path / "other")
    assert run("restore", "--vault", "--key", tmp_path / "other") == (1, ["BACKUP-KEY-WRONG"])
    assert run("restore", "--vault", "--key", tmp_path / "key", "--dry-run") == (0, [])
    assert not State("metal").vault().used
    assert run("restore", "--vault", "--key", tmp_path / "key") == (0, [])
    assert (State("metal").vault().password("admin"), (tmp_path / "bmc").read_text()) == (lost, "secret\n")
    for host in hosts.values():
        host.up = True
    assert run("apply") == BUILT


def test_a_state_that_a_host_forged_is_not_installed(run, hosts, lost, tmp_path):
    (identity,) = age.read_identities(tmp_path / "key")
    forger = State("forger")
    forger.vault().ca()
    for serial in range(3):
        state = snapshot.take(forger.vault_folder, b"%d" % serial, [], "a storage host")
    (hosts["sto1"].root / "var/lib/fournines/state.tar.age").write_bytes(state.seal([identity.recipient]))
    (tmp_path / "bare").write_text((tmp_path / "key").read_text().partition(age.VAULT_COMMENT)[0])
    assert run("restore", "--vault", "--key", tmp_path / "bare", "--accept-unverified") == (1, ["RESTORE-FOREIGN"])
    hosts["sto1"].up = False
    assert run("restore", "--vault", "--key", tmp_path / "bare", "--yes") == (1, ["RESTORE-UNVERIFIED"])
    hosts["sto1"].up = True
    assert run("restore", "--vault", "--key", tmp_path / "key") == (0, [])
    assert State("metal").vault().password("admin") == lost


@pytest.mark.needs("age")
def test_a_store_that_was_not_read_is_never_listed_as_empty(nines, run, hosts, file):
    unreadable = (5, ["BACKUP-STORE-UNREADABLE"])
    for host in hosts.values():
        (host.root / "etc").mkdir(parents=True)
        (host.root / "settings").write_text(json.dumps({"cloud": "metal", "host": "h", "folder": f"{host.root}/b"}))
    assert run("backup", "--list") == (0, [])

    (hosts["ctl2"].root / "etc/fstab").write_text(f"nas:/backups {hosts['ctl2'].root}/b nfs defaults 0 0\n")
    done = nines("backup", "--list", "--cloud", str(file))
    assert ((done.code, done.codes), done.out) == (unreadable, "")
    assert "is not mounted" in done.err
    assert "to do:" in done.err
    new_key(key := file.with_name("key"))
    assert run("restore", "latest", "--key", key) == unreadable

    (hosts["ctl1"].root / "b").mkdir()
    (hosts["ctl1"].root / "b/metal-20270101T020000Z-ctl1.tar.age").touch()
    done = nines("backup", "--list", "--json", "--cloud", str(file))
    listed = json.loads(done.out)
    assert ((done.code, done.codes), len(listed["archives"]), listed["unread"]) == (unreadable, 1, ["ctl2"])


def test_an_unreachable_off_site_store_is_named_with_a_remedy(hosts, file):
    hosts["ctl1"].up = False
    site = Site(load(str(file)), hosts, State("metal").vault(), silent)
    with pytest.raises(NinesError, match="cannot list the recovery points: no route to host") as caught:
        Job(site, "ctl1").points()
    assert (caught.value.code, "services.offsite" in caught.value.remedy) == ("OFFSITE-FAILED", True)
