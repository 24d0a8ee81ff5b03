"""The options under `services.ceph`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, PositiveInt, model_validator

from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud
from fournines.model.spec.base import Model
from fournines.model.spec.disks import DeviceClass
from fournines.model.spec.fields import Path, unique
from fournines.services import Options

MIN_MEMORY_MB = 896
_FSID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def _fsid(text: str) -> str:
    if not _FSID.fullmatch(text.lower()):
        raise ValueError("must be the UUID that `ceph fsid` prints")
    return text.lower()


def _monitor(text: str) -> str:
    found = re.fullmatch(r"[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?(:(?P<port>[0-9]{1,5}))?", text)
    if not found or not 0 < int(found["port"] or 1) < 65536:
        raise ValueError("must be an IPv4 address or a host name, with a port only if that is neither 3300 nor 6789")
    return text


def _name(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.-]*", text) or text.startswith("client."):
        raise ValueError("must be letters, digits and _ . -, without the prefix `client.`")
    return text


_Name = Annotated[str, AfterValidator(_name)]


class ExternalUser(Model):
    """A user of an external Ceph."""

    name: _Name | None = None
    """Its name in Ceph, without `client.`. Default: its key under `users`."""
    key_file: Path
    """A file on this machine with the output of `ceph auth get-key`."""


class CephOptions(Options):
    size: int = Field(default=3, ge=2, le=6)
    """Number of replicas."""
    min_size: int = Field(default=2, ge=1)
    """Replicas required for I/O; with fewer, clients block."""
    failure_domain: Literal["host", "rack"] = "host"
    """CRUSH failure domain: no two replicas are placed in the same one."""
    osd_memory_megabytes: int | None = Field(default=None, ge=MIN_MEMORY_MB)
    """`osd_memory_target`. Default 4096, lowered to fit the host's memory but not below 896; 896 in a lab."""
    role: Literal["storage", "control"] | None = None
    """The role of the hosts that run monitors and managers. Default: storage."""
    classes: Annotated[tuple[DeviceClass, ...], AfterValidator(unique)] = ()
    """Device classes. Each gets a CRUSH rule, a pool and a volume type. The first also holds all other pools."""
    pool_classes: Mapping[Literal["images", "vms", "volumes", "backups", "objects"], DeviceClass] = {}
    """Another class than the first for images, guests' disks, volumes of the default type, backups or objects."""
    stored_gigabytes: Mapping[DeviceClass, PositiveInt] = {}
    """Class -> its data in GB before replication, for the capacity checks of `nines check`."""
    fsid: Annotated[str, AfterValidator(_fsid)] | None = None
    """With `strategy: external`: the cluster's id."""
    monitors: Annotated[tuple[Annotated[str, AfterValidator(_monitor)], ...], AfterValidator(unique)] = ()
    """With `strategy: external`: the monitors' addresses."""
    users: Mapping[Literal["glance", "cinder", "cinder-backup", "nova", "instance-ha"], ExternalUser] = {}
    """With `strategy: external`: glance and cinder are required; cinder-backup and nova default to cinder. Without
    instance-ha, a fenced host is not blocklisted."""
    pools: Mapping[Literal["images", "vms", "volumes", "backups"], _Name] = {}
    """With `strategy: external`: the pools that have other names there."""

    @model_validator(mode="after")
    def _check_min_size(self) -> CephOptions:
        if self.min_size > self.size:
            raise ValueError(f"min_size {self.min_size} is above size {self.size}: no write could ever succeed")
        return self

    @property
    def majority(self) -> int:
        """The recommended `min_size`: any two sets of this many replicas overlap."""
        return self.size // 2 + 1


@per_cloud
def options(cloud: Cloud) -> CephOptions:
    """The options under `services.ceph`; the defaults if the cloud has no such service."""
    placement = cloud.services.get("ceph")
    return CephOptions.model_validate(placement.options if placement else {})


def used(cloud: Cloud) -> bool:
    """Whether the cloud has Ceph, its own or an external one."""
    return "ceph-osd" in cloud.services or "ceph" in cloud.services


def is_external(cloud: Cloud) -> bool:
    """Whether somebody else operates the cloud's Ceph."""
    return "ceph" in cloud.services and cloud.services["ceph"].strategy.supervisor == "elsewhere"
