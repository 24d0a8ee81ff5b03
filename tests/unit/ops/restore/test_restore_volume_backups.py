"""Cinder's restored backups against the images of their pool."""

import pytest

from fournines.ops.restore.rbd import GIB, Image
from fournines.ops.restore.volume_backups import Backup, repairs, stored

A, B, C = (f"{digit * 8}-0000-0000-0000-000000000000" for digit in "abc")
BASE = "volume-v.backup.base"
SINCE = 100


def outcome(known, pool):
    """Backup -> (whether it is set to error, whether it needs the operator)."""
    return {each.id: (bool(each.sql), each.needs_operator) for each in repairs(known, pool, SINCE)}


def test_a_backup_is_gone_with_its_snapshot_although_its_image_stays():
    pool = {f"volume-v.backup.{A}": Image(GIB, snapshots={f"backup.{B}.snap.1.5": (GIB, 1)})}
    pool[f"volume-w.backup.{C}"] = Image(GIB)
    known = [Backup(A, "available", "v"), Backup(B, "available", "v"), Backup(C, "available", "w")]
    assert outcome(known, pool) == {A: (True, False)}


@pytest.mark.parametrize("snapshots", [{}, {"backup.offsite.snap.1": (GIB, 1)}])
def test_the_backup_of_a_snapshot_is_intact(snapshots):
    known = [Backup(A, "available", "v", "s")]
    pool = {BASE: Image(GIB, 99, snapshots)}
    assert (outcome(known, pool), stored(known, pool)) == ({}, {A: BASE})


def test_it_is_gone_with_its_image():
    assert outcome([Backup(A, "available", "v", "s")], {"volume-w.backup.base": Image(GIB)}) == {A: (True, False)}


def test_a_newer_image_is_reported_and_not_called_lost():
    assert outcome([Backup(A, "available", "v", "s")], {BASE: Image(GIB, 101)}) == {A: (False, True)}


def test_an_unknown_one_is_listed_by_its_image():
    assert stored([], {BASE: Image(GIB)}) == {BASE: BASE}


def test_a_failed_second_one_is_not_listed_as_gone():
    known = [Backup(A, "available", "v", "s"), Backup(B, "error", "v", "t")]
    assert stored(known, {BASE: Image(GIB)}) == {A: BASE, B: BASE}


@pytest.mark.parametrize("status", ["available", "creating", "deleting"])
def test_no_deletion_is_resumed_or_advised_that_would_erase_it(status):
    known = [Backup(A, "available", "v", "s"), Backup(B, status, "v")]
    assert outcome(known, {BASE: Image(GIB)}) == {B: (True, True)}


def test_any_other_deletion_resumes():
    assert outcome([Backup(A, "deleting", "v")], {}) == {}
