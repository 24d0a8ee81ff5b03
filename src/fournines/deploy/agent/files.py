"""Files, directories, symbolic links, and paths that must be absent."""

from __future__ import annotations

import hashlib
import os
import stat
import time

from fournines.deploy.agent import renewal_rule
from fournines.deploy.agent.machine import Data, Differences, Machine, Refusal, temporary_path

MAX_DIFF = 64 * 1024


def text_diff(path: str, old: bytes, new: bytes) -> str:
    """Unified diff, at most 64 KiB."""
    import difflib

    try:
        before, after = old.decode(), new.decode()
    except UnicodeDecodeError:
        return f"(binary: {len(old)} -> {len(new)} bytes)\n"
    if len(before) + len(after) > 4 * MAX_DIFF:
        return f"(large: {len(old)} -> {len(new)} bytes)\n"
    lines = difflib.unified_diff(before.splitlines(), after.splitlines(), path, path, "now", "wanted", lineterm="")
    text = "".join(line + "\n" for line in lines) or "(only line endings differ)\n"
    return text if len(text) <= MAX_DIFF else text[:MAX_DIFF] + "\n(truncated)\n"


def attributes(machine: Machine, info: os.stat_result, wanted: Data) -> str:
    """Differences in mode and owner, one line each."""
    diff = ""
    mode = stat.S_IMODE(info.st_mode)
    if mode != wanted["mode"]:
        diff += "mode: {:04o} -> {:04o}\n".format(mode, wanted["mode"])
    if os.geteuid() == 0:
        ids = machine.owner(wanted["owner"], wanted["group"])
        if ids != (info.st_uid, info.st_gid):
            diff += "owner: {}:{} -> {}:{}\n".format(info.st_uid, info.st_gid, wanted["owner"], wanted["group"])
    return diff


def ids_of(machine: Machine, wanted: Data) -> tuple[int, int] | None:
    ids = machine.owner(wanted["owner"], wanted["group"])
    if ids is None and os.geteuid() == 0:
        raise Refusal("no such user or group: {owner}:{group}".format(**wanted), code="DEPLOY-OWNER-UNKNOWN")
    return ids


def has_content(machine: Machine, wanted: Data) -> bool:
    """For a file that was sent as a digest: whether the host has that content. If so, `wanted` gets it."""
    content = machine.read(wanted["path"]) if os.path.isfile(machine.at(wanted["path"])) else None
    if content and (series := wanted.get("series")):
        text = content.decode(errors="replace")
        if held := renewal_rule.position(series, text):
            content = renewal_rule.replaced(series, text, held, 0).encode()
    if content is None or hashlib.sha256(content).hexdigest() != wanted["sha256"]:
        return False
    wanted["content"] = content.decode()
    return True


def follow_renewals(machine: Machine, resources: list[Data]) -> None:
    """Give each file that has a `series` the certificate that this host should have now. Idempotent."""
    for wanted in resources:
        if series := wanted.get("series"):
            held = renewal_rule.position(series, (machine.read(wanted["path"]) or b"").decode(errors="replace"))
            chosen = renewal_rule.expected(series, held, time.time())
            given = renewal_rule.position(series, wanted["content"]) or 0
            wanted["content"] = renewal_rule.replaced(series, wanted["content"], given, chosen)


def diff_file(machine: Machine, wanted: Data) -> Differences:
    path, content = wanted["path"], wanted["content"].encode()
    left_over = os.path.lexists(machine.at(temporary_path(path)))
    try:
        info = os.lstat(machine.at(path))
    except (FileNotFoundError, NotADirectoryError):
        return [("create", "(secret changed)\n" if wanted["secret"] else text_diff(path, b"", content))]
    if wanted["once"]:
        return [("update", "(leftover of an interrupted write)\n")] if left_over else []
    if not stat.S_ISREG(info.st_mode):
        kind = "folder" if stat.S_ISDIR(info.st_mode) else "link" if stat.S_ISLNK(info.st_mode) else "special file"
        return [("update", f"(now a {kind})\n")]
    diff = attributes(machine, info, wanted)
    now = machine.read(path) or b""
    if now != content:
        # The old content of a file that becomes world-readable may hold a secret.
        secret = wanted["secret"] or wanted["mode"] & ~info.st_mode & stat.S_IROTH
        diff += "(secret changed)\n" if secret else text_diff(path, now, content)
    if left_over:
        diff += "(leftover of an interrupted write)\n"
    return [("update", diff)] if diff else []


def apply_file(machine: Machine, wanted: Data) -> None:
    if wanted["once"] and os.path.lexists(machine.at(wanted["path"])):
        machine.remove(temporary_path(wanted["path"]))
    else:
        machine.put(wanted["path"], wanted["content"].encode(), wanted["mode"], ids_of(machine, wanted))


def diff_directory(machine: Machine, wanted: Data) -> Differences:
    try:
        info = os.stat(machine.at(wanted["path"]))
    except (FileNotFoundError, NotADirectoryError):
        return [("create", "")]
    if not stat.S_ISDIR(info.st_mode):
        return [("update", "(now not a folder)\n")]
    diff = attributes(machine, info, wanted)
    return [("update", diff)] if diff else []


def apply_directory(machine: Machine, wanted: Data) -> None:
    path = machine.at(wanted["path"])
    ids = ids_of(machine, wanted)
    # Create it private, and set the owner before the mode.
    os.makedirs(os.path.dirname(path), 0o755, exist_ok=True)
    if not os.path.isdir(path):
        os.mkdir(path, 0o700)
    if ids is not None and os.geteuid() == 0:
        os.chown(path, ids[0], ids[1])
    os.chmod(path, wanted["mode"])
    machine.written[os.path.dirname(path)] = None


def diff_link(machine: Machine, wanted: Data) -> Differences:
    path = machine.at(wanted["path"])
    if not os.path.lexists(path):
        return [("create", "-> {}\n".format(wanted["target"]))]
    now = os.readlink(path) if os.path.islink(path) else "(not a link)"
    return [] if now == wanted["target"] else [("update", "{} -> {}\n".format(now, wanted["target"]))]


def apply_link(machine: Machine, wanted: Data) -> None:
    machine.link(wanted["path"], wanted["target"])


def diff_absent(machine: Machine, wanted: Data) -> Differences:
    return [("remove", "")] if os.path.lexists(machine.at(wanted["path"])) else []


def apply_absent(machine: Machine, wanted: Data) -> None:
    machine.remove(wanted["path"])
