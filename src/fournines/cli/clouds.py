"""Turns a cloud's file or name from the command line into its `Cloud`, state and fleet."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from fournines.errors import HostError, NinesError, SpecError
from fournines.hosts import Fleet, Host
from fournines.model import Cloud, find_cloud
from fournines.model import cloud as model
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.document import place
from fournines.state import State


def load(given: str | None) -> Cloud:
    """Load a cloud by file or name. None means $NINES_CLOUD, else `lab`. Raises SpecError."""
    return load_located(given)[0]


def load_located(given: str | None, changes: Sequence[str] = ()) -> tuple[Cloud, Places]:
    """Like `load`, with `--set` overrides. Also returns the positions of the file's keys."""
    from fournines.model import load_with_places
    from fournines.services import catalogue

    path = find_cloud(given)
    cloud, document = load_with_places(path, catalogue(), changes)
    return cloud, Places(path, document)


@dataclass(frozen=True, slots=True)
class Places:
    """The positions of keys in a cloud file."""

    path: Path
    document: Document

    def of(self, loc: tuple[str, ...]) -> str:
        """`file:line:column` of the key at that path, or of its nearest ancestor in the file."""
        mark = place(self.document, loc, key=True)
        return f"{self.path}:{mark.line}:{mark.column}"


def allow_wipe(cloud: Cloud, names: Collection[str] | None) -> Cloud:
    """A copy of the cloud in which these disks may be erased. Raises NinesError for an unknown disk.

    A disk is named by its serial number. One without a serial number, and a block.db device, is named HOST:DEVICE.
    """
    known = {
        name
        for host in cloud.hosts
        for disk in host.disks
        for name in (_disk_name(host, disk), _db_name(host, disk))
        if name
    }
    wanted = {name if name in known else _with_lower_host(cloud, name) for name in names or ()}
    if unknown := sorted(wanted - known):
        from fournines.model.spec.problems import suggest

        near = suggest(unknown[0], sorted(known))
        raise NinesError(
            f"--wipe {unknown[0]}: no such disk in {cloud.name}{near}",
            "use the name that nines plan prints",
            code="WIPE-DISK-UNKNOWN",
        )
    if not wanted:
        return cloud

    def with_wipe(host: model.Host) -> model.Host:
        disks = (
            replace(disk, wipe=_disk_name(host, disk) in wanted, wipe_db=_db_name(host, disk) in wanted)
            for disk in host.disks
        )
        return replace(host, disks=tuple(disks))

    return cloud.with_hosts(map(with_wipe, cloud.hosts))


def _with_lower_host(cloud: Cloud, disk: str) -> str:
    """Paths and real serial numbers are case-sensitive. A lab's serial numbers are HOST-DISK."""
    name, colon, device = disk.partition(":")
    return f"{name.lower()}{colon}{device}" if colon or not cloud.profile.operator_hosts else disk


def _disk_name(host: model.Host, disk: model.Disk) -> str:
    return disk.serial or f"{host.name}:{disk.path}"


def _db_name(host: model.Host, disk: model.Disk) -> str | None:
    return f"{host.name}:{disk.db}" if disk.db else None


def connect(
    given: str | None,
    wipe: Collection[str] | None = None,
    *,
    gather: bool = False,
    limit: Collection[str] | None = None,
) -> tuple[Cloud, State, Fleet]:
    """The cloud, its state and its hosts. Raises SpecError.

    Hardware facts come from the last record, or with `gather` from the hosts. `limit`: the values of `--limit`.
    """
    from fournines.cli.trust import first_contact
    from fournines.deploy import hardware
    from fournines.hosts.fleet import fleet

    cloud = allow_wipe(load(given), wipe)
    state = State(cloud.name)
    hosts = fleet(cloud, state)
    only = selected(cloud, limit)
    if not gather:
        return hardware.recall(cloud, state), state, hosts
    first_contact(state, hosts, only)
    return hardware.gather(cloud, hosts, state, only), state, hosts


def selected(cloud: Cloud, limit: Collection[str] | None) -> frozenset[str] | None:
    """The hosts that `--limit` selects; None without that option. Raises NinesError."""
    if not limit:
        return None
    from fournines.deploy.limit import select

    return select(cloud, limit)


def host(fleet: Fleet, name: str) -> Host:
    """Look up a host. Raises HostError, suggesting a similar name."""
    if name in fleet:
        return fleet[name]
    from fournines.model.spec.problems import suggest

    raise HostError(name, f"no such host in this cloud{suggest(name, list(fleet))}", code="HOST-UNKNOWN")


def name(given: str | None) -> str:
    """The cloud's name, even if its file is missing or invalid, so that a lab can always be removed.

    Reads only the file's `name:` line, and falls back to the stem of `given`. Raises NinesError.
    """
    wanted = given or os.environ.get("NINES_CLOUD") or "lab"
    try:
        text = find_cloud(wanted).read_text(encoding="utf-8")
    except (SpecError, OSError, ValueError):
        text = ""
    found = re.search(r"^name:[ \t]*['\"]?([a-z][a-z0-9-]*)['\"]?[ \t]*(#.*)?$", text, re.MULTILINE)
    result = found[1] if found else Path(wanted).stem
    if not re.fullmatch(r"[a-z][a-z0-9-]{0,15}", result):
        raise NinesError(
            f"{result!r} is not a valid cloud name", "give the cloud's name or file", code="CLOUD-BAD-NAME"
        )
    return result


def require_lab(given: str | None) -> None:
    """Raise NinesError if the cloud file declares real hosts. A missing or invalid file passes."""
    try:
        cloud = load(given)
    except SpecError:
        return
    if cloud.provider != "lab":
        raise NinesError(
            f"{cloud.name} has real hosts (provider {cloud.provider}): nines down removes only labs",
            "stop or reinstall the hosts yourself",
            code="CLOUD-NOT-A-LAB",
        )
