"""From a cloud's file or name, as given on the command line, to what verbs work with."""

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
    """The cloud of a file or name; None: $NINES_CLOUD, else lab. Raises SpecError."""
    return load_placed(given)[0]


def load_placed(given: str | None, changes: Sequence[str] = ()) -> tuple[Cloud, Places]:
    """The same with these changes (`--set`), and where everything stands in its file."""
    from fournines.model import load_with_places
    from fournines.services import catalogue

    path = find_cloud(given)
    cloud, document = load_with_places(path, catalogue(), changes)
    return cloud, Places(path, document)


@dataclass(frozen=True, slots=True)
class Places:
    """Where the parts of a cloud stand in its file."""

    path: Path
    document: Document

    def of(self, loc: tuple[str, ...]) -> str:
        """`file:line:column` of the key with that path, or of the last part of it that the file has."""
        mark = place(self.document, loc, key=True)
        return f"{self.path}:{mark.line}:{mark.column}"


def wiping(cloud: Cloud, names: Collection[str] | None) -> Cloud:
    """The cloud with these disks free to be taken whatever they hold: a disk by its serial number where the cloud file
    has that, else as HOST:DEVICE, as one for block.db. Raises NinesError for one that it has not."""
    wanted = set(names or ())
    known = {
        name for host in cloud.hosts for disk in host.disks for name in (_own(host, disk), _db(host, disk)) if name
    }
    if unknown := sorted(wanted - known):
        from fournines.model.spec.problems import suggest

        near = suggest(unknown[0], sorted(known))
        raise NinesError(
            f"--wipe {unknown[0]}: no disk of {cloud.name} is called so{near}", "call it as nines plan does"
        )
    if not wanted:
        return cloud

    def freed(host: model.Host) -> model.Host:
        disks = (
            replace(disk, wipe=_own(host, disk) in wanted, wipe_db=_db(host, disk) in wanted) for disk in host.disks
        )
        return replace(host, disks=tuple(disks))

    return cloud.with_hosts(map(freed, cloud.hosts))


def _own(host: model.Host, disk: model.Disk) -> str:
    return disk.serial or f"{host.name}:{disk.path}"


def _db(host: model.Host, disk: model.Disk) -> str | None:
    return f"{host.name}:{disk.db}" if disk.db else None


def connect(
    given: str | None, wipe: Collection[str] | None = None, *, gather: bool = False
) -> tuple[Cloud, State, Fleet]:
    """The cloud, its state and its hosts. Their hardware is as last recorded; with `gather` they are asked for it.
    Raises SpecError."""
    from fournines.deploy import hardware
    from fournines.hosts.fleet import fleet

    cloud = wiping(load(given), wipe)
    state = State(cloud.name)
    hosts = fleet(cloud, state)
    return hardware.gather(cloud, hosts, state) if gather else hardware.recall(cloud, state), state, hosts


def host(fleet: Fleet, name: str) -> Host:
    """The host of that name. Raises HostError, suggesting the near name."""
    if name in fleet:
        return fleet[name]
    from fournines.model.spec.problems import suggest

    raise HostError(name, f"no such host in this cloud{suggest(name, list(fleet))}")


def name(given: str | None) -> str:
    """The cloud's name, also when its file cannot be read any more: what is to be taken down needs no design.

    Of the file only one line is looked at, `name: ...`; without it, the name is what was given. Raises NinesError.
    """
    wanted = given or os.environ.get("NINES_CLOUD") or "lab"
    try:
        text = find_cloud(wanted).read_text(encoding="utf-8")
    except (SpecError, OSError, ValueError):
        text = ""
    found = re.search(r"^name:[ \t]*['\"]?([a-z][a-z0-9-]*)['\"]?[ \t]*(#.*)?$", text, re.MULTILINE)
    result = found[1] if found else Path(wanted).stem
    if not re.fullmatch(r"[a-z][a-z0-9-]{0,15}", result):
        raise NinesError(f"{result!r} cannot be the name of a cloud", "give the cloud's name or file")
    return result


def refuse_unless_lab(given: str | None) -> None:
    """Raises NinesError when the file says that the hosts are not ours. A file that cannot be read says nothing."""
    try:
        cloud = load(given)
    except SpecError:
        return
    if cloud.provider != "lab":
        raise NinesError(
            f"the hosts of {cloud.name} are real ones (provider {cloud.provider}): nines does not take them down",
            "stop or reinstall them yourself",
        )
