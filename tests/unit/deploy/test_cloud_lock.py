"""The lock in the cloud and the shared state, with the real host program in a folder for each host."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from running_lab import wait_until

from fournines.cli.clouds import load
from fournines.deploy import lock, shared_state
from fournines.deploy.lock import cloud_lock, held, recovery_lock
from fournines.errors import HostError, LockedError
from fournines.state import State, snapshot


@dataclass
class FolderHost:
    name: str
    root: Path
    up: bool = True

    def argv(self, command):
        if not self.up:
            raise HostError(self.name, "is off")
        return ["env", f"NINES_ROOT={self.root}", sys.executable, *command[1:]]

    terminal = argv


@pytest.fixture
def cloud():
    return load("metal-example")


@pytest.fixture
def fleet(cloud, tmp_path):
    return {host.name: FolderHost(host.name, tmp_path / host.name) for host in cloud.hosts}


@pytest.fixture
def operator(cloud, tmp_path, monkeypatch):
    """Switches to that operator's state folder."""

    def become(name):
        monkeypatch.setenv("NINES_STATE", str(tmp_path / name))
        return State(cloud.name)

    return become


def is_free(hosts):
    try:
        with held(hosts, "second", "cloud"):
            return True
    except LockedError:
        return False


def test_a_second_operator_is_refused_and_told_who_holds_the_lock(cloud, fleet, operator):
    with cloud_lock(cloud, operator("ann"), fleet, "apply"):
        with pytest.raises(LockedError) as caught, cloud_lock(cloud, operator("bob"), fleet, "update"):
            pass
        assert f"nines apply (pid {os.getpid()}) by " in caught.value.message
    with cloud_lock(cloud, operator("bob"), fleet, "update"):
        pass


def test_one_recovery_at_a_time_runs_beside_an_update(cloud, fleet, operator):
    with contextlib.ExitStack() as update:
        update.enter_context(cloud_lock(cloud, operator("ann"), fleet, "update"))
        with recovery_lock(cloud, operator("bob"), fleet, "lost g1", ["g1"]):
            with (
                pytest.raises(LockedError, match="lost g1"),
                recovery_lock(cloud, operator("ann"), fleet, "power on g1", ["g1"]),
            ):
                pass
            update.close()
            with pytest.raises(LockedError, match="lost g1"), cloud_lock(cloud, operator("ann"), fleet, "up"):
                pass


@pytest.mark.parametrize(
    "purpose", ["restore", "drill power-loss", "down", "up", "power off g1", "remove g1", "future"]
)
def test_a_recovery_waits_for_runs_that_switch_hosts(cloud, operator, purpose):
    state = operator("ann")
    with state.lock(purpose), pytest.raises(LockedError), recovery_lock(cloud, state, {}, "power on g1", ["g1"]):
        pass
    assert lock.admits(f"nines {purpose} (pid 1)", ["g2"]) == (purpose == "remove g1")


def test_one_host_in_common_is_enough_and_a_refused_run_releases_the_others(fleet):
    one, two, three = list(fleet.values())[:3]
    with held([one, two, replace(three, up=False)], "first", "cloud"):
        assert not is_free([replace(one, up=False), two, three])
        assert is_free([three])


def test_a_killed_run_leaves_no_lock(fleet):
    host = next(iter(fleet.values()))
    script = (
        "import sys, time, types; from fournines.deploy.lock import held\n"
        "host = types.SimpleNamespace(name='h', argv=lambda command: [*sys.argv[1:], *command[1:]])\n"
        "with held([host], 'first', 'cloud'): print(flush=True); time.sleep(200)"
    )
    with subprocess.Popen([sys.executable, "-c", script, *host.argv(["python3"])], stdout=subprocess.PIPE) as first:
        first.stdout.readline()
        free_before = is_free([host])
        first.kill()
    assert (free_before, is_free([host])) == (False, True)


def test_a_host_that_returns_is_locked_again(fleet, monkeypatch):
    monkeypatch.setattr(lock, "RENEW_S", 0.05)
    host = replace(next(iter(fleet.values())), up=False)
    file = host.root / "run/fournines-cloud.lock"
    with held([host], "first", "cloud"):
        host.up = True
        wait_until(lambda: file.exists() and file.read_text() == "first", "the lock")
        assert not is_free([host])


def test_a_run_that_has_lost_the_lock_is_interrupted(fleet, monkeypatch):
    monkeypatch.setattr(lock, "RENEW_S", 0.05)
    host, signals = replace(next(iter(fleet.values())), up=False), []
    before = signal.signal(signal.SIGINT, lambda *_: signals.append(time.time()))
    try:
        with held([host], "first", "cloud"), held([replace(host, up=True)], "second", "cloud"):
            host.up = True
            wait_until(lambda: bool(signals), "SIGINT")
    finally:
        signal.signal(signal.SIGINT, before)


def test_a_copy_of_the_vault_gets_the_other_operators_changes(cloud, fleet, operator, tmp_path):
    ann = operator("ann")
    ann.vault().ca()
    shutil.copytree(tmp_path / "ann", tmp_path / "bob")
    secret, osd = ann.vault().password("added"), ann.vault().number("osd", "new disk", first=7)
    shared_state.publish(cloud, ann, fleet)
    assert not any(secret.encode() in path.read_bytes() for path in tmp_path.glob("*/var/lib/fournines/*"))
    # Only hosts other than the controllers are left.
    for host in cloud.having("control"):
        shutil.rmtree(fleet[host.name].root)

    bob = operator("bob")
    unused = bob.vault().password("added")
    with cloud_lock(cloud, bob, fleet, "apply"):
        assert (bob.vault().password("added"), bob.vault().number("osd", "new disk")) == (secret, osd)
        assert bob.cloud_file.read_bytes() == cloud.source != b""
        assert unused in (bob.folder / "vault.0/secrets.json").read_text()
        second = bob.vault().password("second")
        shared_state.publish(cloud, bob, fleet)

    with cloud_lock(cloud, operator("ann"), fleet, "plan"):
        assert ann.vault().password("second") == second
        assert snapshot.local_version(ann.vault_folder).serial == 2


def test_an_older_state_or_one_of_another_vault_replaces_nothing(cloud, fleet, operator):
    ann = operator("ann")
    ann.vault().ca()
    shared_state.publish(cloud, ann, fleet)
    newer = ann.vault().password("newer")
    shared_state.publish(cloud, ann, fleet, without=shared_state.state_hosts(cloud))
    with cloud_lock(cloud, ann, fleet, "plan"):
        assert ann.vault().password("newer") == newer
    own = operator("stranger").vault().ca()
    with cloud_lock(cloud, operator("stranger"), fleet, "plan"):
        assert operator("stranger").vault().ca() == own
