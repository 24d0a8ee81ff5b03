"""Systemd units: their state, their differences, and stamps (digests) of the files that they were started with."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import time
from collections.abc import Mapping

from fournines.deploy.agent import programs
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.disks import dead
from fournines.deploy.agent.machine import STATE, Changes, Data, Differences, Machine, Refusal

STAMPS = STATE + "/stamps.json"
RELOAD = STATE + "/daemon-reload"
UNITS = "/etc/systemd/system"
RUNNING = ("active", "activating", "reloading", "refreshing")
UNIT_ACTIONS = ("stop", "start", "restart", "reload")
PROPERTIES = (
    "LoadState,ActiveState,SubState,UnitFileState,NeedDaemonReload,"
    "InactiveExitTimestampMonotonic,ExecMainStartTimestampMonotonic"
)
FOREIGN = "(may have read a file changed outside nines)\n"
_SYSTEMD_TIMEOUT_S = 120
"""systemd can take more than 30 s to respond while a host starts everything at once on slow cores."""


def unit_states(names: list[str]) -> dict[str, dict[str, str]]:
    """Properties of each unit, from one `systemctl show`."""
    if not names:
        return {}
    result = programs.execute(["systemctl", "show", "-p", PROPERTIES, "--", *names], timeout=_SYSTEMD_TIMEOUT_S)
    blocks = [block for block in result.out.strip().split("\n\n") if block.strip()]
    if result.exit or len(blocks) != len(names):
        cause = result.message() or f"timed out after {_SYSTEMD_TIMEOUT_S} s"
        raise Refusal(f"systemctl show failed: {cause}", code="SYSTEMD-UNRESPONSIVE")
    return {
        name: dict(line.split("=", 1) for line in block.splitlines() if "=" in line)
        for name, block in zip(names, blocks, strict=False)
    }


def last_lines(name: str) -> list[str]:
    """The end of the unit's journal."""
    journal = programs.execute(["journalctl", "-u", name, "-n", "60", "--no-pager", "-o", "cat"], timeout=15)
    return journal.out.splitlines()


def is_masked(machine: Machine, name: str) -> bool:
    path = machine.at(f"{UNITS}/{name}")
    return os.path.islink(path) and os.readlink(path) == "/dev/null"


def digest(machine: Machine, reads: list[str], wanted: dict[str, bytes | None]) -> str:
    """Digest of these files: their desired content where `wanted` has it, else their current content."""
    total = hashlib.sha256()
    for path in sorted(reads):
        content = wanted[path] if path in wanted else machine.read(path)
        part = "absent" if content is None else hashlib.sha256(content).hexdigest()
        total.update(f"{path}\0{part}\n".encode())
    return total.hexdigest()


def contents(machine: Machine, resources: list[Data]) -> dict[str, bytes | None]:
    """Path -> its content once everything is written."""
    found: dict[str, bytes | None] = {}
    for wanted in resources:
        if wanted["kind"] == "absent":
            found[wanted["path"]] = None
        elif wanted["kind"] == "file":
            now = machine.read(wanted["path"]) if wanted["once"] else None
            found[wanted["path"]] = wanted["content"].encode() if now is None else now
    return found


def started_after(machine: Machine, state: dict[str, str], reads: list[str]) -> bool:
    """Whether the unit was started after the last change to any of these files."""
    stamps = [
        int(state.get(name) or 0) for name in ("InactiveExitTimestampMonotonic", "ExecMainStartTimestampMonotonic")
    ]
    began = time.time() - time.monotonic() + max(stamps) / 1e6
    for path in reads:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            if os.stat(machine.at(path)).st_ctime > began:
                return False
    return max(stamps) > 0


def deployed(machine: Machine) -> bool:
    """Whether nines has ever started a unit here."""
    return os.path.exists(machine.at(STAMPS))


def read_stamps(machine: Machine) -> dict[str, str]:
    try:
        found: dict[str, str] = json.loads(machine.read(STAMPS) or b"{}")
    except ValueError:
        return {}
    return found


def save_stamps(machine: Machine, had: dict[str, str], read: list[dict[str, str | None]], channel: Channel) -> None:
    """Record the stamps in `read` that differ from `had`, the current ones. A value of None deletes the stamp."""
    new = {key: value for stamps in read for key, value in stamps.items() if had.get(key) != value}
    if new:
        restamp(machine, channel, new)


def forget_stamps(machine: Machine, changes: Changes, channel: Channel) -> None:
    """Drop the stamps of units that may have read a drifted file. Once it is repaired, nothing else would show that."""
    foreign = [change for change in changes if is_unit(change) and change["diff"] == FOREIGN]
    gone = {c["subject"] if c["action"] == "restart" else reload_key(c["subject"]) for c in foreign}
    if gone:
        restamp(machine, channel, dict.fromkeys(gone))


