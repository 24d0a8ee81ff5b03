"""Kernel settings, now and at boot."""

from __future__ import annotations

import os

from fournines.deploy.agent.machine import Data, Differences, Machine, Refusal, temporary_path


def sysctl_paths(wanted: Data) -> tuple[str, str, bytes]:
    """The path in /proc/sys, the file that sets it at boot, and that file's content."""
    key, value = wanted["key"], wanted["value"]
    boot = "/etc/sysctl.d/90-nines-{}.conf".format(key.replace("/", "-"))
    return "/proc/sys/" + key.replace(".", "/"), boot, f"{key} = {value}\n".encode()


def diff_sysctl(machine: Machine, wanted: Data) -> Differences:
    live, boot, content = sysctl_paths(wanted)
    now = machine.read(live)
    if now is None and wanted["optional"]:
        return []
    current = "absent" if now is None else " ".join(now.decode().split())
    if current != " ".join(wanted["value"].split()):
        return [("update", "{} -> {}\n".format(current, wanted["value"]))]
    if machine.read(boot) != content or os.path.lexists(machine.at(temporary_path(boot))):
        return [("update", "set now, not at boot\n")]
    return []


def apply_sysctl(machine: Machine, wanted: Data) -> None:
    live, boot, content = sysctl_paths(wanted)
    if not os.path.exists(machine.at(live)):
        raise Refusal("this kernel has no such sysctl", code="DEPLOY-SYSCTL-UNKNOWN")
    with open(machine.at(live), "w") as file:
        file.write(wanted["value"])
    machine.put(boot, content)
