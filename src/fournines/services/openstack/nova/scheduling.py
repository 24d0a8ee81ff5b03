"""The scheduler's filters. Without its filter, Nova accepts an aggregate's property or a hint, and ignores it."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.resources import File
from fournines.programs import on_host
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
_AGGREGATE_FILTERS = (
    "AggregateExtraSpecsFilter",
    "AggregateImagePropertiesIsolation",
    "AggregateMultiTenancyIsolation",
    "AggregateTypeAffinityFilter",
)
PREFILTERS: Options = {"enable_isolated_aggregate_filtering": True, "limit_tenants_to_placement_aggregate": True}
"""For `[scheduler]`."""


def own_filters() -> File:
    """Beside upstream's, so that an override of `available_filters` finds them too."""
    path = "/usr/lib/python3/dist-packages/nova/scheduler/filters/fournines_filters.py"
    return File(path=path, content=on_host("nova_filters.py"))


def sections(cloud: Cloud) -> Sections:
    """For nova.conf on the controllers."""
    hosts = options_by_host(cloud).values()
    pinning = any(each.dedicated_cpus for each in hosts)
    filters = ["PciPassthroughFilter"] if any(each.pci_devices for each in hosts) else []
    filters += ["NUMATopologyFilter"] if pinning or any(each.huge_pages for each in hosts) else []
    # Hints come last, because a moving guest drops them if no remaining host meets them.
    enabled = [*DEFAULT_FILTERS, *_AGGREGATE_FILTERS, "IgnoredImagePropertiesFilter", *filters, "SchedulerHintsFilter"]
    found: dict[str, Options] = {"filter_scheduler": {"enabled_filters": enabled}}
    if pinning:
        # Otherwise Nova also pins guests on hosts without dedicated CPUs, where other guests run on the same ones.
        found["workarounds"] = {"disable_fallback_pcpu_query": True}
    return found
