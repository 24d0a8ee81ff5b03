"""The compute hosts' capacity for guests, and how much of a lost host's load the others can take."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fournines.model.cloud import Cloud, Host
from fournines.services.openstack.nova.compute import reserved_memory
from fournines.services.openstack.nova.options import cpu_set, options_on


@dataclass(frozen=True, slots=True)
class Resource:
    """One host resource that guests consume."""

    key: str
    """The key under `load`."""
    host_key: str
    """The key under a host."""
    noun: str
    wanted: int | None
    capacity: Callable[[Host], float | None]
    """The host's capacity for guests, as Nova counts it; None if unknown."""


def guest_resources(cloud: Cloud) -> tuple[Resource, ...]:
    load = cloud.load

    def vcpus(host: Host) -> float | None:
        options = options_on(cloud, host)
        dedicated, shared = cpu_set(options.dedicated_cpus), cpu_set(options.shared_cpus)
        if dedicated or shared:
            return len(dedicated) + len(shared) * options.cpu_allocation_ratio
        return None if host.cores is None else host.cores * options.cpu_allocation_ratio

    def memory(host: Host) -> float | None:
        if host.memory_gigabytes is None:
            return None
        options = options_on(cloud, host)
        usable = max(0.0, host.memory_gigabytes - reserved_memory(cloud, host) / 1024)
        huge = min(usable, options.huge_pages.megabytes / 1024 if options.huge_pages else 0)
        # Placement applies the ratio to all memory, so below 1 it also limits huge pages.
        return huge * min(1, options.ram_allocation_ratio) + (usable - huge) * options.ram_allocation_ratio

    return (
        Resource("guest_vcpus", "cores", "vCPUs", load.guest_vcpus, vcpus),
        Resource("guest_memory_gigabytes", "memory_gigabytes", "GB of memory", load.guest_memory_gigabytes, memory),
    )


class Headroom:
    """Takes the load as spread in proportion to capacity. A resource whose load or capacity is unknown suffices."""

    def __init__(self, cloud: Cloud) -> None:
        hosts = cloud.having("compute")
        self._cells = Counter(host.cell for host in hosts)
        self._resources: list[tuple[float, dict[str, float]]] = []
        """The share of all capacity that the load takes, and each host's share of it."""
        for kind in guest_resources(cloud):
            if not kind.wanted:
                continue
            sizes = {host.name: size for host in hosts if (size := kind.capacity(host)) is not None}
            if len(sizes) == len(hosts) and (total := sum(sizes.values())):
                self._resources.append((kind.wanted / total, {name: size / total for name, size in sizes.items()}))

    def stranded(self, lost: Sequence[Host]) -> float:
        """The share of these hosts' guests that fit nowhere else. A guest cannot leave its cell."""
        cells = Counter(host.cell for host in lost)
        shares = [sum(number for cell, number in cells.items() if number == self._cells[cell]) / len(lost)]
        for used, sizes in self._resources:
            if gone := sum(sizes[host.name] for host in lost):
                shares.append((used - (1 - gone)) / (used * gone))
        return min(1.0, max(shares))
