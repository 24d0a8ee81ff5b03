"""Debian packages: which are missing, and their installation with nothing started by itself."""

from __future__ import annotations

import errno
import fcntl
import os
import time

from fournines.deploy.agent import apt_output, programs
from fournines.deploy.agent.disks import used_by
from fournines.deploy.agent.line import Line
from fournines.deploy.agent.machine import Data, Machine, Refusal
from fournines.deploy.agent.units import unit_states

POLICY = "/usr/sbin/policy-rc.d"
POLICY_SAVED = POLICY + ".before-fournines"
LOCKS = ("/var/lib/dpkg/lock-frontend", "/var/lib/apt/lists/lock")
OTHERS_BOUND = 1200.0
INSTALL_BOUND = 1800.0
LOG = "/var/log/fournines-apt.log"
"""Output of the last installation."""
_SYSTEM_DAEMONS = ("dbus.service", "systemd-udevd.service")
POLICY_TEXT = b"#!/bin/sh\n# Written by fournines while it installs packages: nothing starts by itself.\nexit 101\n"


def names_in(resources: list[Data]) -> list[str]:
    return [resource["name"] for resource in resources if resource["kind"] == "package"]


def versions(names: list[str]) -> dict[str, str]:
    """Of those that are installed."""
    if not names:
        return {}
    ran = programs.execute(["dpkg-query", "-W", "-f", "${Package} ${db:Status-Status} ${Version}\n", *names])
    # Exit 1 only says that some are not known.
    if ran.exit not in (0, 1):
        raise Refusal("dpkg-query: " + ran.said())
    rows = [line.split() for line in ran.out.splitlines()]
    return {row[0]: row[2] for row in rows if row[1:2] == ["installed"]}


def install(machine: Machine, wanted: dict[str, str], line: Line) -> None:
    """Install packages (name -> service) with nothing started by itself, and finish an interrupted installation."""
    await_others(machine, line)
    if machine.read(POLICY) not in (None, POLICY_TEXT):
        os.replace(machine.at(POLICY), machine.at(POLICY_SAVED))
    machine.put(POLICY, POLICY_TEXT, 0o755)
    machine.put(LOG, b"")
    # After a power loss the policy is what tells of the interrupted installation.
    machine.settle()
    try:
        with line.beating(lambda: progress(machine)):
            _install(machine, wanted)
    finally:
        _reload_system_daemons(machine)
        allow_starts(machine)


def progress(machine: Machine) -> str:
    """How far the running installation is, whichever run began it; nothing without one."""
    if machine.read(POLICY) != POLICY_TEXT:
        return ""
    return apt_output.progress((machine.read(LOG) or b"").decode(errors="replace"))


def _install(machine: Machine, wanted: dict[str, str]) -> None:
    apt = ["apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=120", "-o", "Dpkg::Options::=--force-confold"]
    # apt refuses to work before this. It fails while dependencies are not unpacked yet: --fix-broken brings those.
    programs.execute(["dpkg", "--configure", "-a", "--force-confold"], timeout=900)
    # Hosts whose indexes are of different days would install different versions.
    updated = programs.execute([*apt, "update"], timeout=300)
    installing = [*apt, "-o", "Dpkg::Use-Pty=0", "install", "--no-install-recommends"]
    if programs.execute(["dpkg", "--audit"]).out.strip():
        _logged(machine, [*installing, "--fix-broken", "--no-remove", "--"])
    ran = _logged(machine, [*installing, "--", *wanted])
    if ran.exit is None:
        raise Refusal(
            f"apt-get install timed out after {INSTALL_BOUND:g} s, at {progress(machine)}",
            f"see {LOG} on the host, then run nines again",
        )
    if ran.exit != 0:
        # Without a network it only warns, and exits 0.
        if "\ndpkg: " not in ran.out and (updated.exit != 0 or "Err:" in updated.out):
            raise Refusal(f"apt-get update: {apt_output.errors(updated.err + updated.out)}", apt_output.SOURCES)
        raise apt_output.failure(ran.out, wanted, LOG)


def _logged(machine: Machine, argv: list[str]) -> programs.Ran:
    return programs.execute(argv, timeout=INSTALL_BOUND, log=machine.at(LOG))


def _reload_system_daemons(machine: Machine) -> None:
    """Packages reload these when they bring users, policies or rules, and our policy has kept them from it. D-Bus that
    does not know the user polkitd denies polkit its name, and libvirt then refuses every client."""
    for name, state in unit_states(list(_SYSTEM_DAEMONS)).items():
        if state.get("ActiveState") == "active":
            machine.tool("systemctl", "reload", name, timeout=90)


def await_others(machine: Machine, line: Line) -> None:
    """Until nobody else works with packages, as a new host does by itself after its first boot. What that one upgrades
    must be able to start again."""
    began = time.monotonic()
    for lock in map(machine.at, LOCKS):
        with line.beating(lambda lock=lock: f"another program works with packages: {used_by(machine, lock)}"):
            while not free(lock):
                if line.gone or time.monotonic() - began > OTHERS_BOUND:
                    raise Refusal(
                        f"{used_by(machine, lock)}: it has worked with packages for more than {OTHERS_BOUND:g} s",
                        "see what it does; when it has ended, run nines again",
                    )
                time.sleep(0.5)


def free(lock: str) -> bool:
    """Whether nobody holds it. dpkg and apt-get lock as `lockf` does."""
    try:
        with open(lock, "r+") as file:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except FileNotFoundError:
        return True
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EAGAIN):
            raise
        return False
    return True


def allow_starts(machine: Machine) -> None:
    """Take back our policy-rc.d; the one that was there before returns."""
    if os.path.lexists(machine.at(POLICY_SAVED)):
        os.replace(machine.at(POLICY_SAVED), machine.at(POLICY))
    elif machine.read(POLICY) == POLICY_TEXT:
        machine.remove(POLICY)
