"""A monitor creates no empty store beside OSDs that hold data, unless it can join another monitor."""

import socket

import pytest

from fournines.services.ceph.onhost import ceph_mon_store

UUID = "3c0f8e0e-54a1-5b0c-9d5e-7a3f1c2b4d6e"
HEADS = {
    "bluestore": f"bluestore block device\n{UUID}\n".encode(),
    "encrypted": b"LUKS\xba\xbe\0\2".ljust(24, b"\0") + UUID.encode(),
    "foreign": f"bluestore block device\n{UUID[::-1]}\n".encode(),
    "empty": bytes(512),
}


@pytest.fixture
def is_lost(tmp_path, monkeypatch):
    monkeypatch.setattr(ceph_mon_store, "HOME", str(tmp_path))

    def ask(head, *peers):
        (disk := tmp_path / "disk").write_bytes(HEADS[head])
        return ceph_mon_store.is_lost("s1", peers, {str(tmp_path / "dead"): UUID, str(disk): UUID})

    return ask


@pytest.mark.parametrize("head", HEADS)
def test_only_the_clouds_own_data_counts(is_lost, head):
    assert is_lost(head) is (head in ("bluestore", "encrypted"))


def test_it_may_join_a_monitor_that_listens(is_lost):
    with socket.socket() as peer:
        peer.bind(("127.0.0.1", 0))
        address = "{}:{}".format(*peer.getsockname())
        assert is_lost("bluestore", address)
        peer.listen()
        assert not is_lost("bluestore", address)


def test_a_monitor_with_a_store_is_not_lost(is_lost, tmp_path):
    (store := tmp_path / "mon/ceph-s1").mkdir(parents=True)
    assert is_lost("bluestore")
    ceph_mon_store.mark_done(str(store))
    assert not is_lost("bluestore")
