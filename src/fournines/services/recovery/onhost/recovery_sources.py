"""Where a cloud's stuck operations and leaks are found. One source that cannot be read does not hide the others."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, NamedTuple

from fournines.services.recovery.onhost import (
    recovery_attachments,
    recovery_cinder,
    recovery_glance,
    recovery_heat,
    recovery_leaks,
    recovery_nova,
    recovery_octavia,
    recovery_quotas,
    recovery_resizes,
)
from fournines.services.recovery.onhost.recovery_access import Access
from fournines.services.recovery.onhost.recovery_rule import Operation

_LEAKS_S = 300.0
_USAGE_S = 60.0
_SNAPSHOTS_S = 60.0


class Source(NamedTuple):
    name: str
    needs: tuple[str, ...]
    find: Callable[[Access], Iterable[Operation]]
    interval: float = 0.0
    """Between readings, while it has nothing under observation."""


def sources(config: dict[str, Any]) -> list[Source]:
    found = [
        Source("volumes", ("cinder",), recovery_cinder.volumes),
        Source("snapshots", ("cinder",), recovery_cinder.snapshots),
        Source("backups", ("cinder",), recovery_cinder.backups),
        Source("quota reservations", ("cinder",), recovery_quotas.reservations),
        Source("quota usage", ("cinder",), recovery_quotas.usages, _USAGE_S),
        Source("images", ("glance",), recovery_glance.images),
        Source("build requests", ("nova",), recovery_nova.build_requests),
        Source("stacks", ("heat",), recovery_heat.stacks),
        Source("load balancers", ("octavia",), recovery_octavia.load_balancers),
        Source("allocations", ("nova",), recovery_leaks.allocations, _LEAKS_S),
        Source("volume data", ("cinder", "ceph"), recovery_leaks.volume_data, _LEAKS_S),
        Source("deleted volumes", ("cinder", "ceph"), recovery_leaks.deleted_volumes, _LEAKS_S),
        Source("backup data", ("cinder", "ceph"), recovery_leaks.backup_data, _LEAKS_S),
        Source("image data", ("glance", "ceph"), recovery_leaks.image_data, _LEAKS_S),
        Source("guest disks", ("nova", "cinder", "ceph"), recovery_leaks.guest_data, _LEAKS_S),
    ]
    for cell in config["cells"]:
        where = f" in {cell}" if cell else ""
        leftovers = partial(recovery_resizes.leftover_snapshots, cell=cell, clean=set[int]())
        found += [
            Source(f"servers{where}", ("nova",), partial(recovery_nova.servers, cell=cell)),
            Source(f"resizes{where}", ("nova",), partial(recovery_resizes.abandoned_resizes, cell=cell)),
            Source(f"resize snapshots{where}", ("nova", "cinder", "ceph"), leftovers, _SNAPSHOTS_S),
            Source(f"attachments{where}", ("nova", "cinder"), partial(recovery_attachments.attachments, cell=cell)),
        ]
    return [each for each in found if {*each.needs} <= {*config["services"]}]
