"""Queries and installs Debian packages, without letting them start their daemons."""

from __future__ import annotations

import errno
import fcntl
import os
import time
from collections.abc import Callable

from fournines.deploy.agent import apt_output, programs
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.disks import used_by
from fournines.deploy.agent.machine import Data, Machine, Refusal
from fournines.deploy.agent.units import unit_states

POLICY = "/usr/sbin/policy-rc.d"
POLICY_SAVED = POLICY + ".before-fournines"
LOCKS = ("/var/lib/dpkg/lock-frontend", "/var/lib/apt/lists/lock")
APT_LOCK_TIMEOUT = 1200.0
INSTALL_TIMEOUT = 1800.0
LOG = "/var/log/fournines-apt.log"
"""Output of the last installation."""
_APT = ("apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=120", "-o", "Dpkg::Options::=--force-confold")
_INSTALL = (*_APT, "-o", "Dpkg::Use-Pty=0", "install", "--no-install-recommends")
_SYSTEM_DAEMONS = ("dbus.service", "systemd-udevd.service")
POLICY_TEXT = b"#!/bin/sh\n# Written by fournines while it installs packages: nothing starts by itself.\nexit 101\n"


def names_in(resources: list[Data]) -> list[str]:
    return [resource["name"] for resource in resources if resource["kind"] == "package"]


def versions(names: list[str]) -> dict[str, str]:
    """Name -> version, for those of the packages that are installed."""
    if not names:
        return {}
    result = programs.execute(["dpkg-query", "-W", "-f", "${Package} ${db:Status-Status} ${Version}\n", *names])
    # Exit 1 only means that some packages are unknown.
    if result.exit not in (0, 1):
        raise Refusal("dpkg-query: " + result.message(), code="HOST-COMMAND-FAILED")
    rows = [line.split() for line in result.out.splitlines()]
    return {row[0]: row[2] for row in rows if row[1:2] == ["installed"]}


def install(machine: Machine, wanted: dict[str, str], channel: Channel, vet: Callable[[list[str]], None]) -> None:
    """Install packages (NAME[/SUITE] -> service) without starting daemons; finish any interrupted installation.

    `vet` gets apt's command once the package lists are fresh, and may raise Refusal.
    """
    _without_starts(machine, channel, lambda: _install(machine, wanted, vet))


def upgrade(machine: Machine, request: Data, channel: Channel) -> Data:
    """The `upgrade` operation: install `packages` (NAME/SUITE), or else all updates, from the current package lists.
    It restarts no daemon."""
    with machine.lock("write", channel, INSTALL_TIMEOUT, lambda: progress(machine)):
        _without_starts(machine, channel, lambda: _upgrade(machine, request.get("packages", [])))
    return {}


def _without_starts(machine: Machine, channel: Channel, work: Callable[[], None]) -> None:
    wait_for_apt_locks(machine, channel)
    if machine.read(POLICY) not in (None, POLICY_TEXT):
        os.replace(machine.at(POLICY), machine.at(POLICY_SAVED))
    machine.put(POLICY, POLICY_TEXT, 0o755)
    machine.put(LOG, b"")
    # After a power loss, our policy-rc.d marks the installation as interrupted.
    machine.sync()
    try:
        with channel.heartbeat(lambda: progress(machine)):
            work()
    finally:
        _reload_system_daemons(machine)
        allow_starts(machine)


def progress(machine: Machine) -> str:
    """Progress of the current installation, whichever run started it; empty if there is none."""
    if machine.read(POLICY) != POLICY_TEXT:
        return ""
    return apt_output.progress((machine.read(LOG) or b"").decode(errors="replace"))


def _configure_unpacked() -> None:
    """apt requires this after an interruption. It fails if dependencies are not unpacked yet; see `_fix_broken`."""
    programs.execute(["dpkg", "--configure", "-a", "--force-confold"], timeout=900)


def _fix_broken(machine: Machine) -> None:
    if programs.execute(["dpkg", "--audit"]).out.strip():
        _logged(machine, [*_INSTALL, "--fix-broken", "--no-remove", "--"])


def _upgrade(machine: Machine, packages: list[str]) -> None:
    _configure_unpacked()
    _fix_broken(machine)
    everything = [*_APT, "-o", "Dpkg::Use-Pty=0", "upgrade", "--with-new-pkgs", "--no-install-recommends"]
    result = _logged(machine, [*_INSTALL, "--no-remove", "--", *packages] if packages else everything)
    if result.exit != 0:
        raise apt_output.failure(result.out or f"timed out after {INSTALL_TIMEOUT:g} s", {}, LOG)


def _install(machine: Machine, wanted: dict[str, str], vet: Callable[[list[str]], None]) -> None:
    _configure_unpacked()
    # Hosts with indexes from different days would install different versions.
    updated = programs.execute([*_APT, "update"], timeout=300)
    _fix_broken(machine)
    command = [*_INSTALL, "--", *wanted]
    vet(command)
    result = _logged(machine, command)
    if result.exit is None:
        raise Refusal(
            f"apt-get install timed out after {INSTALL_TIMEOUT:g} s, at {progress(machine)}",
            f"see {LOG} on the host, then run nines again",
            code="APT-INSTALL-FAILED",
        )
    if result.exit != 0:
        # Without a network, apt-get update only warns and exits 0.
        if "\ndpkg: " not in result.out and (updated.exit != 0 or "Err:" in updated.out):
            cause = apt_output.errors(updated.err + updated.out)
            raise Refusal(f"apt-get update: {cause}", apt_output.SOURCES_REMEDY, code="APT-SOURCES")
        raise apt_output.failure(result.out, wanted, LOG)


def _logged(machine: Machine, argv: list[str]) -> programs.Result:
    return programs.execute(argv, timeout=INSTALL_TIMEOUT, log=machine.at(LOG))


def _reload_system_daemons(machine: Machine) -> None:
    """Do the reloads that our policy-rc.d blocked, which packages need for new users, policies or rules.

    If D-Bus does not know the user polkitd, it denies polkit its bus name, and libvirt then refuses every client.
    """
    for name, state in unit_states(list(_SYSTEM_DAEMONS)).items():
        if state.get("ActiveState") == "active":
            machine.check_output("systemctl", "reload", name, timeout=90)


def wait_for_apt_locks(machine: Machine, channel: Channel) -> None:
    """Wait for other apt or dpkg processes, such as a new host's first-boot upgrade.

    Must precede our policy-rc.d, which would keep the daemons that they upgrade from restarting.
    """
    began = time.monotonic()
    for lock in map(machine.at, LOCKS):
        with channel.heartbeat(lambda lock=lock: f"the apt lock: {used_by(machine, lock)}"):
            while not free(lock):
                if channel.closed or time.monotonic() - began > APT_LOCK_TIMEOUT:
                    raise Refusal(
                        f"timed out after {APT_LOCK_TIMEOUT:g} s waiting for the apt lock: {used_by(machine, lock)}",
                        "check that process; once it has finished, run nines again",
                        code="APT-LOCKED",
                    )
                time.sleep(0.5)


def free(lock: str) -> bool:
    """Whether the lock is free. dpkg and apt-get use `lockf` locks."""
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
    """Remove our policy-rc.d, and restore the previous one."""
    if os.path.lexists(machine.at(POLICY_SAVED)):
        os.replace(machine.at(POLICY_SAVED), machine.at(POLICY))
    elif machine.read(POLICY) == POLICY_TEXT:
        machine.remove(POLICY)
