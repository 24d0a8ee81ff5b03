"""Finds this host's pending updates, and the units that use their files. Prints JSON.

package_updates.py brief      {security, reboot, phase, upgrade}, from the package lists as they are; cached
package_updates.py list       refresh the lists; {packages: [{name, installed, version, security}], reboot, phase,
                              suites: {name: the suites that offer that version}}
package_updates.py prepare    download the updates, record the units that use them, and print `stale`
package_updates.py stale      {units: those that need a restart, reboot, boot, phase}
package_updates.py phase P    record how far the update has come; `done` removes the record
package_updates.py postpone   record that a reboot is due, until the next boot
package_updates.py clean      remove old kernels and downloaded packages; {removed: packages}
package_updates.py release list|pending|download NAME/SUITE...
                              the `packages` that installing these would change, after refreshing the lists (list) or
                              downloading them
"""

import contextlib
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import Any

from fournines.atomic import write_atomic
from fournines.commands import output_of

ROOT = os.environ.get("NINES_ROOT", "")
RECORD = Path(f"{ROOT}/var/lib/fournines/update.json")
UPGRADE_MARKS = "/var/lib/fournines/upgrade"
"""Where earlier releases of nines recorded an unfinished upgrade."""
CHECKPOINT = "/var/lib/fournines/checkpoint.json"
CACHE = Path(f"{ROOT}/run/fournines-updates.json")
UPGRADE = ("upgrade", "--with-new-pkgs", "--no-install-recommends")
"""New packages, since a new kernel is one. It never removes any."""
_PURGE = ("purge", "--no-auto-remove", "--")
_ACTION = re.compile(r"^(Inst|Purg|Remv) (\S+)", re.M)
_INSTALL = re.compile(r"^Inst (\S+) (?:\[(\S+)\] )?\((\S+) (.*)\)", re.M)
_INTERPRETED = {"/usr/lib/python3": "python3", "/usr/lib/erlang/": "beam.smp", "/usr/lib/rabbitmq/": "beam.smp"}
"""Files that no process maps: their folder -> part of the name of their interpreter's file."""
_BOOT_PACKAGES = re.compile(r"linux-image-|firmware-|.*-microcode$")
_POSTPONED = "/run/fournines-reboot-required"
"""Not Debian's file, at which unattended-upgrades or another tool of the site might reboot."""
_DELETED = " (deleted)"


def program(*argv: str, timeout: "float | None" = None) -> str:
    env = {**os.environ, "LC_ALL": "C", "DEBIAN_FRONTEND": "noninteractive", "NEEDRESTART_SUSPEND": "1"}
    return output_of(*argv, env=env, timeout=timeout)


def parse(simulation: str) -> "list[dict[str, Any]]":
    return [
        {"name": name, "installed": old or None, "version": new, "security": "security" in origins.lower()}
        for name, old, new, origins in _INSTALL.findall(simulation)
    ]


def pending(timeout: "float | None" = None) -> "list[dict[str, Any]]":
    # After an interrupted installation, apt may refuse to plan. The upgrade finishes that installation first.
    if phase() and program("dpkg", "--audit").strip():
        return []
    return parse(program("apt-get", "-s", *UPGRADE, timeout=timeout))


def kernel_version(name: str) -> "list[int]":
    return [int(number) for number in re.findall(r"\d+", name.removesuffix(flavor(name)))]


def flavor(name: str) -> str:
    return re.sub(r"^[^-]*(-\d+)?", "", name)


def installed_kernels() -> "list[str]":
    return [path.name.removeprefix("vmlinuz-") for path in Path(f"{ROOT}/boot").glob("vmlinuz-*")]


def old_kernels(installed: Collection[str], running: str) -> "list[str]":
    """The kernels to remove. Pure.

    Never the running one, nor the newest of a flavor. Two of each flavor stay, so that one is a fallback. A host that
    runs none of its kernels has shown none to boot, and keeps all.
    """
    old: list[str] = []
    for kind in {*map(flavor, installed)} if running in installed else ():
        same = (name for name in installed if flavor(name) == kind)
        old += sorted(same, key=lambda name: (name == running, kernel_version(name)))[:-2]
    return sorted(old)


