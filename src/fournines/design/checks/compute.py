"""What pinned CPUs, huge pages, PCI devices and mixed CPU models cost in availability."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.model.cloud import Cloud
from fournines.services.openstack.nova.options import NovaComputeOptions, key_path, options_by_host

Hosts = Mapping[str, NovaComputeOptions]

LONE = Code(
    "COMPUTE-LONE",
    "warning",
    "a compute host is the only one of its kind",
    "A guest with pinned CPUs, huge pages or a PCI device runs only on a host that offers the same, and an unpinned "
    "guest only on a host with shared CPUs. If the cloud, or the guest's availability zone, has only one such host, "
    "the guest can be neither evacuated nor migrated: it is down during every repair and maintenance.",
    "Give a second host the same, preferably in another rack, and leave room on it.",
)
PCI = Code(
    "COMPUTE-PCI",
    "note",
    "guests with a PCI device cannot live-migrate",
    "Nova does not live-migrate a guest with a passed-through device. `nines maintain` lists it until the "
    "guest is stopped, and then migrates it cold if another host has such a device free. So every maintenance is an "
    "outage for these guests, which the prediction does not count.",
    "Agree on maintenance windows with their owners, and keep a device free on another host.",
)
MIXED = Code(
    "COMPUTE-CPU-MIXED",
    "warning",
    "compute hosts offer different CPUs",
    "A running guest can move only to a host that offers every feature of its CPU. With host-passthrough that means "
    "the same processor, microcode and kernel. Nova's scheduler ignores this, so `nines maintain` can fail although "
    "other hosts have room. Evacuation is not affected, since it reboots the guest.",
    "Set one `cpu_model` that all hosts support, or keep at least two identical hosts of each kind.",
)
HUGE_PAGES = Code(
    "COMPUTE-HUGE-PAGES",
    "note",
    "huge pages can starve ordinary guests",
    "Placement counts huge pages as ordinary memory, although only guests with `hw:mem_page_size` can use them. While "
    "the pages are unused, Nova may put more ordinary guests on the host than fit, most likely during an evacuation, "
    "and the OOM killer ends one.",
    "Set `hw:mem_page_size=small` on the other flavors, or give the host only `dedicated_cpus`.",
)


class Compute(Check):
    name = "compute"
    codes = (LONE, PCI, MIXED, HUGE_PAGES)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        hosts = options_by_host(cloud)
        yield from _lone(cloud, hosts)
        yield from _mixed(cloud, hosts)
        if names := [name for name, options in hosts.items() if options.pci_devices]:
            why = f"guests with a PCI device on {listed(names)} must be stopped for each maintenance of their host"
            yield PCI.found(listed(names), why, key_path(cloud, names[0], "pci_devices"))
        if names := [name for name, options in hosts.items() if options.huge_pages and _has_shared_cpus(options)]:
            why = f"Nova may place ordinary guests on {listed(names)} as if the huge pages were free memory"
            yield HUGE_PAGES.found(listed(names), why, key_path(cloud, names[0], "huge_pages"))


def _has_shared_cpus(options: NovaComputeOptions) -> bool:
    return bool(options.shared_cpus or not options.dedicated_cpus)


def _offers(options: NovaComputeOptions) -> Iterable[tuple[str, str]]:
    """(what a guest may need of the host, the key that provides it)."""
    if _has_shared_cpus(options):
        yield "shared CPUs", "shared_cpus"
    if options.dedicated_cpus:
        yield "dedicated CPUs", "dedicated_cpus"
    if options.huge_pages:
        yield f"huge pages of {options.huge_pages.size}", "huge_pages"
    for alias in dict.fromkeys(device.alias for device in options.pci_devices):
        yield f"the PCI alias {alias}", "pci_devices"


def _lone(cloud: Cloud, hosts: Hosts) -> Iterable[Finding]:
    # Users do not request the default zone, so its guests can move anywhere.
    zones = {host.name: host.zone for host in cloud.hosts if host.name in hosts and host.zone != "nova"}
    scopes = {"the cloud": list(hosts)}
    for name, zone in zones.items():
        scopes.setdefault(f"zone {zone}", []).append(name)
    reported: set[str] = set()
    for scope, names in scopes.items():
        offering: dict[tuple[str, str], list[str]] = {}
        # CAPACITY-ONE-COMPUTE reports a single host.
        for name in names if len(names) > 1 else ():
            for offer in _offers(hosts[name]):
                offering.setdefault(offer, []).append(name)
        for name in names:
            own = [offer for offer, where in offering.items() if where == [name]]
            if own and name not in reported:
                reported.add(name)
                yield LONE.found(
                    f"host {name}",
                    f"{name} is the only host in {scope} with {listed(what for what, _ in own)}: such guests cannot be "
                    "evacuated or migrated, and are down while it is",
                    key_path(cloud, name, own[0][1]),
                )


def _mixed(cloud: Cloud, hosts: Hosts) -> Iterable[Finding]:
    models: dict[str, list[str]] = {}
    for name, options in hosts.items():
        models.setdefault(options.cpu_model or "host-model", []).append(name)
    passthrough = models.get("host-passthrough", [])
    cores = sorted({host.cores for host in cloud.hosts if host.name in passthrough and host.cores})
    if len(models) > 1:
        why = "; ".join(f"{model} on {listed(names)}" for model, names in models.items())
        why = f"the CPU models differ ({why}): live migration from one kind to another may fail"
    elif len(cores) > 1:
        why = f"host-passthrough needs identical processors, but the hosts have {listed(map(str, cores))} cores"
    else:
        return
    own = (name for name in hosts if key_path(cloud, name, "cpu_model")[0] == "hosts")
    yield MIXED.found("compute hosts", why, key_path(cloud, next(own, next(iter(hosts))), "cpu_model"))
