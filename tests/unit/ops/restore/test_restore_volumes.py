"""Cinder's restored rows against what Ceph and libvirt have."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.ops.restore.rbd import GIB, Image, Inventory
from fournines.ops.restore.sql import literal
from fournines.ops.restore.volumes import Decision, Volume, decide, snapshot_repairs

HEADER = 2068480
A, B, C = (f"{digit * 8}-0000-0000-0000-000000000000" for digit in "abc")
RESUMED = ("creating", "downloading", "deleting")
GUESTS = st.sampled_from("xy")


def volume(size=1, status="available", encrypted=False):
    return Volume("v", "v", "ceph", size, status, encrypted)


def ceph(image):
    return Inventory(100, {"ceph": {"volume-v": image}})


@settings(derandomize=True, max_examples=300, deadline=None)
@given(
    st.builds(volume, st.integers(1, 5), st.sampled_from(["available", "in-use", "error", *RESUMED]), st.booleans()),
    st.builds(lambda whole, rest: whole * GIB + rest, st.integers(0, 8), st.integers(0, GIB)),
    st.dictionaries(GUESTS, st.sampled_from(["attached", "reserved"])),
    st.sets(GUESTS),
)
def test_a_surviving_volume_is_neither_truncated_nor_deleted_nor_given_out(row, size, attachments, users):
    wanted = decide(row, ceph(Image(size)), attachments, users)
    assert wanted.size >= row.size
    assert (wanted.size + 1) * GIB >= size
    assert wanted.status not in RESUMED
    assert wanted.hazard or users <= {*attachments}
    assert not wanted.hazard or attachments or wanted.status == "maintenance"
    assert not users or wanted.status != "available"


@pytest.mark.parametrize(
    ("size", "encrypted", "listed"),
    [(GIB, False, 1), (4 * GIB, False, 4), (GIB + HEADER, True, 1), (4 * GIB, True, 4), (4 * GIB + HEADER, True, 4)],
)
def test_the_luks_header_does_not_count(size, encrypted, listed):
    assert decide(volume(encrypted=encrypted), ceph(Image(size)), {}, ()) == Decision(listed, "available")


@pytest.mark.parametrize(
    "found",
    [
        Inventory(100, {"ceph": None}),
        Inventory(100, {"ceph": {}, "ssd": {"volume-v": Image(GIB)}}),
        ceph(Image(GIB, created=101, luks=True)),
        ceph(Image(GIB, watched=True)),
    ],
)
def test_an_unreadable_retyped_or_open_volume_goes_into_maintenance(found):
    assert decide(volume(), found, {}, ()).status == "maintenance"


def test_a_deletion_resumes_only_if_the_image_is_known_to_be_gone():
    assert decide(volume(status="deleting"), Inventory(0, {"ceph": {}}), {}, ()).status == "deleting"
    assert decide(volume(status="deleting"), Inventory(0, {}), {}, ()).status == "maintenance"


def test_snapshots_follow_ceph():
    image = Image(GIB, snapshots=dict.fromkeys((f"snapshot-{A}", f"snapshot-{B}", f"volume-{C}.clone_snap"), (GIB, 5)))
    found = {each.id: each.detail for each in snapshot_repairs(volume(), image, {B: "deleting", C: "available"})}
    assert found == {
        A: "of volume v is recovered from Ceph",
        B: "is set to available: it was deleting, and is in Ceph",
        C: "is set to error: it is not in Ceph",
    }


def test_text_stays_text():
    assert (literal("g-1"), literal("'\\")) == ("'g-1'", "_utf8mb4 X'275c'")
