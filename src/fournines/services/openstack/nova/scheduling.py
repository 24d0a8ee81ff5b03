"""The scheduler's filters for pinned CPUs, huge pages and PCI devices."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.services.openstack.common.oslo import Options, Sections
from fournines.services.openstack.nova.options import options_by_host

DEFAULT_FILTERS = (
    "ComputeFilter",
    "ComputeCapabilitiesFilter",
    "ImagePropertiesFilter",
    "ServerGroupAntiAffinityFilter",
    "ServerGroupAffinityFilter",
)
"""Nova's default, which the option replaces."""


def sections(cloud: Cloud) -> Sections:
    """For nova.conf on the controllers; empty if no compute host has such resources."""
    hosts = options_by_host(cloud).values()
    pinning = any(each.dedicated_cpus for each in hosts)
    filters = ["PciPassthroughFilter"] if any(each.pci_devices for each in hosts) else []
    filters += ["NUMATopologyFilter"] if pinning or any(each.huge_pages for each in hosts) else []
    found: dict[str, Options] = {}
    if filters:
        found["filter_scheduler"] = {"enabled_filters": [*DEFAULT_FILTERS, *filters]}
    if pinning:
        # Otherwise Nova also pins guests on hosts without dedicated CPUs, where other guests run on the same ones.
        found["workarounds"] = {"disable_fallback_pcpu_query": True}
    return found
