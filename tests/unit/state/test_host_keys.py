"""tests/bare meets real servers with these keys."""

from fournines.hosts.ssh import SshHost
from fournines.model.cloud import Ssh
from fournines.state import State, snapshot
from fournines.state.host_keys import HostKeys


def options(state):
    argv = SshHost("c1", Ssh("192.0.2.11", 22, "root", None), state.folder / "ssh").argv(["true"])
    return dict(argv[i + 1].split("=", 1) for i, word in enumerate(argv) if word == "-o")


def test_a_pinned_key_reaches_other_operators_and_a_confirmed_one_outranks_theirs(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    ann = State("ann")
    bob = State("bob")
    HostKeys(ann.folder).confirm({"c1": "ssh-ed25519 old", "c2": "ssh-ed25519 two"})
    HostKeys(ann.folder).share()
    HostKeys(bob.folder).confirm({"c1": "ssh-ed25519 new"})
    snapshot.take(ann.vault_folder, b"", (), "ann").install(bob.vault_folder)
    assert HostKeys(bob.folder).pinned() == {"c1": "ssh-ed25519 new", "c2": "ssh-ed25519 two"}
    HostKeys(bob.folder).share()
    snapshot.take(bob.vault_folder, b"", (), "bob").install(ann.vault_folder)
    assert HostKeys(ann.folder).pinned()["c1"] == "ssh-ed25519 new"


def test_the_operators_known_hosts_count_only_until_a_key_is_pinned(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    state = State("site")
    assert options(state)["StrictHostKeyChecking"] == "yes"
    assert "UserKnownHostsFile" not in options(state)
    HostKeys(state.folder).confirm({"c1": "ssh-ed25519 key"})
    HostKeys(state.folder).share()
    pinned = {"HostKeyAlias": "c1", "UserKnownHostsFile": f"{state.vault_folder}/known_hosts"}
    assert options(state).items() >= (pinned | {"GlobalKnownHostsFile": "/dev/null"}).items()
