"""Device classes, shared block.db devices, monitors on controllers, and Ceph's networks."""

from __future__ import annotations

import configparser
import json
from collections import Counter
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.deploy.agent.disks import diff_disk
from fournines.design.checks import Design, run
from fournines.errors import SpecError
from fournines.model import load
from fournines.model.networks import Subnet
from fournines.model.resources import Disk
from fournines.services import catalogue
from fournines.services.ceph import classes, pools
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.onhost import ceph_db_shares
from fournines.services.ceph.onhost.ceph_same_cluster import EXTERNAL, blocker

GOOD = (Path(__file__).parents[3] / "support/good.yaml").read_text()
DISKS = "{d1: {device: /dev/disk/by-path/a, gigabytes: 4000}, d2: {device: /dev/disk/by-path/b, gigabytes: 4000}}"
TWO_CLASSES = ("class: nvme, gigabytes: 500", *["class: hdd, gigabytes: 8000"] * 6)
DB = "db: /dev/disk/by-id/fast"


@pytest.fixture
def site(tmp_path):
    def loaded(*disks: str, ceph: str = "", times: int = -1):
        each = ", ".join(f"d{n}: {{device: /dev/disk/by-path/bay{n}, {keys}}}" for n, keys in enumerate(disks))
        text = GOOD.replace(DISKS, f"{{{each}}}", times) if disks else GOOD
        (tmp_path / "site.yaml").write_text(text.replace("{failure_domain: rack}", f"{{failure_domain: rack, {ceph}}}"))
        return load(tmp_path / "site.yaml", catalogue())

    return loaded


def findings(cloud, code):
    return [each for each in run(Design(cloud)) if each.code == code]


def test_each_pool_is_in_one_class_within_its_pg_budget(site):
    cloud = site(*TWO_CLASSES, ceph="classes: [nvme, hdd], pool_classes: {objects: hdd, backups: hdd}")
    wanted = classes.wanted_pools(cloud, pools.of(cloud))
    slow = {name for name, pool in wanted.items() if pool["rule"] == "fournines_rack_hdd"}
    assert slow == {"volumes-hdd", "backups", "default.rgw.buckets.data"}
    replicas = Counter()
    for pool in wanted.values():
        replicas[pool["rule"]] += pool["create"]["pg_num"] * pool["size"]
    # With one of a rack's two hosts lost, the other takes its replicas.
    assert 50 < replicas["fournines_rack_nvme"] / 3 <= 100
    assert 50 < replicas["fournines_rack_hdd"] / 18 <= 100


def test_a_class_has_a_backend_that_cinder_may_write(site, vault):
    cloud, cinder = site(*TWO_CLASSES, ceph="classes: [nvme, hdd]"), catalogue()["cinder"]
    conf = cinder.files(cloud, cloud.host("ctl1"), vault)["/etc/cinder/cinder.conf"]
    backends = {name: conf[name]["rbd_pool"] for name in conf["DEFAULT"]["enabled_backends"]}
    assert backends == {"ceph": "volumes", "ceph-class-nvme": "volumes-nvme", "ceph-class-hdd": "volumes-hdd"}
    (step,) = [step for step in cinder.steps(cloud, vault) if "Ceph pools" in step.name]
    wanted = json.loads(step.run.stdin)
    assert {*backends.values()} <= {*wanted["pools"]}
    assert "profile rbd pool=volumes-hdd" in wanted["users"]["client.cinder"]["caps"]["osd"]


def test_capacity_is_checked_by_class(site):
    assert not findings(site(*TWO_CLASSES, ceph="classes: [nvme, hdd], stored_gigabytes: {nvme: 400}"), "CEPH-CAPACITY")
    cloud = site(*TWO_CLASSES, ceph="classes: [nvme, hdd], stored_gigabytes: {nvme: 900, hdd: 900}")
    (found,) = findings(cloud, "CEPH-CAPACITY")
    assert (found.severity, found.loc[-1]) == ("error", "nvme")


@pytest.mark.parametrize(
    ("disks", "keys", "key"),
    [
        (TWO_CLASSES, "classes: [nvme]", "disks.d1"),
        (TWO_CLASSES, "classes: [nvme, hdd, ssd]", "class: ssd"),
        (TWO_CLASSES, "classes: [nvme, hdd], pool_classes: {vms: ssd}", "pool_classes.vms"),
        (TWO_CLASSES, "stored_gigabytes: {hdd: 1}", "stored_gigabytes.hdd"),
        (["class: a b"], "", "d0.class"),
        ([], "monitors: [10.0.0.1]", "ceph.monitors"),
        (["db_slots: 2"], "", "d0.db_slots"),
        ([f"{DB}, db_slots: 1", DB], "", "d0.db_slots"),
        ([f"{DB}, db_slots: 2", f"{DB}, db_slots: 3"], "", "d1.db_slots"),
        ([f"{DB}-part1"] * 2, "", "d1.db"),
        (["db: /dev/disk/by-path/bay1", DB], "", "d1.device"),
    ],
)
def test_refused(site, disks, keys, key):
    with pytest.raises(SpecError, match=rf"site.yaml:\d+:\d+: .*{key}"):
        site(*disks, ceph=keys)


