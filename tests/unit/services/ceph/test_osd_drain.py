"""Room for the data of leaving OSDs, a backfill that runs out of it, and the lock meanwhile."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.cli.clouds import load
from fournines.errors import LockedError, NinesError
from fournines.events import silent
from fournines.ops.maintain import decommission
from fournines.services.ceph.onhost import ceph_retire
from fournines.services.ceph.onhost.ceph_capacity import NEARFULL, Device, Pool, shares, shortage
from fournines.services.ceph.onhost.ceph_class_changes import overload
from fournines.state import State

TIB = 1 << 40


class Racks:
    """Three racks, each with two OSDs of class hdd (0 to 5) and one of class ssd (6 to 8); a pool for each class."""

    def __init__(self, use, down=(), out=()):
        self.use, self.down, self.out = use, {*down}, {*out}
        self.group = {"up": [3, 1, 2], "acting": [0, 1, 2], "state": "active+remapped+backfilling"}

    def ask(self, *_, **__):
        return 0, None, ""

    def must(self, prefix, ids=(), **_):
        if ids:
            {"osd out": self.out.update, "osd in": self.out.difference_update}[prefix](map(int, ids))
            return None
        osds = [self._osd(each) for each in range(9)]
        racks = [{"id": -2 - n, "name": f"r{n}", "type": "rack", "children": [n, n + 3, n + 6]} for n in range(3)]
        stored, leaf = {"hdd": self.use * 2 * TIB, "ssd": 0}, {"op": "chooseleaf_firstn", "type": "rack"}
        return {
            "osd dump": {"osds": osds},
            "osd df": {"nodes": osds},
            "osd tree": {
                "nodes": [{"id": -1, "name": "default", "type": "root", "children": [-2, -3, -4]}, *racks, *osds]
            },
            "osd crush rule dump": [
                {"rule_id": it, "steps": [{"op": "take", "item_name": f"default~{it}"}, leaf]} for it in stored
            ],
            "osd pool ls": [{"pool_name": it, "crush_rule": it, "pg_num": 8, "size": 3, "type": 1} for it in stored],
            "df": {"pools": [{"name": it, "stats": {"stored": n, "bytes_used": 3 * n}} for it, n in stored.items()]},
            "pg dump": {"pg_stats": [self.group]},
        }[prefix]

    def _osd(self, n):
        up, inside = n not in self.down, n not in self.out
        return (
            {"id": n, "osd": n, "name": f"osd.{n}", "type": "osd", "device_class": "hdd" if n < 6 else "ssd"}
            | {"up": up, "in": inside, "status": "up" if up else "down", "reweight": inside, "crush_weight": 1}
            | {"kb": TIB >> 10, "kb_used": 0, "kb_used_data": 0, "kb_used_omap": 0}
        )


@pytest.mark.parametrize(
    ("cluster", "osd", "why"),
    [
        (Racks(0.42), 0, ""),
        (Racks(0.5), 0, "the hdd OSDs of rack r0 (1024 GiB) would be 100% full"),
        (Racks(0.1), 6, "only 2 racks are left for 3 replicas of the class ssd"),
        (Racks(0.1, out=[3]), 0, "only 2 racks"),
        (Racks(0.1, down=[3]), 0, "only 2 racks"),
        (Racks(0.1, down=[1, 7]), 0, ""),
    ],
)
def test_room_is_counted_for_each_rack_and_class(cluster, osd, why):
    assert why in ceph_retire.start(cluster, {osd})["refused"]
    assert (osd in cluster.out) == (not why)


@given(st.lists(st.integers(1, 50), min_size=1, max_size=6), st.integers(1, 4), st.integers(0, 60))
def test_what_is_accepted_fits_with_one_replica_in_a_domain(sizes, replicas, data):
    usable = {osd: Device("hdd", size, 0) for osd, size in enumerate(sizes)}
    pool = Pool("volumes", replicas, data, "host", "", {osd: str(osd) for osd in (*usable, 99)})
    assert shortage([pool], usable, {100}) == ""
    spare = sum(min(data, NEARFULL * size) for size in sizes) - replicas * data
    if shortage([pool], usable, {99}):
        assert len(sizes) < replicas or spare < 1e-6
    else:
        assert spare > -1e-6
        assert sum(shares(dict(enumerate(sizes)), replicas).values()) == pytest.approx(replicas)


def test_apply_waits_for_a_limited_time_and_stops_at_toofull(monkeypatch):
    monkeypatch.setattr(ceph_retire, "DRAIN_S", 0)
    ceph_retire.drain(cluster := Racks(0.1), {0})
    assert cluster.out == {0}
    cluster.group["state"] = "active+remapped+backfill_toofull"
    with pytest.raises(SystemExit, match="backfill_toofull"):
        ceph_retire.drain(cluster, {0})
    assert cluster.out == set()


@pytest.mark.parametrize(
    ("meanwhile", "error"),
    [
        (lambda it: it.group.update(acting=[3, 1, 2], state="active+clean"), ""),
        (lambda it: it.group.update(state="active+backfill_toofull"), "backfill_toofull"),
        (lambda it: it.out.clear(), "marked its OSDs in again"),
    ],
)
def test_remove_waits_without_the_lock_and_changes_only_with_it(monkeypatch, tmp_path, meanwhile, error):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    cloud, cluster, unlocked = load("lab"), Racks(0.1), []
    state = State(cloud.name)

    def ceph(_site, _host, verb):
        with contextlib.suppress(LockedError), state.lock("restore"):
            unlocked.append(verb)
            meanwhile(cluster)
        return (ceph_retire.start if verb == "out" else ceph_retire.status)(cluster, {0})

    for name, value in (("_ceph", ceph), ("_is_running", lambda *_: False), ("_POLL_S", 0)):
        monkeypatch.setattr(decommission, name, value)
    with pytest.raises(NinesError, match=error) if error else contextlib.nullcontext():
        decommission.remove("s1", lambda: (cloud, state, {"s1": object()}), silent)
    assert (unlocked, cluster.out) == (["status"], set() if error else {0})


def test_a_pool_moves_to_a_class_only_if_each_rack_has_room():
    osds = [{"id": osd, "bytes": None, "domain": f"r{osd % 3}"} for osd in range(5)]
    assert [*overload(Racks(0.4), "new", {"hdd"}, osds)] == []
    assert "1024 GiB in r2" in "".join(overload(Racks(0.5), "new", {"hdd"}, osds))
