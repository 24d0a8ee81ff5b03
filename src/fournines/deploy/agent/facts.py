"""Free disk space on the file systems that an apply writes to."""

from __future__ import annotations

import os
from typing import Any

from fournines.deploy.agent.machine import Data, Machine


def free_space(machine: Machine, resources: list[Data]) -> list[Data]:
    """For each file system that holds a resource: {path (mount point), free bytes, free inodes, services}.

    `inodes` is null if the file system has no inode limit.
    """
    found: dict[int, dict[str, Any]] = {}
    for resource in resources:
        if resource["kind"] not in ("file", "directory", "link"):
            continue
        path = os.path.dirname(machine.at(resource["path"]))
        while not os.path.isdir(path):
            path = os.path.dirname(path)
        device = os.stat(path).st_dev
        if device not in found:
            while not os.path.ismount(path):
                path = os.path.dirname(path)
            state = os.statvfs(path)
            found[device] = {
                "path": path,
                "bytes": state.f_bavail * state.f_frsize,
                "inodes": state.f_favail if state.f_files else None,
                "services": [],
            }
        service = resource.get("service", "")
        if service and service not in found[device]["services"]:
            found[device]["services"].append(service)
    return list(found.values())
