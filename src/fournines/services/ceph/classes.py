"""Device classes: which OSDs hold each pool.

With `services.ceph.classes`, every pool is confined to one class. A pool that spans classes would be as slow as the
slowest, and Ceph's autoscaler gives up on pools whose OSDs overlap.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import asdict, replace

from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.names import ENCRYPTED_TYPE
from fournines.model.protocols import ConfigError
from fournines.services.ceph import pools as ceph_pools
from fournines.services.ceph.onhost.ceph_rules import class_pool, rule_name
from fournines.services.ceph.options import options
from fournines.services.ceph.pgs import Domain, Pool, sized


def of_pools(cloud: Cloud) -> Mapping[str, str | None]:
    """Pool -> its device class; None in a cloud without classes."""
    chosen = options(cloud)
    named = {ceph_pools.OBJECTS.name if key == "objects" else key: name for key, name in chosen.pool_classes.items()}
    named |= {class_pool(name): name for name in chosen.classes}
    return {pool.name: named.get(pool.name, next(iter(chosen.classes), None)) for pool in ceph_pools.of(cloud)}


def hosts_of(cloud: Cloud, device_class: str | None) -> tuple[Host, ...]:
    """The storage hosts that have disks of the class, each with only those disks. None: all disks."""
    hosts = (
        replace(host, disks=tuple(disk for disk in host.disks if device_class in (None, disk.device_class)))
        for host in cloud.having("storage")
    )
    return tuple(host for host in hosts if host.disks)


def wanted_pools(cloud: Cloud, pools: Iterable[Pool]) -> Mapping[str, object]:
    """The `pools` of `onhost/ceph_ensure.py`."""
    chosen, where = options(cloud), of_pools(cloud)
    first = next(iter(chosen.classes), None)
    return {
        pool.name: {
            "application": pool.application,
            "create": _pgs(cloud, pool, where.get(pool.name, first)),
            "size": chosen.size,
            "min_size": chosen.min_size,
            "keeps_own_rule": pool.keeps_own_rule,
            **({"rule": rule_name(chosen.failure_domain, where.get(pool.name, first))} if first else {}),
        }
        for pool in pools
    }


def _pgs(cloud: Cloud, pool: Pool, device_class: str | None) -> Mapping[str, object]:
    """The PG arguments of `osd pool create`. The pools of a class share the PGs that its OSDs can hold."""
    if not cloud.profile.pg_autoscaler:
        return {"pg_num": pool.lab_pgs}
    where = of_pools(cloud)
    sharing = {each.name: each for each in (pool, *ceph_pools.of(cloud))}
    own = [each for each in sharing.values() if where.get(each.name, device_class) == device_class]
    return asdict(sized(own, _domains(cloud, device_class), options(cloud).size)[pool.name])


@per_cloud
def _domains(cloud: Cloud, device_class: str | None) -> list[Domain]:
    """Disks count as equal unless the cloud file states the size of each."""
    hosts, by_rack = hosts_of(cloud, device_class), options(cloud).failure_domain == "rack"
    known = all(disk.size for host in hosts for disk in host.disks)
    found: dict[str | None, list[list[float]]] = {}
    for host in hosts:
        weights = [float(disk.size or 1) if known else 1.0 for disk in host.disks]
        found.setdefault(host.rack if by_rack else host.name, []).append(weights)
    return list(found.values())


def validate(cloud: Cloud) -> Iterable[ConfigError]:
    """Each disk is in a listed class, and each class has a failure domain for every replica."""
    chosen = options(cloud)
    listed = f"services.ceph.classes: [{', '.join(chosen.classes)}]"
    named = {("pool_classes", str(key)): name for key, name in chosen.pool_classes.items()}
    for keys, name in (named | {("stored_gigabytes", name): name for name in chosen.stored_gigabytes}).items():
        if name not in chosen.classes:
            yield ConfigError(("services", "ceph", *keys), f"services.ceph.{'.'.join(keys)}: {name} is not in {listed}")
    for host in cloud.having("storage") if chosen.classes else ():
        for disk in host.disks:
            if disk.device_class not in chosen.classes:
                loc = ("hosts", host.name, "disks", disk.name)
                yield ConfigError(loc, f"{'.'.join(loc)}: no pool would use this disk; give it a `class` of {listed}")
    kind = chosen.failure_domain
    for name in chosen.classes:
        domains = {host.rack if kind == "rack" else host.name for host in hosts_of(cloud, name)}
        if name == ENCRYPTED_TYPE:
            yield ConfigError(("services", "ceph", "classes"), f"{listed}: {name} is a volume type; rename the class")
        elif len(domains) < chosen.size:
            yield ConfigError(
                ("services", "ceph", "classes"),
                f"{listed}: {chosen.size} replicas need disks with `class: {name}` in {chosen.size} {kind}s, not "
                f"{len(domains)}; add such disks, or remove the class",
            )