def test_a_class_needs_every_failure_domain(site):
    with pytest.raises(SpecError, match="class: nvme` in 3 racks, not 2"):
        site("class: nvme", ceph="classes: [nvme]", times=2)


def test_disks_on_one_db_device_fail_together(site):
    cloud = site(DB, DB, "db: /dev/disk/by-id/other")
    assert [each.severity for each in findings(cloud, "DISK-DB-SHARED")] == ["note"]
    assert list(catalogue()["ceph-osd"].parts(cloud, cloud.host("sto1"))) == ["d0", "d1", "d2", "d0.db"]
    assert not findings(site(DB), "DISK-DB-SHARED")


class Here:
    """The agent's view of this machine's files."""

    def at(self, path):
        return path

    def read(self, path):
        return None


@pytest.mark.parametrize("disks", [1, 2])
def test_wipe_never_erases_a_share_or_a_siblings_whole_device(site, vault, tmp_path, disks):
    db = tmp_path / "db"
    cloud = site(*[f"db: {db}"] * disks)
    declared = catalogue()["ceph-osd"].resources(cloud, cloud.host("sto1"), vault)
    (resource,) = [each for each in declared if isinstance(each, Disk) and each.path == str(db)]

    def actions(head: str):
        db.write_text(head)
        return [each[0] for each in diff_disk(Here(), replace(resource, minimum=1, wipe=True).as_data())]

    signature = f"{ceph_db_shares.SIGNATURE}{ceph.fsid(vault)}\n"
    assert actions(f"{signature}sto1\n") == actions(ceph.osds(cloud, vault)[0].label) == []
    assert actions(f"{signature}sto2\n") == ["wipe"]


@given(gib=st.integers(64, 8000), slots=st.integers(1, 64), later=st.integers(1, 64), data=st.data())
def test_free_shares_are_those_of_the_first_division(gib, slots, later, data):
    size = (gib << 30) + 4096
    every = ceph_db_shares.free_shares(size, [], slots)
    assert (len(every), len({share.size for share in every})) == (slots, 1)
    assert every[-1].start + every[-1].size <= size - ceph_db_shares.MIB
    taken = data.draw(st.lists(st.sampled_from(every), min_size=1, unique=True))
    assert ceph_db_shares.free_shares(size, taken, later) == [share for share in every if share not in taken]


def test_monitors_and_the_admin_key_are_on_the_controllers(site, vault):
    cloud = site(ceph="role: control")
    assert [host.name for host in cloud.services["ceph-mgr"].hosts] == ["ctl1", "ctl2"]
    assert cloud.services["ceph"].hosts == cloud.having("control")
    osd = catalogue()["ceph-osd"]
    assert (
        {step.host for step in osd.steps(cloud, vault)} == {osd.ok_to_stop(cloud, cloud.host("sto1")).host} == {"ctl1"}
    )


@pytest.mark.parametrize(
    ("was", "kind", "fsid", "monitors", "refused"),
    [
        ("", "own", "one", "d,e,f", True),
        ("", "own", "one", "a,e,f", True),
        ("", "own", "one", "a,b,f", False),
        ("", "own", "one", "a,b,c,d,e", False),
        ("", "own", "two", "d,e,f", False),
        ("", "external", "two", "a,b,c", True),
        (EXTERNAL, "own", "two", "a,b,c", True),
        (EXTERNAL, "external", "one", "d,e,f", False),
    ],
)
def test_clients_stay_with_their_cluster(was, kind, fsid, monitors, refused):
    assert bool(blocker(f"{was}[global]\nfsid = one\nmon_host = a,b,c\n", kind, fsid, monitors)) == refused


def test_networks_list_the_subnets_of_racks(site, vault):
    cloud = site()
    storage = replace(cloud.networks["storage"], racks={"r2": Subnet(IPv4Network("10.21.2.0/24"), None)})
    replication = replace(cloud.networks["storage"], name="replication", cidr=IPv4Network("10.20.4.0/24"))
    cloud = replace(cloud, networks={**cloud.networks, "storage": storage, "replication": replication})
    conf = configparser.ConfigParser()
    conf.read_string(ceph.host_conf(cloud, cloud.host("sto1"), vault))
    assert conf["global"]["public_network"] == "10.20.2.0/24,10.21.2.0/24"
    assert conf["osd"]["cluster_network"] == "10.20.4.0/24"
    assert "cluster_network" not in ceph.host_conf(cloud, cloud.host("cmp1"), vault)
