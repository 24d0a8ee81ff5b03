"""Filters for Nova's scheduler, which finds them in its folder of filters."""

import logging
from collections.abc import Iterable
from importlib import import_module
from typing import Any

from fournines.services.openstack.nova.onhost.filter_rules import (
    HINTS,
    UNSUPPORTED_HINTS,
    aggregate_specs,
    hinted,
    ignored_property,
)

_FILTERS = "nova.scheduler.filters"
_context: Any = import_module("nova.context")
_exception: Any = import_module("nova.exception")
_objects: Any = import_module("nova.objects")
_BaseFilter: Any = import_module(_FILTERS).BaseHostFilter
_ExtraSpecsFilter: Any = import_module(f"{_FILTERS}.aggregate_instance_extra_specs").AggregateInstanceExtraSpecsFilter

# It would warn of every other property of an aggregate, such as its zone, for each host and request.
logging.getLogger(f"{_FILTERS}.aggregate_image_properties_isolation").setLevel(logging.ERROR)


class AggregateExtraSpecsFilter(_ExtraSpecsFilter):
    def filter_all(self, hosts: Iterable[Any], spec: Any) -> Iterable[Any]:
        extra_specs: dict[str, str] = spec.flavor.extra_specs if "extra_specs" in spec.flavor else {}
        if not (required := aggregate_specs(extra_specs, _in_an_aggregate, lambda: _is_new(spec))):
            return hosts
        spec = spec.obj_clone()
        spec.flavor.extra_specs = required
        return _ExtraSpecsFilter.filter_all(self, hosts, spec)


class IgnoredImagePropertiesFilter(_BaseFilter):
    """Raises, because the owner sees the reason of that exception but not which filter left no host."""

    run_filter_once_per_request = True

    def filter_all(self, hosts: Iterable[Any], spec: Any) -> Iterable[Any]:
        hosts = list(hosts)
        if "image" not in spec or not spec.image or "properties" not in spec.image:
            return hosts
        cells = (cell for host in hosts if host.numa_topology for cell in host.numa_topology.cells)
        can_pin = any(cell.pcpuset - cell.cpuset for cell in cells)
        extra_specs: dict[str, str] = spec.flavor.extra_specs if "extra_specs" in spec.flavor else {}
        if (reason := ignored_property(spec.image.properties, extra_specs, can_pin=can_pin)) and _is_new(spec):
            raise _exception.NoValidHost(reason=reason)
        return hosts


class SchedulerHintsFilter(_BaseFilter):
    run_filter_once_per_request = True

    def filter_all(self, hosts: Iterable[Any], spec: Any) -> Iterable[Any]:
        if not any(spec.get_scheduler_hint(name) for name in (*HINTS, *UNSUPPORTED_HINTS)):
            return hosts
        hosts = list(hosts)
        passes = hinted(spec.scheduler_hints, [host.instances for host in hosts], new=_is_new(spec))
        return [host for host, passed in zip(hosts, passes, strict=True) if passed]


def _in_an_aggregate(key: str) -> bool:
    """Not by the candidates' aggregates: that aggregate's hosts may all be full or down."""
    return len(_objects.AggregateList.get_by_metadata_key(_context.get_admin_context(), key)) > 0


def _is_new(spec: Any) -> bool:
    """The conductor deletes a build request once the guest has a host."""
    try:
        _objects.BuildRequest.get_by_instance_uuid(_context.get_admin_context(), spec.instance_uuid)
    except _exception.BuildRequestNotFound:
        return False
    return True
