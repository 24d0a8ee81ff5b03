"""The keys of `services.offsite`."""

from __future__ import annotations

from pydantic import Field, NonNegativeInt, PositiveInt, StrictBool

from fournines.model.cloud import Cloud
from fournines.services import Options
from fournines.services.backup import options as backup

NAME = "offsite"
WORKER = "offsite-worker"


class OffsiteOptions(Options):
    s3: backup.Bucket | None = None
    """A bucket at another site. Default: `services.backup.s3`."""
    projects: tuple[str, ...] | None = Field(default=None, min_length=1)
    """The names or IDs of the projects to back up. Default: all."""
    hour: int = Field(default=3, ge=0, le=23)
    """The hour (UTC) of the nightly backup."""
    keep: PositiveInt = 14
    """The recovery points of this many days are kept. Days without one do not count."""
    streams: PositiveInt = 4
    """The number of disks and buckets that each host copies concurrently."""
    workers: StrictBool = True
    """The storage hosts share the copying of disks, and so have the store's key."""
    verify_days: NonNegativeInt = 30
    """Each backup restores and compares a share of its data, so that all is tested in this many days. 0: none."""
    upload_megabits: PositiveInt | None = None
    """The bandwidth limit of all streams together, in Mbit/s. Default: none."""


def options(cloud: Cloud) -> OffsiteOptions:
    return OffsiteOptions.model_validate(cloud.services[NAME].options)


def bucket(cloud: Cloud) -> tuple[backup.Bucket, str] | None:
    """The store, and its key in the cloud file."""
    if own := options(cloud).s3:
        return own, "services.offsite.s3"
    shared = backup.options(cloud).s3 if backup.NAME in cloud.services else None
    return shared and (shared, "services.backup.s3")
