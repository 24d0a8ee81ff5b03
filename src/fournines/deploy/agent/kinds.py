"""Dispatch tables for the resource kinds that are handled one at a time: all but those of packages and units."""

from __future__ import annotations

from collections.abc import Callable

from fournines.deploy.agent.disks import apply_disk, diff_disk
from fournines.deploy.agent.files import (
    apply_absent,
    apply_directory,
    apply_file,
    apply_link,
    diff_absent,
    diff_directory,
    diff_file,
    diff_link,
)
from fournines.deploy.agent.identity import diff_identity
from fournines.deploy.agent.machine import Data, Differences, Machine
from fournines.deploy.agent.mounts import apply_mount, diff_mount
from fournines.deploy.agent.sysctls import apply_sysctl, diff_sysctl
from fournines.deploy.agent.users import apply_user, diff_user

DIFF: dict[str, Callable[[Machine, Data], Differences]] = {
    "file": diff_file,
    "directory": diff_directory,
    "link": diff_link,
    "absent": diff_absent,
    "sysctl": diff_sysctl,
    "mount": diff_mount,
    "user": diff_user,
    "disk": diff_disk,
    "identity": diff_identity,
}


SUBJECT = {
    "sysctl": "key",
    "package": "name",
    "minimum-version": "name",
    "user": "name",
    "unit": "name",
    "identity": "name",
}


APPLY: dict[str, Callable[[Machine, Data], None]] = {
    "user": apply_user,
    "absent": apply_absent,
    "directory": apply_directory,
    "file": apply_file,
    "link": apply_link,
    "sysctl": apply_sysctl,
    "disk": apply_disk,
    "mount": apply_mount,
}
"""Kinds are applied in this order."""
