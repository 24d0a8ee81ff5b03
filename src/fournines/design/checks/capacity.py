"""Capacity: headroom to evacuate a failed compute host or rack, and memory for the controllers' daemons."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._figures import number
from fournines.design.checks._formatting import listed
from fournines.design.predict.headroom import Resource, guest_resources
from fournines.model.cloud import Cloud, Host
from fournines.services.memory import used_megabytes

_SERVICE = "nova-compute"

GUESTS = Code(
    "CAPACITY-GUESTS",
    "error",
    "not enough capacity to evacuate a host or rack",
    "Nova schedules guests by cores times `cpu_allocation_ratio`, and by memory minus the host's reserved memory. "
    "Dedicated CPUs and huge pages are never overcommitted. "
    "Guests of a failed host or rack can be evacuated only to hosts with free capacity by that measure. The rest stay "
    "down until the hardware is repaired, which takes hours to days. Reserve enough headroom for the largest host or "
    "rack. Enough total capacity is necessary but not sufficient, since a large guest needs it on a single host. If "
    "any one host can be evacuated but a whole rack cannot, this is a warning: racks fail far less often.",
    "Add compute hosts, spread them evenly over the racks, or run fewer guests (load.guest_vcpus, "
    "load.guest_memory_gigabytes). Raising services.nova-compute.cpu_allocation_ratio fits more vCPUs, but slows all "
    "of them.",
)
ONE_COMPUTE = Code(
    "CAPACITY-ONE-COMPUTE",
    "warning",
    "only one compute host",
    "Guests of a failed compute host can only restart on another one. With a single compute host in the cloud, or in "
    "the availability zone that a user chose, every failure and every maintenance is an outage for all its guests. A "
    "host's hardware fails about once a year, and repair takes from 100 minutes to days (Nguyen 2014).",
    "Give the compute role to a second host, in another rack.",
)
DAEMONS = Code(
    "CAPACITY-DAEMONS",
    "error",
    "a controller's daemons exceed its memory",
    "The database fills its buffer pool within days or weeks. A host with too little memory then runs out, typically "
    "under peak load, and the OOM killer kills the largest process: the database. All controllers have the same "
    "settings, so they reach that point at about the same time. For OSDs on storage hosts, see DISK-MEMORY.",
    "Add memory to the host, or lower services.galera.buffer_pool_megabytes.",
)
UNKNOWN = Code(
    "CAPACITY-UNKNOWN",
    "note",
    "evacuation capacity was not checked",
    "The cloud file gives no expected guest load, or no size for the compute hosts. So it is unknown whether the "
    "guests of a failed host or rack fit on the remaining hosts.",
    "Set load.guest_vcpus and load.guest_memory_gigabytes, and `cores` and `memory_gigabytes` on each compute host.",
)


class CapacityCheck(Check):
    name = "capacity"
    codes = (GUESTS, ONE_COMPUTE, DAEMONS, UNKNOWN)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _daemons(design.cloud)
        hosts = design.hosts_of(_SERVICE)
        if not hosts:
            return
        if len(hosts) == 1:
            yield ONE_COMPUTE.found(
                f"host {hosts[0].name}",
                f"{hosts[0].name} is the only compute host: all guests are down while it is, and none can be migrated "
                "for maintenance",
                ("hosts", hosts[0].name, "roles"),
            )
        yield from _single_host_zones(hosts)
        kinds = guest_resources(design.cloud)
        yield from _unknown(kinds, hosts)
        yield from _overcommitted(kinds, hosts)


def _single_host_zones(hosts: tuple[Host, ...]) -> Iterable[Finding]:
    """A guest that was created in an availability zone is evacuated only within that zone."""
    zones: dict[str, list[Host]] = {}
    for host in hosts:
        zones.setdefault(host.zone, []).append(host)
    for zone, members in zones.items():
        # `nova` is the default zone, which users do not request: its guests can move anywhere.
        if len(members) == 1 and len(hosts) > 1 and zone != "nova":
            yield ONE_COMPUTE.found(
                f"zone {zone}",
                f"{members[0].name} is the only compute host in availability zone {zone}: guests pinned to that zone "
                "cannot be evacuated while it is down",
                ("racks", members[0].rack, "zone") if members[0].rack else ("hosts", members[0].name),
                fix=f"Give the compute role to a second host in zone {zone}, or move its rack to another zone.",
            )


def _daemons(cloud: Cloud) -> Iterable[Finding]:
    """Checks real controllers whose memory is declared. Hosts with the same figures share one finding."""
    small: dict[tuple[int, int], list[str]] = {}
    for host in (*cloud.having("control"), *cloud.having("cell")) if cloud.profile.production_checks else ():
        needs = used_megabytes(cloud, host)
        if host.memory_gigabytes is not None and needs > host.memory_gigabytes * 1024:
            small.setdefault((needs, host.memory_gigabytes), []).append(host.name)
    for (needs, has), names in small.items():
        yield DAEMONS.found(
            listed(names),
            f"the daemons on {listed(names)} need about {number(needs / 1024)} GB as configured, but each host has "
            f"{has} GB: the OOM killer will kill the largest",
            ("hosts", names[0], "memory_gigabytes"),
        )


def _unknown(kinds: Iterable[Resource], hosts: Iterable[Host]) -> Iterable[Finding]:
    missing: list[str] = []
    loc: tuple[str, ...] = ()
    for kind in kinds:
        if kind.wanted is None:
            missing.append(f"load.{kind.key}")
            loc = loc or ("load",)
        if undeclared := [host.name for host in hosts if kind.capacity(host) is None]:
            missing.append(f"{kind.host_key} of {listed(undeclared)}")
            loc = loc or ("hosts", undeclared[0])
    if missing:
        text = f"could not check whether the guests of a failed host fit on the others; missing: {'; '.join(missing)}"
        yield UNKNOWN.found("compute hosts", text, loc)


def _overcommitted(kinds: Iterable[Resource], hosts: tuple[Host, ...]) -> Iterable[Finding]:
    """One finding for each host or rack that cannot be evacuated, or for all hosts if even they are too small."""
    parts = _failure_domains(hosts)
    problems: dict[str, list[str]] = {}
    keys: dict[str, str] = {}
    serious: set[str] = set()
    for kind in kinds:
        capacities = {name: [kind.capacity(host) for host in part] for name, part in parts.items()}
        if kind.wanted is None or any(capacity is None for part in capacities.values() for capacity in part):
            continue
        sizes = {name: sum(capacity or 0 for capacity in part) for name, part in capacities.items()}
        total, largest = sum(sizes.values()), max(sizes, key=lambda name: sizes[name])
        # A single host has no evacuation target: CAPACITY-ONE-COMPUTE reports that.
        left = total - sizes[largest] if len(parts) > 1 else total
        if kind.wanted > total:
            subject, capacity = "compute hosts", f"the {len(hosts)} hosts together provide {number(total)}"
        elif kind.wanted > left:
            subject, capacity = largest, f"without {largest} only {number(left)} of {number(total)} remain"
        else:
            continue
        problems.setdefault(subject, []).append(f"guests need {kind.wanted} {kind.noun}, but {capacity}")
        keys.setdefault(subject, kind.key)
        if kind.wanted > total - max(capacity or 0 for part in capacities.values() for capacity in part):
            serious.add(subject)
    for subject, texts in problems.items():
        effect = "some guests cannot start" if subject == "compute hosts" else "some guests cannot be evacuated"
        yield GUESTS.found(
            subject,
            f"{'; '.join(texts)}: {effect}",
            ("load", keys[subject]),
            severity=None if subject in serious else "warning",
        )


def _failure_domains(hosts: tuple[Host, ...]) -> Mapping[str, list[Host]]:
    """The failure domains: racks if there are several, otherwise hosts."""
    racks = len({host.rack for host in hosts if host.rack}) > 1
    found: dict[str, list[Host]] = {}
    for host in hosts:
        found.setdefault(f"rack {host.rack}" if racks and host.rack else f"host {host.name}", []).append(host)
    return found
