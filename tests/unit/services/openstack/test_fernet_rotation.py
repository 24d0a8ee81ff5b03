"""The Fernet secret's rotation, from the vault to the controllers' key repositories."""

import datetime as dt
import itertools
import os
import subprocess
import sys

import pytest
from cryptography.fernet import Fernet, InvalidToken, MultiFernet

from fournines.model.resources import File
from fournines.services.openstack import keystone_keys
from fournines.services.openstack.onhost.fernet_keys import is_current, repository_keys, sync
from fournines.state import Vault

NOW, PERIOD, KEEP, TOKEN_LIFE = 1_790_000_000, 43_200, keystone_keys.key_count(3600), 3600 + 172_800


def files(vault):
    return {each.path: each.content for each in keystone_keys.resources(vault, KEEP) if isinstance(each, File)}


def master(vault):
    return files(vault)["/etc/keystone/fernet-master"].splitlines()


def phases(vault, now=NOW):
    """Enters each phase of a rotation, and yields the file."""
    added = vault.rotation().added(["fernet"], dt.datetime.fromtimestamp(now, dt.UTC))
    retired = added.switched().with_grace(now, keystone_keys.grace_end(now, 3600)).retired([])
    for rotation in (added, added.switched(), retired, retired.with_grace(now, 0).retired([]).finished()):
        vault.rotate(rotation)
        yield master(vault)


def as_keystone(keys):
    return MultiFernet([Fernet(keys[name]) for name in sorted(keys, key=int, reverse=True)])


def controller(lines, now=NOW):
    return as_keystone(repository_keys(lines, now, PERIOD, KEEP))


@pytest.fixture
def own(tmp_path):
    master(vault := Vault(tmp_path / "vault"))
    return vault


@pytest.mark.parametrize("skew", [0, PERIOD - 1, 1 - PERIOD])
def test_controllers_one_phase_apart_read_each_other(own, skew):
    states = [master(own), *phases(own), *phases(own, NOW + 60)]
    for pair in itertools.pairwise(states):
        for issuer, reader in itertools.product(pair, repeat=2):
            assert controller(reader).decrypt(controller(issuer, NOW + skew).encrypt(b"token")) == b"token"
    assert controller(states[-1]).decrypt(controller(states[0]).encrypt(b"first")) == b"first"
    with pytest.raises(InvalidToken):
        controller(states[0]).decrypt(controller(states[2]).encrypt(b"token"))


@pytest.mark.parametrize("now", [NOW, NOW // PERIOD * PERIOD, NOW // PERIOD * PERIOD - 1])
def test_the_old_secret_outlasts_its_tokens_and_then_ends_by_itself(own, now):
    old = master(own)
    *_, new = phases(own, now)
    assert controller(new, now + TOKEN_LIFE).decrypt(controller(old, now).encrypt(b"token")) == b"token"
    end = keystone_keys.grace_end(now, 3600)
    with pytest.raises(InvalidToken):
        controller(new, end).decrypt(controller(old, end).encrypt(b"forged"))
    *_, later = phases(own, end)
    assert old[0] not in "".join(later)


def test_retiring_ends_it_at_once_and_restarts_gateways_again(own):
    old, markers = master(own), [keystone_keys.restart_markers(own)]
    markers += [keystone_keys.restart_markers(own) for _ in itertools.chain(phases(own), phases(own, NOW + 60))]
    own.rotate(own.rotation().without_grace())
    markers.append(keystone_keys.restart_markers(own))
    restarts = [before != after for before, after in itertools.pairwise(markers)]
    assert restarts == [*(False, False, True, False) * 2, True]
    with pytest.raises(InvalidToken):
        controller(master(own)).decrypt(controller(old).encrypt(b"token"))


def test_a_keystone_that_listed_the_keys_before_a_change_reads_every_token(own, tmp_path, monkeypatch):
    repository, old = tmp_path / "keys", master(own)
    added, switched, retired, _ = phases(own)
    tokens = [controller(each).encrypt(b"token") for each in (old, switched)]
    sync(str(repository), repository_keys(added, NOW, PERIOD, KEEP))
    listed, replace, read = os.listdir(repository), os.replace, []

    def replace_and_read(source, target):
        replace(source, target)
        keystone = as_keystone({name: (repository / name).read_text() for name in listed})
        read.extend(keystone.decrypt(token) for token in tokens)

    monkeypatch.setattr(os, "replace", replace_and_read)
    for lines in (switched, retired):
        assert not is_current(str(repository), lines, PERIOD)
        sync(str(repository), repository_keys(lines, NOW, PERIOD, KEEP))
        assert is_current(str(repository), lines, PERIOD)
    assert len(read) == 2 * (KEEP + 1)


def test_the_installed_program_checks_what_it_derives(own, tmp_path):
    def run(last):
        argv = (sys.executable, "-IS", program, secrets, tmp_path / "keys", str(PERIOD), last)
        return subprocess.run(argv, capture_output=True, check=False).returncode

    program, secrets = tmp_path / "program.py", tmp_path / "master"
    program.write_text(files(own)["/usr/local/lib/fournines/fernet_keys.py"])
    secrets.write_text("\n".join(next(phases(own))))
    assert [run("check"), run(str(KEEP)), run("check")] == [1, 0, 0]


def test_each_controller_derives_its_keys_only_in_a_cloud_that_rotates(cloud, own):
    assert list(keystone_keys.steps(cloud, own)) == []
    for _ in phases(own):
        assert [step.host for step in keystone_keys.steps(cloud, own)] == ["c1", "c2", "c3"]
