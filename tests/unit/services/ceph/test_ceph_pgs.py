"""Placement groups: the invariants of `sized` on random clusters, and what `apply` does to pools."""

import errno
import json
import random
from collections import Counter
from dataclasses import replace

import pytest

from fournines.services import catalogue
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools as ceph_pools
from fournines.services.ceph.onhost import ceph_ensure
from fournines.services.ceph.pgs import Pool, fullest, sized

MON_MAX_PG_PER_OSD = 250


def cluster(rng):
    """(domains, copies): even and very uneven, by host and by rack."""
    copies, hosts, disks = rng.choice([2, 3, 3, 4, 6]), rng.choice([1, 1, 4]), rng.choice([1, 2, 12])
    sizes = rng.choice([[1], [1], [1, 4, 16]])
    count = copies + rng.choice([0, 0, 1, 2, 20])
    if rng.random() < 0.5:
        return [[[1] * disks] * hosts] * count, copies
    return [
        [[rng.choice(sizes) for _ in range(rng.randint(1, disks))] for _ in range(rng.randint(1, hosts))]
        for _ in range(count)
    ], copies


def busiest(domains, copies, rng, draws):
    """The share of all PGs on the fullest OSD, by drawing domains as CRUSH does."""
    weights, hits = [sum(map(sum, domain)) for domain in domains], Counter()
    for _ in range(draws):
        left = list(weights)
        for _ in range(min(copies, sum(map(bool, weights)))):
            # Each draw's chances, not its result: far less sampling noise.
            total = sum(left)
            hits.update({index: weight / total for index, weight in enumerate(left) if weight})
            left[rng.choices(range(len(left)), left)[0]] = 0
    return max(n / draws * max(map(max, domains[index])) / weights[index] for index, n in hits.items())


@pytest.mark.parametrize("seed", range(40))
def test_no_osd_exceeds_the_limit_with_a_host_down_whatever_the_autoscaler_does(seed):
    rng = random.Random(seed)
    domains, copies = cluster(rng)
    pools = [*ceph_pools.STANDARD, *(Pool(f"extra{n}", share=4) for n in range(rng.choice([0, 1, 12])))]
    pgs = sized(pools, domains, copies)
    first, most = sum(p.pg_num for p in pgs.values()), sum(p.pg_num_max for p in pgs.values())
    assert first * fullest(domains, copies) <= 100
    assert all(p.pg_num.bit_count() == 1 and p.pg_num_min == p.pg_num == p.pg_num_max / 2 for p in pgs.values())
    data = [pool for pool in pools if pool.share]
    assert all(pgs[a.name].pg_num >= pgs[b.name].pg_num for a in data for b in data if a.share > b.share)
    # What the mons compute before they create or split a pool; `.mgr` comes before the OSDs.
    assert most * copies / sum(len(host) for domain in domains for host in domain) <= MON_MAX_PG_PER_OSD
    assert pgs[".mgr"].pg_num == 1
    largest = max((host for domain in domains for host in domain), key=sum)
    at = next(index for index, domain in enumerate(domains) if largest in domain)
    down = [list(domain) for domain in domains]
    down[at].remove(largest)
    for state in (domains, down):
        assert most * busiest(state, copies, rng, 200) <= MON_MAX_PG_PER_OSD


@pytest.mark.parametrize(("hosts", "disks", "volumes"), [(3, 1, 32), (3, 12, 512), (10, 12, 1024), (25, 12, 4096)])
def test_large_pools_start_large(hosts, disks, volumes):
    pgs = sized(ceph_pools.STANDARD, [[[1] * disks]] * hosts, 3)
    assert (pgs["volumes"].pg_num, pgs["volumes"].bulk) == (volumes, True)
    assert (pgs["default.rgw.meta"].pg_num, pgs["default.rgw.meta"].bulk) == (4, False)
    assert 80 <= sum(p.pg_num for p in pgs.values()) * 3 / (hosts * disks) <= 100


def test_the_smallest_domain_counts_when_each_holds_a_copy():
    assert fullest([[[1]], [[1] * 12], [[1] * 12]], 3) == 1


