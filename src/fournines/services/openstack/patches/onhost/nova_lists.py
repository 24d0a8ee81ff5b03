"""Lets a list of servers or migrations succeed while a cell is down, if that cell can hold none of its records.

Nova either fails every list then, or silently omits that cell's records. The API database knows the cell of each host
and guest, so the lists of other cells' hosts and projects can be complete. Instance HA and drains depend on those.
"""

from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any


def may_hold(objects: Any, context: Any, cell: str, filters: "Mapping[str, Any]", *, of_guests: bool) -> bool:
    """Whether a record in that cell could match the filters. True if in doubt."""
    errors: Any = import_module("nova.exception")
    host = filters.get("host") or (None if of_guests else filters.get("source_compute"))
    guest = filters.get("uuid" if of_guests else "instance_uuid")
    try:
        if isinstance(host, str):
            return objects.HostMapping.get_by_host(context, host).cell_mapping.uuid == cell
        if isinstance(guest, str):
            mapped = objects.InstanceMapping.get_by_instance_uuid(context, guest).cell_mapping
            return mapped is None or mapped.uuid == cell
    except (errors.HostMappingNotFound, errors.InstanceMappingNotFound):
        return True
    if not of_guests or filters.get("deleted") is not False:
        return True
    project = filters.get("project_id") if isinstance(filters.get("project_id"), str) else None
    return bool(objects.InstanceMappingList.get_not_deleted_by_cell_and_project(context, cell, project, limit=1))


def ignore_unrelated_cells(lister: Any) -> None:
    """`lister`: the class CrossCellLister."""
    original = lister.get_records_sorted

    def records(self: Any, context: Any, filters: Any, *arguments: Any, **options: Any) -> "Iterator[Any]":
        # Such a caller reports the guests of a dead cell as UNKNOWN.
        reports = options.pop("cell_down_support", False)
        yield from original(self, context, filters, *arguments, cell_down_support=True, **options)
        if reports or import_module("nova.conf").CONF.api.list_records_by_skipping_down_cells:
            return
        of_guests = type(self).__name__ == "InstanceLister"
        for cell in (*self.cells_failed, *self.cells_timed_out):
            if may_hold(import_module("nova.objects"), context, cell, filters, of_guests=of_guests):
                message = f"Cell {cell} is not responding, and the list would lack its records."
                raise import_module("nova.exception").NovaException(message)

    lister.get_records_sorted = records
