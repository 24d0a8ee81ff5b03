"""Fernet keys are identical on every controller, rotate with the clock, and keep every valid token readable."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from cryptography.fernet import Fernet, MultiFernet
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from fournines.services.openstack.keystone import KeystoneOptions, fernet_key_count
from fournines.services.openstack.onhost.fernet_keys import keys, sync

MASTER = b"m" * 32
PERIOD = 43_200
KEEP = fernet_key_count(KeystoneOptions())
TOKEN_LIFE = 3600 + 172_800


def primary(repository_keys: dict[str, str]) -> Fernet:
    return Fernet(repository_keys[max(repository_keys, key=int)])


def readers(repository_keys: dict[str, str]) -> MultiFernet:
    return MultiFernet([Fernet(key) for key in repository_keys.values()])


@given(st.floats(1e9, 3e9), st.floats(0, TOKEN_LIFE))
def test_a_token_is_readable_for_its_whole_life(made: float, age: float):
    token = primary(keys(MASTER, made, PERIOD, KEEP)).encrypt(b"token")
    assert readers(keys(MASTER, made + age, PERIOD, KEEP)).decrypt(token) == b"token"


def test_no_option_changes_the_keys():
    """Another period would invalidate all tokens, and controllers would reject each other's during a rolling apply."""
    with pytest.raises(ValidationError):
        KeystoneOptions.model_validate({"fernet_rotation_seconds": 3600})
    longer = keys(MASTER, 1_790_000_000, PERIOD, fernet_key_count(KeystoneOptions(token_expiration_seconds=864_000)))
    assert keys(MASTER, 1_790_000_000, PERIOD, KEEP).items() < longer.items()


@given(st.floats(1e9, 3e9), st.floats(-PERIOD * 0.99, PERIOD * 0.99))
def test_controllers_whose_clocks_differ_by_less_than_a_period_read_each_other(now: float, skew: float):
    token = primary(keys(MASTER, now + skew, PERIOD, KEEP)).encrypt(b"token")
    assert readers(keys(MASTER, now, PERIOD, KEEP)).decrypt(token) == b"token"


def test_the_primary_key_changes_each_period_and_was_staged_before():
    now = 1_790_000_000
    before, after = keys(MASTER, now, PERIOD, KEEP), keys(MASTER, now + PERIOD, PERIOD, KEEP)
    assert primary(before)._signing_key != primary(after)._signing_key  # pyright: ignore[reportPrivateUsage]
    assert before["0"] == after[max(after, key=int)]


def test_sync_writes_only_what_changed_and_drops_what_is_old(tmp_path: Path):
    repository = tmp_path / "fernet-keys"
    first = keys(MASTER, 1_790_000_000, PERIOD, KEEP)
    assert set(sync(str(repository), first)) == set(first)
    assert sync(str(repository), first) == []
    later = keys(MASTER, 1_790_000_000 + PERIOD, PERIOD, KEEP)
    changed = sync(str(repository), later)
    assert {name: (repository / name).read_text() for name in os.listdir(repository)} == later
    assert len(changed) == 3  # the staged key, the new key, and the deleted oldest key
    assert {(repository / name).stat().st_mode & 0o777 for name in later} == {0o600}


def test_no_token_of_another_controller_is_refused_in_the_middle_of_a_rotation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    before = 1_790_000_000 // PERIOD * PERIOD + PERIOD - 1
    sync(str(tmp_path), keys(MASTER, before, PERIOD, KEEP))
    after = keys(MASTER, before + 1, PERIOD, KEEP)
    tokens = [primary(keys(MASTER, before, PERIOD, KEEP)).encrypt(b"old"), primary(after).encrypt(b"new")]
    readable: list[int] = []
    replace = os.replace

    def replace_and_read(source: str, target: str) -> None:
        replace(source, target)
        repository_keys = readers({path.name: path.read_text() for path in tmp_path.iterdir()})
        readable.append(sum(bool(repository_keys.decrypt(token)) for token in tokens))

    monkeypatch.setattr(os, "replace", replace_and_read)
    sync(str(tmp_path), after)
    assert readable == [2, 2]
