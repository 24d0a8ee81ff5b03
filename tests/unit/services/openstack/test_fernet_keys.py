"""Fernet keys: alike on every controller, rotated by the clock, never leaving a token unreadable."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from cryptography.fernet import Fernet, MultiFernet
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from fournines.services.openstack.keystone import KeystoneOptions, fernet_keep
from fournines.services.openstack.onhost.fernet_keys import keys, sync

MASTER = b"m" * 32
PERIOD = 43_200
KEEP = fernet_keep(KeystoneOptions())
TOKEN_LIFE = 3600 + 172_800


def primary(held: dict[str, str]) -> Fernet:
    return Fernet(held[max(held, key=int)])


def readers(held: dict[str, str]) -> MultiFernet:
    return MultiFernet([Fernet(key) for key in held.values()])


@given(st.floats(1e9, 3e9), st.floats(0, TOKEN_LIFE))
def test_a_token_is_readable_for_its_whole_life(made: float, age: float):
    token = primary(keys(MASTER, made, PERIOD, KEEP)).encrypt(b"token")
    assert readers(keys(MASTER, made + age, PERIOD, KEEP)).decrypt(token) == b"token"


def test_no_option_changes_what_keys_there_are():
    """With another period every token would be refused, and controllers that are changed one by one would refuse each
    other's."""
    with pytest.raises(ValidationError):
        KeystoneOptions.model_validate({"fernet_rotation_seconds": 3600})
    longer = keys(MASTER, 1_790_000_000, PERIOD, fernet_keep(KeystoneOptions(token_expiration_seconds=864_000)))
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
    assert len(changed) == 3  # the staged one, the new one, the oldest gone
    assert {(repository / name).stat().st_mode & 0o777 for name in later} == {0o600}


def test_no_token_of_another_controller_is_refused_in_the_middle_of_a_rotation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    before = 1_790_000_000 // PERIOD * PERIOD + PERIOD - 1
    sync(str(tmp_path), keys(MASTER, before, PERIOD, KEEP))
    after = keys(MASTER, before + 1, PERIOD, KEEP)
    tokens = [primary(keys(MASTER, before, PERIOD, KEEP)).encrypt(b"old"), primary(after).encrypt(b"new")]
    looks: list[int] = []
    replace = os.replace

    def looked_at(source: str, target: str) -> None:
        replace(source, target)
        held = readers({path.name: path.read_text() for path in tmp_path.iterdir()})
        looks.append(sum(bool(held.decrypt(token)) for token in tokens))

    monkeypatch.setattr(os, "replace", looked_at)
    sync(str(tmp_path), after)
    assert looks == [2, 2]