def clean() -> "dict[str, list[str]]":
    """A kernel stays if it is held, was installed manually, or a package of another version depends on it."""
    removed: list[str] = []
    errors: list[str] = []

    def purge(kernel: str) -> None:
        names = (f"linux-image-{kernel}", f"linux-image-{kernel}-unsigned")
        unused = {*program("apt-mark", "showauto").split()} - {*program("apt-mark", "showhold").split()}
        if own := sorted(unused.intersection(names)):
            plan = _ACTION.findall(program("apt-get", "-s", *_PURGE, *own))
            # For the sake of its headers, apt would replace a signed kernel with the unsigned one.
            if twins := [package for action, package in plan if action == "Inst" and package in names]:
                own += twins
                plan = _ACTION.findall(program("apt-get", "-s", *_PURGE, *own))
            if all(action != "Inst" and kernel in package for action, package in plan):
                program("apt-get", "-qy", "-o", "DPkg::Lock::Timeout=120", *_PURGE, *own)
                removed.extend(package for _, package in plan)

    def attempt(work: "Callable[..., object]", *words: str) -> None:
        try:
            work(*words)
        except SystemExit as error:
            errors.append(str(error))

    attempt(program, "apt-get", "clean")
    for kernel in old_kernels(installed_kernels(), os.uname().release):
        attempt(purge, kernel)
    if errors:
        sys.exit("; ".join(errors))
    return {"removed": removed}


def needs_reboot() -> bool:
    running = os.uname().release
    kernels = [name for name in installed_kernels() if flavor(name) == flavor(running)]
    # A container does not run any of its own kernels.
    newer = running in kernels and max(kernels, key=kernel_version) != running
    return newer or any(os.path.exists(f"{ROOT}{path}") for path in ("/run/reboot-required", _POSTPONED))


def postpone() -> None:
    Path(f"{ROOT}{_POSTPONED}").touch()


def boot() -> str:
    return Path(f"{ROOT}/proc/sys/kernel/random/boot_id").read_text().strip()


def record() -> "dict[str, Any]":
    return json.loads(RECORD.read_text()) if RECORD.exists() else {}


def phase() -> str:
    return record().get("phase", "")


def write_record(content: "dict[str, Any]") -> None:
    write_atomic(RECORD, json.dumps(content))


