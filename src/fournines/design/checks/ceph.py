"""Ceph replication: replica count, placement and capacity."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import replace

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._figures import number
from fournines.design.checks._formatting import listed
from fournines.model.cloud import Host
from fournines.model.disks import shared_db_devices
from fournines.services.ceph import classes
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.cluster import CephOptions
from fournines.services.instance_ha.service import blocklists

NEARFULL = 0.85
"""Disk utilization at which Ceph warns (the default `mon_osd_nearfull_ratio`)."""
_UNEVEN = 1.5
_OPTIONS = ("services", "ceph")

MIN_SIZE = Code(
    "CEPH-MIN-SIZE",
    "error",
    "Ceph accepts writes with too few replicas",
    "Ceph accepts writes while at least `min_size` replicas are up, and acknowledges a write once those have it. With "
    "min_size 1, new data may exist on a single disk, and a second failure loses acknowledged writes. In 2024, 1.57 % "
    "of disks failed (Backblaze), and recovery from a failed disk takes hours of peak load on the others. With 2 of 4, "
    "one more failure loses nothing, but either half may have accepted writes alone, and I/O then blocks until that "
    "half returns. That case is a warning.",
    "Set services.ceph.min_size to more than half of services.ceph.size: 2 of 3.",
)
MIN_ALL = Code(
    "CEPH-MIN-ALL",
    "error",
    "Ceph's min_size equals size",
    "Ceph serves an object only while `min_size` of its replicas are up. If that equals `size`, any disk failure "
    "blocks I/O on its objects until recovery finishes, and any storage host reboot blocks I/O until the host is back. "
    "Every disk and host is then a single point of failure, however many replicas there are.",
    "Set services.ceph.min_size to just more than half of services.ceph.size: 2 of 3.",
)
SIZE = Code(
    "CEPH-SIZE",
    "error",
    "two replicas are too few",
    "After one of two replicas is lost, a single read error on the other loses data. When two replicas differ, no "
    "majority shows which is correct. With min_size 2, losing either replica blocks I/O; with min_size 1, a second "
    "failure loses acknowledged writes. Ceph's default is three replicas.",
    "Set services.ceph.size to 3, with storage in at least three failure domains.",
)
NO_SPARE = Code(
    "CEPH-NO-SPARE",
    "note",
    "no spare failure domain for Ceph recovery",
    "Ceph never places two replicas in one failure domain. With as many domains as replicas, it cannot recover from "
    "the loss of a domain: all data stays degraded by one replica until the domain returns. This is common and safe "
    "for a short time, so it is a note. A failed disk is recovered onto the other disks of its domain. With "
    "`failure_domain: rack`, even with spare racks, an operator must mark a whole rack out (the default "
    "`mon_osd_down_out_subtree_limit` is `rack`).",
    "Add a storage host or rack (see services.ceph.failure_domain), or be able to replace a failed one within hours.",
)
DOMAIN = Code(
    "CEPH-DOMAIN",
    "warning",
    "Ceph replicas may share a rack",
    "With `failure_domain: host`, CRUSH places replicas on different hosts and ignores racks. If storage hosts share "
    "a rack, it may hold two or all replicas of an object. A power or switch failure in that rack then blocks I/O on "
    "those objects, or takes all their replicas offline. About 5 % of top-of-rack switches fail per year (Gill 2011).",
    "Set services.ceph.failure_domain to rack; the cloud has enough racks.",
)
CAPACITY = Code(
    "CEPH-CAPACITY",
    "error",
    "not enough Ceph capacity",
    "Each failure domain holds at most one replica of an object, so D gigabytes fit only if the sum of min(domain, D) "
    "is at least D times the replica count. Ceph warns when a disk is 85 % full (nearfull), stops backfill to it at "
    "90 % (backfillfull) and blocks all writes to the pool at 95 % (full). With spare domains, a failed domain's data "
    "is recovered onto the others and must fit there. Without a spare, a failed disk or host is recovered within its "
    "own domain, which can fill a small cluster; that case is a warning.",
    "Add disks (hosts.*.disks) or hosts, or store less (load.stored_gigabytes).",
)
UNEVEN = Code(
    "CEPH-UNEVEN",
    "warning",
    "Ceph failure domains differ greatly in size",
    "Ceph weights data and requests by the size of each domain. A large domain gets most of both, and its failure "
    "causes the longest recovery. When every domain must hold a full replica, capacity above the others' is unusable.",
    "Spread the disks evenly over the failure domains (hosts.*.disks, hosts.*.rack).",
)
UNKNOWN = Code(
    "CEPH-ROOM-UNKNOWN",
    "note",
    "Ceph capacity was not checked",
    "The cloud file gives no amount of data to store, or no disk sizes. So it is unknown whether all replicas fit, "
    "now or after the loss of a failure domain. A cluster that fills up during recovery blocks all writes.",
    "Set load.stored_gigabytes, and `gigabytes` on each disk.",
)
NO_BLOCKLIST = Code(
    "CEPH-NO-BLOCKLIST",
    "warning",
    "instance HA cannot blocklist hosts",
    "Guests are still evacuated once their host is powered off. But if `nines lost` names a host that runs, nothing "
    "cuts it off from the external Ceph, and two copies of a guest may corrupt one disk.",
    "Add services.ceph.users.instance-ha, with the mon capability \"allow r, allow command 'osd blocklist'\".",
)


class CephCheck(Check):
    name = "ceph"
    codes = (MIN_SIZE, MIN_ALL, SIZE, NO_SPARE, DOMAIN, CAPACITY, UNEVEN, UNKNOWN, NO_BLOCKLIST)

    def check(self, design: Design) -> Iterable[Finding]:
        hosts = design.hosts_of("ceph-osd")
        if design.hosts_of("instance-ha") and not blocklists(design.cloud):
            why = "instance HA has no user in the external Ceph, so only the power-off protects evacuated guests' disks"
            yield NO_BLOCKLIST.found("ceph", why, (*_OPTIONS, "users"))
        if not hosts:
            return
        options = ceph.options(design.cloud)
        domains, stored = _domains(hosts, options), design.cloud.load.stored_gigabytes
        yield from _replication(options)
        if len(options.classes) > 1:
            yield from _racks(options, hosts)
            yield from _by_class(design, options)
            return
        yield from _spare(options, domains)
        yield from _racks(options, hosts)
        if options.stored_gigabytes:
            name = next(iter(options.stored_gigabytes))
            yield from _capacity(
                options, domains, options.stored_gigabytes[name], (*_OPTIONS, "stored_gigabytes", name)
            )
        else:
            yield from _capacity(options, domains, stored, ("load", "stored_gigabytes"))


def _by_class(design: Design, options: CephOptions) -> Iterable[Finding]:
    """Each class is a cluster of its own: no pool can use the disks of another."""
    stored, key = design.cloud.load.stored_gigabytes, ("load", "stored_gigabytes")
    whole = _capacity(options, _domains(design.hosts_of("ceph-osd"), options), stored, key)
    yield from (each for each in whole if each.code == CAPACITY.code and each.severity == "error")
    for name in options.classes:
        domains = _domains(classes.hosts_of(design.cloud, name), options)
        capacity = _capacity(
            options, domains, options.stored_gigabytes.get(name), (*_OPTIONS, "stored_gigabytes", name)
        )
        for each in (*_spare(options, domains), *capacity):
            yield replace(each, subject=f"{each.subject}, class {name}")


def _replication(options: CephOptions) -> Iterable[Finding]:
    size, min_size = options.size, options.min_size
    # With size 2 a majority is both replicas, so no `min_size` is safe.
    copies = "size to 3 and min_size to 2" if size == 2 else f"min_size to {options.majority}"
    fix = f"Set services.ceph.{copies}."
    if min_size == size > 2:
        yield MIN_ALL.found(
            "ceph",
            f"I/O on an object needs all {size} replicas: any failed disk or storage host blocks it",
            (*_OPTIONS, "min_size"),
            fix=fix,
        )
    if min_size * 2 <= size:
        one = "one more failure then loses acknowledged writes"
        half = "either half of the replicas can accept writes without the other"
        yield MIN_SIZE.found(
            "ceph",
            f"writes are accepted with {min_size} of {size} replicas: {one if min_size == 1 else half}",
            (*_OPTIONS, "min_size"),
            fix=fix,
            severity="error" if min_size == 1 else "warning",
        )
    if size == 2:
        loss = "blocks I/O on its objects" if min_size == 2 else "leaves a single replica that still accepts writes"
        yield SIZE.found(
            "ceph",
            f"2 replicas have no majority: losing one {loss}, and a read error on the other loses data",
            (*_OPTIONS, "size"),
        )


def _domains(hosts: Iterable[Host], options: CephOptions) -> Mapping[str, list[Host]]:
    """Failure domain -> its storage hosts."""
    found: dict[str, list[Host]] = {}
    for host in hosts:
        # With `failure_domain: rack` the loader rejects storage hosts that have no rack.
        name = host.rack or host.name if options.failure_domain == "rack" else host.name
        found.setdefault(name, []).append(host)
    return found


def _spare(options: CephOptions, domains: Mapping[str, list[Host]]) -> Iterable[Finding]:
    if len(domains) != options.size:
        return
    kind, more = options.failure_domain, options.size - options.min_size
    effect = f"{more} more failures block I/O" if more > 1 else "the next failure blocks I/O"
    yield NO_SPARE.found(
        "ceph",
        f"{options.size} replicas in {len(domains)} {kind}s ({listed(domains)}): while one is down Ceph cannot restore "
        f"its replicas, and {effect if more else 'I/O blocks'}",
        (*_OPTIONS, "failure_domain"),
        fix=("Give the storage role to one more host" if kind == "host" else "Add storage hosts in one more rack")
        + ", or be able to repair a failed one within hours.",
    )


def _racks(options: CephOptions, hosts: Iterable[Host]) -> Iterable[Finding]:
    racks = Counter(host.rack for host in hosts if host.rack)
    if options.failure_domain != "host" or len(racks) < options.size:
        return
    worst, in_worst = max(racks.items(), key=lambda each: each[1])
    if in_worst < 2:
        return
    shared = [rack for rack, number in racks.items() if number > 1]
    together = min(in_worst, options.size)
    left = options.size - together
    if left == 0:
        effect = "some objects lose all their replicas"
    elif left < options.min_size:
        effect = f"I/O blocks on objects with only {left} of {options.size} replicas left"
    else:
        effect = f"some objects have only {left} of {options.size} replicas left"
    yield DOMAIN.found(
        f"rack {worst}" if len(shared) == 1 else f"racks {listed(shared)}",
        f"replicas are separated by host, not by rack, although the storage hosts span {len(racks)} racks: "
        f"{worst} may hold {together} replicas, and if it loses power, {effect}",
        (*_OPTIONS, "failure_domain"),
    )


def room(capacities: Iterable[float], copies: int) -> float:
    """Usable capacity with at most one replica per domain: the largest D with sum(min(c, D)) >= copies * D.

    If the k largest domains each hold a full replica, the rest must hold the other replicas:
    D <= rest / (copies - k), for every k < copies.
    """
    ordered = sorted(capacities, reverse=True)
    return min(sum(ordered[k:]) / (copies - k) for k in range(copies))


def _capacity(
    options: CephOptions, domains: Mapping[str, list[Host]], stored: int | None, key: tuple[str, ...]
) -> Iterable[Finding]:
    """`key` is where the cloud file states `stored`."""
    size, kind = options.size, options.failure_domain
    hosts = [host for each in domains.values() for host in each]
    undeclared = [host.name for host in hosts if any(disk.size is None for disk in host.disks)]
    if stored is None or undeclared:
        missing = [*([".".join(key)] if stored is None else [])]
        missing += [f"`gigabytes` on the disks of {listed(undeclared)}"] if undeclared else []
        yield UNKNOWN.found(
            "ceph",
            f"could not check whether all replicas fit; missing: {'; '.join(missing)}",
            key[:-1] if stored is None else ("hosts", undeclared[0], "disks"),
            fix=f"Set {'.'.join(key)}, and `gigabytes` on each disk.",
        )
    if undeclared:
        return
    sizes = {name: sum(disk.size or 0 for host in each for disk in host.disks) / 1e9 for name, each in domains.items()}
    yield from _uneven(options, sizes)
    if stored is None:
        return
    largest = max(sizes, key=lambda name: sizes[name])
    smallest = min(sizes, key=lambda name: sizes[name])
    if len(sizes) > size:
        left = {name: each for name, each in sizes.items() if name != largest}
        fits = NEARFULL * room(left.values(), size)
        where = f"if {kind} {largest} ({number(sizes[largest])} GB) fails, the other {len(left)} can hold"
    else:
        fits = NEARFULL * room(sizes.values(), size)
        where = f"each of the {len(sizes)} {kind}s needs a full replica, and {smallest} can hold"
    if stored > fits:
        yield CAPACITY.found(
            f"{kind} {largest if len(sizes) > size else smallest}",
            f"{stored} GB must be stored with {size} replicas: {where} {number(fits)} GB of data at 85 % full; "
            "beyond that recovery stalls, and at 95 % Ceph blocks all writes",
            key,
        )
    elif len(sizes) == size:
        yield from _capacity_within_domain(options, domains, sizes, stored, key)


def _capacity_within_domain(
    options: CephOptions,
    domains: Mapping[str, list[Host]],
    sizes: Mapping[str, float],
    stored: int,
    key: tuple[str, ...],
) -> Iterable[Finding]:
    """Without a spare domain, a failed host or disk is recovered onto the rest of its own domain."""
    left: dict[str, tuple[float, str]] = {}
    for name, hosts in domains.items():
        parts = (
            {f"host {host.name}": sum(disk.size or 0 for disk in host.disks) / 1e9 for host in hosts}
            if len(hosts) > 1
            else _failing_together(hosts[0])
        )
        if len(parts) > 1:
            lost = max(parts, key=lambda part: parts[part])
            left[name] = NEARFULL * (sizes[name] - parts[lost]), lost
    if not left:
        return
    worst = min(left, key=lambda name: left[name][0])
    fits, lost = left[worst]
    if stored > fits:
        kind = options.failure_domain
        yield CAPACITY.found(
            f"{kind} {worst}",
            f"each of the {len(sizes)} {kind}s holds a replica of all {stored} GB: if {lost} fails, Ceph recovers onto "
            f"the rest of {worst}, which can hold {number(fits)} GB at 85 % full; it fills up, and at 95 % Ceph blocks "
            "all writes",
            key,
            severity="warning",
        )


def _failing_together(host: Host) -> Mapping[str, float]:
    """Each device of the host -> the gigabytes that are lost with it."""
    groups = {f"db device {path}": disks for path, disks in shared_db_devices(host.disks).items()}
    groups |= {f"disk {disk.name}": [disk] for disk in host.disks if not any(disk in each for each in groups.values())}
    return {f"{name} of {host.name}": sum(disk.size or 0 for disk in disks) / 1e9 for name, disks in groups.items()}


def _uneven(options: CephOptions, sizes: Mapping[str, float]) -> Iterable[Finding]:
    kind, mean = options.failure_domain, sum(sizes.values()) / len(sizes)
    large = [name for name, size in sizes.items() if size > _UNEVEN * mean]
    small = [name for name, size in sizes.items() if size * _UNEVEN < mean]
    if not large and not small:
        return
    odd = large or small
    idle = sum(sizes.values()) - options.size * room(sizes.values(), options.size)
    lost = f", and {number(idle)} of {number(sum(sizes.values()))} GB are unusable with {options.size} replicas"
    yield UNEVEN.found(
        f"{kind} {odd[0]}" if len(odd) == 1 else f"{kind}s {listed(odd)}",
        f"{odd[0]} has {number(sizes[odd[0]])} GB, while the average {kind} has {number(mean)} GB: "
        + ("it gets most requests, and its failure causes the longest recovery" if large else "it fills up first")
        + (lost if idle > 1 else ""),
        ("hosts",),
    )
