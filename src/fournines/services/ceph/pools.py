"""Every Ceph pool of a cloud. They are sized together, because they share the placement groups that OSDs can hold."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.services.ceph.onhost.ceph_rules import class_pool
from fournines.services.ceph.options import options
from fournines.services.ceph.pgs import Pool
from fournines.services.openstack import cinder_backends

MGR = Pool(".mgr", "mgr", share=0)
IMAGES = Pool("images")
VMS = Pool("vms", share=4, lab_pgs=8)
VOLUMES = Pool("volumes", share=8, lab_pgs=8)
BACKUPS = Pool("backups")
OBJECTS = Pool("default.rgw.buckets.data", "rgw", share=4, lab_pgs=16)
RADOSGW = (
    *(Pool(name, "rgw", share=0) for name in (".rgw.root", "default.rgw.log", "default.rgw.control")),
    *(Pool(f"default.rgw.{name}", "rgw", share=0) for name in ("meta", "otp", "buckets.non-ec")),
    Pool("default.rgw.buckets.index", "rgw", share=1),
    OBJECTS,
)
STANDARD = (MGR, IMAGES, VMS, VOLUMES, BACKUPS, *RADOSGW)


def of(cloud: Cloud) -> tuple[Pool, ...]:
    """All pools to budget PGs for, including those of services that the cloud may add later."""
    return (*STANDARD, *of_backends(cloud))


def of_backends(cloud: Cloud) -> tuple[Pool, ...]:
    """The pools that only additional RBD backends of Cinder use."""
    names = {each.pool for each in cinder_backends.in_own_ceph(cloud).values()} - {pool.name for pool in STANDARD}
    of_classes = {class_pool(name) for name in options(cloud).classes}
    return tuple(Pool(name, share=4, keeps_own_rule=name not in of_classes) for name in sorted(names))