def processes() -> "Iterator[tuple[str, set[str]]]":
    """(unit, mapped files) of each process, except those of logins. The unit of a guest is `machine.slice`."""
    for folder in Path(f"{ROOT}/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            group = re.search(r"^0::/(.*)", (folder / "cgroup").read_text(), re.M)
            parts = group[1].split("/") if group else [""]
            units = [part for part in parts if part.endswith(".service")] if parts[0] == "system.slice" else []
            if unit := parts[0] if parts[0] in ("init.scope", "machine.slice") else "".join(units[:1]):
                yield unit, {*re.findall(r" (/usr/.*)", (folder / "maps").read_text(errors="replace"))}


def users_of(files: Collection[str]) -> "set[str]":
    """The units that use these files, or files that were already replaced."""
    interpreters = {name for folder, name in _INTERPRETED.items() if any(each.startswith(folder) for each in files)}
    return {
        unit
        for unit, mapped in processes()
        if any(
            each in files or each.endswith(_DELETED) or any(name in each for name in interpreters) for each in mapped
        )
    }


def stale() -> "dict[str, Any]":
    found = record()
    same_boot = found.get("boot") == boot()
    running = {unit for unit, _ in processes()}
    units = users_of(()) | (running & {*found["units"]} if same_boot else set[str]())
    reboot = needs_reboot() or (same_boot and found["reboot"])
    return {"units": sorted(units), "reboot": reboot, "boot": boot(), "phase": phase()}


def prepare() -> "dict[str, Any]":
    if packages := pending():
        program("apt-get", "-qy", "-o", "DPkg::Lock::Timeout=1200", "--download-only", *UPGRADE)
    installed = [each["name"] for each in packages if each["installed"]]
    listed: list[str] = program("dpkg-query", "--listfiles", *installed).splitlines() if installed else []
    # Some packages still list /lib and /bin, which are links into /usr.
    files = {path if path.startswith("/usr/") else f"/usr{path}" for path in listed}
    before = stale()
    units = sorted({*before["units"], *users_of(files)})
    reboot = before["reboot"] or any(_BOOT_PACKAGES.match(each["name"]) for each in packages)
    write_record({"boot": boot(), "units": units, "reboot": reboot, "phase": before["phase"] or "prepared"})
    return stale()


def set_phase(name: str) -> None:
    if name == "done":
        RECORD.unlink(missing_ok=True)
    else:
        write_record({**record(), "phase": name})


def suites(packages: "list[dict[str, Any]]") -> "dict[str, list[str]]":
    """As the sources name them. apt's plan only has aliases, such as `testing`."""
    wanted = {each["name"]: each["version"] for each in packages}
    table = program("apt-cache", "madison", *wanted) if wanted else ""
    found: dict[str, list[str]] = {}
    for name, version, suite in re.findall(r"^ *(\S+) \| +(\S+) \| \S+ (\S+)/\S+ .*Packages$", table, re.M):
        if wanted.get(name) == version:
            found.setdefault(name, []).append(suite)
    return found


def listing() -> "dict[str, Any]":
    program("apt-get", "-q", "--error-on=any", "update")
    packages = pending()
    return {"packages": packages, "reboot": needs_reboot(), "phase": phase(), "suites": suites(packages)}


def release(what: str, *packages: str) -> "list[dict[str, Any]] | None":
    """None: an installation was interrupted, and apt cannot plan."""
    install = ("install", "--no-install-recommends", "--no-remove", "--", *packages)
    if what == "list":
        program("apt-get", "-q", "--error-on=any", "update")
    if program("dpkg", "--audit").strip():
        return None
    if (found := parse(program("apt-get", "-s", *install))) and what == "download":
        program("apt-get", "-qy", "-o", "DPkg::Lock::Timeout=1200", "--download-only", *install)
    return found


def upgrading() -> "list[str]":
    """The projects of an unfinished upgrade."""
    names = {path.name for path in Path(f"{ROOT}{UPGRADE_MARKS}").glob("*")}
    with contextlib.suppress(FileNotFoundError):
        keys = json.loads(Path(f"{ROOT}{CHECKPOINT}").read_text())["sections"].get("upgrade", ())
        names.update(key.split()[-1] for key in keys if key.startswith("round "))
    return sorted(names)


def brief(timeout: str = "10") -> "dict[str, Any]":
    """apt needs a second or more to plan, so its result is reused until the lists or the packages change. If it is
    slow or refuses, as in the middle of an upgrade, `security` is null and the rest is still reported."""
    key = [os.stat(f"{ROOT}/var/lib/{path}").st_mtime_ns for path in ("dpkg/status", "apt/lists")]
    cached: dict[str, Any] = {}
    with contextlib.suppress(OSError, ValueError):
        cached = json.loads(CACHE.read_text())
    if cached.get("key") != key:
        cached = {"key": key, "security": None}
        with contextlib.suppress(OSError, subprocess.TimeoutExpired, SystemExit):
            cached["security"] = [each["name"] for each in pending(float(timeout)) if each["security"]]
            CACHE.write_text(json.dumps(cached))
    return {"security": cached["security"], "reboot": needs_reboot(), "phase": phase(), "upgrade": upgrading()}


if __name__ == "__main__":
    verbs: "dict[str, Any]" = {"brief": brief, "list": listing, "prepare": prepare, "stale": stale, "phase": set_phase}
    verbs |= {"release": release, "clean": clean, "postpone": postpone}
    print(json.dumps(verbs[sys.argv[1]](*sys.argv[2:])))
