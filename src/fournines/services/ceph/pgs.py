"""How many placement groups (PGs) each Ceph pool gets, given the OSDs. Pure functions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

TARGET_PER_OSD = 100
"""Ceph's default `mon_target_pg_per_osd`."""
_METADATA_PGS = 4
_MAX_PGS = 32768
"""Half of Ceph's default `mon_max_pool_pg_num`."""

Domain = Sequence[Sequence[float]]
"""A failure domain: for each of its hosts, the CRUSH weights of its OSDs."""


@dataclass(frozen=True, slots=True)
class Pool:
    """A pool with the cloud's size, min_size and failure domain."""

    name: str
    application: str = "rbd"
    share: float = 2
    """Expected part of the data, relative to other pools; 0: it holds only a little metadata."""
    lab_pgs: int = 4
    """Its fixed `pg_num` where the autoscaler is off."""
    keeps_own_rule: bool = False
    """Leave the pool alone if the operator gave it another CRUSH rule, e.g. for a device class."""


@dataclass(frozen=True, slots=True)
class Pgs:
    """Arguments of `ceph osd pool create`."""

    pg_num: int
    pg_num_min: int
    pg_num_max: int
    bulk: bool


def sized(pools: Iterable[Pool], domains: Sequence[Domain], copies: int) -> Mapping[str, Pgs]:
    """PGs of every pool of a cluster, by name. For up to 25 pools, and at least `copies` domains:

    - Every number is a power of two, and a pool with a larger share never has fewer PGs.
    - The fullest OSD expects at most 100 PGs, also after Ceph has recovered from the loss of any one disk, host or
      failure domain. No data pool could be doubled within that without overtaking one of a larger share.
    - The autoscaler cannot merge below the first `pg_num` or split beyond twice that. Whatever the pools hold, the
      fullest OSD so expects at most 200 PGs: `mon_max_pg_per_osd` is 250, and the rest is for CRUSH's variance and for
      pools that are added later. `pg_num_max` grows with the cluster, and the autoscaler then splits `bulk` pools.
    - `.mgr` has one PG. It is created before any OSD is in the CRUSH map, when Ceph assumes three.
    """
    pools = list(pools)
    count = {pool.name: 1 if pool.share or pool.application == "mgr" else _METADATA_PGS for pool in pools}
    left = TARGET_PER_OSD / fullest(domains, copies) - sum(count.values())
    growing = [pool for pool in pools if pool.share]
    while growing:
        pool = min(growing, key=lambda each: (count[each.name] / each.share, -each.share, each.name))
        now = count[pool.name]
        overtakes = any(other.share > pool.share and count[other.name] <= now for other in pools)
        if now > left or now >= _MAX_PGS or overtakes:
            growing.remove(pool)
        else:
            left -= now
            count[pool.name] *= 2
    return {pool.name: Pgs(n := count[pool.name], n, 2 * n, bulk=pool.share > 0) for pool in pools}


def fullest(domains: Sequence[Domain], copies: int) -> float:
    """An upper bound on the expected share of all PGs on one OSD, with any one disk, host or domain marked out."""
    totals = [sum(map(sum, domain)) for domain in domains]
    worst = 0.0
    for index, domain in enumerate(domains):
        own, others = totals[index], sorted(totals[:index] + totals[index + 1 :], reverse=True)
        largest = max(map(max, domain))
        # Without a spare domain, the replicas of a lost one are not recovered.
        cases = [(own, others[1:] if len(domains) > copies else others)]
        if rest := own - (max(map(sum, domain)) if len(domain) > 1 else largest):
            cases.append((rest, others))
        worst = max(
            worst, *(_selection_probability(left, rivals, copies) * min(1, largest / left) for left, rivals in cases)
        )
    return worst


def _selection_probability(own: float, others: Sequence[float], copies: int) -> float:
    """Upper bound on the probability that CRUSH puts a replica in a domain: it draws the largest others first."""
    missed = 1.0
    for drawn in range(copies):
        missed *= 1 - own / (own + sum(others[drawn:]))
    return 1 - missed