def requested_pools(cloud, vault):
    """Pool -> its creation arguments, across all services."""
    steps = [step for name in cloud.services for step in catalogue()[name].steps(cloud, vault)]
    wanted = [json.loads(step.run.stdin) for step in steps if step.name.startswith("create the Ceph pools")]
    return {name: pool["create"] for each in wanted for name, pool in each["pools"].items()}


def test_every_pool_of_every_service_is_counted(cloud, vault):
    pools = requested_pools(replace(cloud, provider="ssh"), vault)
    assert {*pools} == {pool.name for pool in ceph_pools.STANDARD}
    assert sum(each["pg_num"] for each in pools.values()) == 99


def test_the_lab_keeps_its_small_pools(cloud, vault):
    pools = requested_pools(cloud, vault)
    larger = {"volumes": 8, "vms": 8, "default.rgw.buckets.data": 16}
    assert pools == {name: {"pg_num": larger.get(name, 4)} for name in pools}


class Mons:
    """Fake monitors with these pools, and room for `room` more PGs."""

    def __init__(self, pools=(), room=0):
        self.pools, self.room, self.created = list(pools), room, []

    def must(self, prefix, **_):
        return self.pools if prefix == "osd pool ls" else [{"rule_name": "replicated_host", "rule_id": 1}]

    def ask(self, prefix, inbuf, **words):
        if words["pg_num"] > self.room:
            return -errno.ERANGE, None, "exceeds the mon_max_pg_per_osd value of 250"
        self.created.append(words)
        return 0, None, ""


@pytest.mark.parametrize(
    ("options", "raised"),
    [({}, []), ({"pg_num_max": 16}, ["64"]), ({"pg_num_max": 64}, []), ({"pg_num_max": 512}, [])],
)
@pytest.mark.parametrize("pg_num", [8, 256])
def test_an_existing_pool_is_never_shrunk_or_recreated(pg_num, options, raised):
    now = {"pool_name": "vms", "size": 3, "min_size": 2, "crush_rule": 1, "application_metadata": {"rbd": {}}}
    create = {"pg_num": 32, "pg_num_min": 32, "pg_num_max": 64, "bulk": True}
    wanted = {"vms": {"application": "rbd", "size": 3, "min_size": 2, "create": create}}
    mons = Mons([{**now, "pg_num": pg_num, "options": options}])
    assert [command for _, _, command, _ in ceph_ensure.pools(mons, wanted, "replicated_host")] == [
        {"prefix": "osd pool set", "pool": "vms", "var": "pg_num_max", "val": value} for value in raised
    ]


CREATE = {"prefix": "osd pool create", "pg_num": 32, "pg_num_min": 32, "pg_num_max": 64}


def test_a_new_pool_takes_the_room_that_older_ones_left():
    mons = Mons(room=10)
    ceph_ensure.run(mons, "vms", CREATE, b"")
    assert mons.created == [{"pg_num": 8, "pg_num_min": 8, "pg_num_max": 64}]


def test_a_failed_command_reports_cephs_error():
    with pytest.raises(SystemExit, match=r"vms: .*ERANGE: exceeds the mon_max_pg_per_osd value of 250"):
        ceph_ensure.run(Mons(), "vms", CREATE, b"")


@pytest.mark.parametrize(
    ("gigabytes", "disks", "roles", "megabytes"),
    [
        (None, 12, (), 4096),
        (6, 1, ("control",), 896),
        (16, 1, ("control",), 4096),
        (64, 12, (), 4096),
        (64, 12, ("compute",), 2048),
        (32, 12, (), 1792),
    ],
)
def test_osd_memory_target_fits_the_host(cloud, vault, gigabytes, disks, roles, megabytes):
    metal, host = replace(cloud, provider="ssh"), cloud.host("s1")
    host = replace(host, memory_gigabytes=gigabytes, disks=host.disks[:1] * disks, roles={"storage", *roles})
    assert f"osd_memory_target = {megabytes << 20}\n" in ceph.host_conf(metal, host, vault)
    stated = replace(cloud.services["ceph"], options={"osd_memory_megabytes": 8192})
    assert ceph.osd_memory(replace(metal, services={**cloud.services, "ceph": stated}), host) == 8192
