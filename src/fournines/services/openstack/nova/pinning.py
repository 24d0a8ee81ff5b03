"""CPU pinning: a compute host's `dedicated_cpus` and `shared_cpus`."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.protocols import ConfigError
from fournines.model.steps import Command, PreflightCheck
from fournines.services.openstack.common import database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.nova.options import NovaComputeOptions, cpu_set, key_path, options_by_host


def sections(options: NovaComputeOptions) -> Sections:
    sets = {"cpu_dedicated_set": options.dedicated_cpus, "cpu_shared_set": options.shared_cpus}
    return {"compute": {name: cpus for name, cpus in sets.items() if cpus}} if any(sets.values()) else {}


def validate(cloud: Cloud) -> Iterable[ConfigError]:
    for host, options in options_by_host(cloud).items():
        if both := cpu_set(options.dedicated_cpus) & cpu_set(options.shared_cpus):
            text = f"{host}: CPU {min(both)} is in both dedicated_cpus and shared_cpus; remove it from one"
            yield ConfigError(key_path(cloud, host, "dedicated_cpus"), text)


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    """nova-compute refuses to start with a CPU that is not online, or without CPUs for a kind of guest that it has."""
    hosts = options_by_host(cloud)
    for host, options in hosts.items():
        if cpus := cpu_set(options.dedicated_cpus) | cpu_set(options.shared_cpus):
            yield PreflightCheck(
                host=host,
                found=Command.piped("offline_cpus.py", host, *map(str, sorted(cpus)), awaits="the online CPUs"),
                remedy="correct dedicated_cpus and shared_cpus; `lscpu -e` lists the host's CPUs",
            )
    unpinned = [host for host, options in hosts.items() if not options.dedicated_cpus]
    pinned = [host for host, options in hosts.items() if options.dedicated_cpus and not options.shared_cpus]
    for names, resource, kind, key in (
        (unpinned, "PCPU", "pinned", "dedicated_cpus"),
        (pinned, "VCPU", "unpinned", "shared_cpus"),
    ):
        if names:
            yield from database.preflight_checks(
                cloud,
                f"SELECT CONCAT(host, ' has ', COUNT(*), ' {kind} guests, but no {key}') FROM"
                " (SELECT SUBSTRING_INDEX(p.name, '.', 1) host FROM placement.allocations a"
                " JOIN placement.resource_providers p ON p.id = a.resource_provider_id"
                f" JOIN placement.resource_classes c ON c.id = a.resource_class_id WHERE c.name = '{resource}') used"
                f" WHERE host IN ({', '.join(map(repr, names))}) GROUP BY host",
                f"nova-compute would not start. Give the host {key}, or move those guests first: nines maintain HOST",
            )