def restamp(machine: Machine, channel: Channel, changed: Mapping[str, str | None]) -> None:
    """A value of None deletes the stamp."""
    with machine.lock("stamps", channel):
        stamps = {key: value for key, value in {**read_stamps(machine), **changed}.items() if value is not None}
        machine.put(STAMPS, (json.dumps(stamps, indent=1, sort_keys=True) + "\n").encode(), 0o600)
        machine.sync()


def fresh_stamps(machine: Machine, unit: Data, wanted: dict[str, bytes | None]) -> dict[str, str]:
    """The stamps that the unit has when it is up to date: key in stamps.json -> digest."""
    stamps = {unit["name"]: digest(machine, unit["reads"], wanted)}
    if unit["reload_reads"]:
        stamps[reload_key(unit["name"])] = digest(machine, unit["reload_reads"], wanted)
    return stamps


def reload_key(name: str) -> str:
    return name + " reload"


def is_stale(stamps: dict[str, str], fresh: dict[str, str], key: str) -> bool:
    return stamps.get(key) != fresh[key]


def diff_unit(
    machine: Machine, wanted: Data, state: dict[str, str], stamps: dict[str, str], will_be: dict[str, bytes | None]
) -> Differences:
    """Differences of one unit. `will_be`: the content of files once everything is written."""
    diffs: Differences = []
    name, file_state, active = wanted["name"], state.get("UnitFileState", ""), state.get("ActiveState", "inactive")
    if wanted["masked"] != is_masked(machine, name):
        diffs.append(("mask" if wanted["masked"] else "unmask", ""))
    if not wanted["masked"]:
        if wanted["enabled"] is True and file_state not in ("enabled", "alias", "generated"):
            diffs.append(("enable", ""))
        if wanted["enabled"] is False and file_state not in ("disabled", "static", "indirect", "masked", "linked", ""):
            diffs.append(("disable", ""))
    if any(dead(machine.at(path)) for path in wanted["disks"]):
        return diffs
    runs = active in RUNNING
    fresh, on_disk = fresh_stamps(machine, wanted, will_be), fresh_stamps(machine, wanted, {})
    if wanted["running"] is False and runs:
        diffs.append(("stop", ""))
    elif wanted["running"] is True and not runs:
        diffs.append(("start", ""))
    elif wanted["running"] is True and active == "activating":
        # Started by a killed run, or being retried by systemd: join that start, or restart if its files are outdated.
        diffs.append(("start", "(starting)\n"))
    elif wanted["running"] is True and is_stale(stamps, fresh, name):
        why = "(started outside nines)\n" if name not in stamps else "(its files changed)\n"
        diffs.append(("restart", why))
    elif wanted["running"] is True and on_disk[name] != fresh[name] and started_after(machine, state, wanted["reads"]):
        diffs.append(("restart", FOREIGN))
    elif runs and wanted.get("managed") and _outdated(machine, wanted, state, stamps, fresh, on_disk):
        diffs.append(("restart", "(its files changed)\n"))
    elif runs and wanted["reload_reads"] and is_stale(stamps, fresh, reload_key(name)):
        # Pacemaker, for one, also starts units: not stale if it was started after its files were written.
        if not (on_disk == fresh and started_after(machine, state, wanted["reload_reads"])):
            diffs.append(("reload", "(its files changed)\n"))
    elif runs and wanted["reload_reads"] and on_disk[reload_key(name)] != fresh[reload_key(name)]:
        # systemd does not record the time of the last reload.
        diffs.append(("reload", FOREIGN))
    return diffs


def _outdated(
    machine: Machine,
    unit: Data,
    state: dict[str, str],
    stamps: dict[str, str],
    fresh: dict[str, str],
    on_disk: dict[str, str],
) -> bool:
    """For a unit that Pacemaker starts, which leaves no stamp."""
    name = unit["name"]
    if on_disk[name] != fresh[name]:
        return True
    return is_stale(stamps, fresh, name) and not started_after(machine, state, unit["reads"])


def diff_leftovers(resources: list[Data], stamps: dict[str, str]) -> list[tuple[str, str]]:
    """(unit, action) for units that nines started here and that are no longer declared."""
    declared = {resource["name"] for resource in resources if resource["kind"] == "unit"}
    templates = {name.partition("@")[0] for name in declared if "@" in name}
    left = sorted(name for name in {*stamps} - declared if " " not in name and name.partition("@")[0] not in templates)
    found: list[tuple[str, str]] = []
    for name, state in unit_states(left).items():
        found += [(name, "disable")] if state.get("UnitFileState") == "enabled" else []
        found += [(name, "stop")] if state.get("ActiveState") in RUNNING else []
    return found


def is_unit(change: Data) -> bool:
    return change["kind"] == "unit"


def is_unit_action(change: Data) -> bool:
    """Whether it is a start, stop, restart or reload, which `units` performs and `write` does not."""
    return is_unit(change) and change["action"] in UNIT_ACTIONS


def set_enabled(machine: Machine, changes: Changes) -> None:
    for action in ("disable", "enable"):
        names = [change["subject"] for change in changes if change["action"] == action]
        if names:
            machine.check_output("systemctl", action, "--no-reload", "--quiet", "--", *names, timeout=90)
