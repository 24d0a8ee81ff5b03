"""Bind-mount replacements over files of this host, and make a daemon load them.

The request is one JSON object on standard input:

    folder  a new directory under /run for the replacements
    undo    a shell script that undoes the change, saved there as `undo`
    arm     a shell command that arms the heal timer
    files   path -> {"content": text} or {"prepend": text}
    units   candidates: the first running one loads the files
    how     reload, restart, or nothing if the daemon rereads the files on each use
    down    whether the daemon is expected to fail with them
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence

from fournines.polling import wait_until

_DOWN_WITHIN_S = 60
_STATE = ("ActiveState", "SubState", "NRestarts", "MainPID", "ExecMainStartTimestampMonotonic")


def main() -> None:
    request = json.load(sys.stdin)
    unit = next((each for each in request["units"] if _show(each)["SubState"] == "running"), None)
    if unit is None:
        sys.exit(f"{' or '.join(request['units'])} is not running")
    folder = request["folder"]
    os.mkdir(folder, 0o700)
    for name, text in (("undo", request["undo"]), ("unit", f"{' '.join((request['how'], unit, *dependents(unit)))}\n")):
        with open(f"{folder}/{name}", "w", encoding="utf-8") as file:
            file.write(text)
    subprocess.run(["sh", "-ec", request["arm"]], check=True)
    for number, (path, change) in enumerate(request["files"].items()):
        mount_over(f"{folder}/{number}", os.path.realpath(path), change)
    if request["how"] == "nothing":
        return
    if not request["down"]:
        if request["how"] == "restart":
            subprocess.run(["systemctl", "--no-block", "restart", unit], check=True)
        elif subprocess.run(["systemctl", "reload", unit], check=False).returncode:
            # Falling back to a restart would inject a different fault.
            sys.exit(f"{unit} failed to reload the replaced files")
        return
    subprocess.run(["systemctl", "stop", unit], check=True)
    before = _show(unit)
    subprocess.run(["systemctl", "--no-block", "start", unit], check=True)
    if not wait_until(lambda: is_down(before, _show(unit)), _DOWN_WITHIN_S, 0.2):
        sys.exit(f"{unit} still runs with the invalid files")


def mount_over(replacement: str, path: str, change: dict[str, str]) -> None:
    """Create the changed file at `replacement`, with the original's owner and mode, and mount it over `path`."""
    shutil.copy2(path, replacement)
    owner = os.stat(path)
    os.chown(replacement, owner.st_uid, owner.st_gid)
    with open(replacement, "r+", encoding="utf-8") as file:
        text = change["content"] if "content" in change else change["prepend"] + file.read()
        file.seek(0)
        file.truncate()
        file.write(text)
    subprocess.run(["mount", "--bind", replacement, path], check=True)


def dependents(unit: str) -> list[str]:
    """Active units that systemd stops with this one, but does not restart with it."""
    found: list[str] = []
    relations = ("RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf")
    todo = [unit]
    while todo:
        shown = _show(todo.pop(), relations)
        for other in sorted(
            {name for relation in relations for name in shown.get(relation, "").split()} - {unit, *found}
        ):
            if _show(other)["ActiveState"] in ("active", "activating", "reloading"):
                found.append(other)
                todo.append(other)
    return found


def is_down(before: dict[str, str], now: dict[str, str]) -> bool:
    """Whether the unit has failed since its start, or its new main process has exited while ExecStartPost waits."""
    if now["ActiveState"] == "failed" or now["SubState"].startswith("auto-restart"):
        return True
    began = now["ExecMainStartTimestampMonotonic"] != before["ExecMainStartTimestampMonotonic"]
    return now["NRestarts"] != before["NRestarts"] or (began and now["MainPID"] == "0")


def _show(unit: str, properties: Sequence[str] = _STATE) -> dict[str, str]:
    show = ["systemctl", "show", unit, f"--property={','.join(properties)}"]
    lines = subprocess.run(show, check=True, capture_output=True, text=True).stdout.splitlines()
    return dict(line.split("=", 1) for line in lines)


if __name__ == "__main__":
    main()
