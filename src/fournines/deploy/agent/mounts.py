"""File systems, mounted now and at boot."""

from __future__ import annotations

import os

from fournines.deploy.agent.machine import Data, Differences, Machine, Refusal


def unescape(field: str) -> str:
    return field.replace("\\040", " ").replace("\\011", "\t").replace("\\134", "\\")


def fstab_line(wanted: Data) -> str:
    fields = [wanted[name].replace(" ", "\\040") for name in ("source", "path", "fstype", "options")]
    return " ".join(fields) + " 0 0"


def mounted(machine: Machine, path: str) -> str | None:
    """The type of the topmost file system mounted at `path`."""
    found = None
    for line in (machine.read("/proc/self/mounts") or b"").decode(errors="replace").splitlines():
        fields = line.split()
        if len(fields) > 2 and unescape(fields[1]) == path:
            found = fields[2]
    return found


def split_fstab(machine: Machine, path: str) -> tuple[list[str], list[str]]:
    """Lines of /etc/fstab: (those for `path`, all others)."""
    own: list[str] = []
    others: list[str] = []
    for line in (machine.read("/etc/fstab") or b"").decode(errors="replace").splitlines():
        fields = line.split()
        is_own = len(fields) > 1 and not fields[0].startswith("#") and unescape(fields[1]) == path
        (own if is_own else others).append(line)
    return own, others


def diff_mount(machine: Machine, wanted: Data) -> Differences:
    now = mounted(machine, wanted["path"])
    if now is None:
        return [("create", fstab_line(wanted) + "\n")]
    if now != wanted["fstype"]:
        return [("update", "{} -> {}\n".format(now, wanted["fstype"]))]
    own, _ = split_fstab(machine, wanted["path"])
    if own != [fstab_line(wanted)]:
        return [("update", "".join(f"- {line}\n" for line in own) + f"+ {fstab_line(wanted)}\n")]
    return []


def apply_mount(machine: Machine, wanted: Data) -> None:
    path, now = wanted["path"], mounted(machine, wanted["path"])
    if now is not None and now != wanted["fstype"]:
        raise Refusal(f"another file system ({now}) is mounted there: unmount it", code="DEPLOY-MOUNT-CONFLICT")
    os.makedirs(machine.at(path), 0o755, exist_ok=True)
    if now is None:
        machine.check_output(
            "mount", "-t", wanted["fstype"], "-o", wanted["options"], wanted["source"], machine.at(path)
        )
    else:
        machine.check_output("mount", "-o", "remount," + wanted["options"], machine.at(path))
    # Write fstab last: if the run is killed before that, the next one still finds a difference.
    _, others = split_fstab(machine, path)
    machine.put("/etc/fstab", "".join(line + "\n" for line in [*others, fstab_line(wanted)]).encode())
