"""Decides what the restored rows of guests must say, by what libvirt and Ceph have.

Otherwise Nova would stop a guest that was started after the backup, and start a second copy of one that has moved.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from fournines.errors import HostError
from fournines.model.steps import Command
from fournines.ops.facts import members
from fournines.ops.maintain.site import Site
from fournines.ops.restore.rbd import Inventory
from fournines.parallel import parallel
from fournines.programs import on_host

_NOT_RUNNING = ("building", "stopped", "suspended", "shelved", "shelved_offloaded")


@dataclass(frozen=True, slots=True)
class Domain:
    """A guest as libvirt has it on one host."""

    id: str
    host: str
    running: bool
    macs: Sequence[str] = ()
    volumes: Sequence[str] = ()
    name: str = ""
    paused: bool = False
    rescued: bool = False
    """Then `volumes` may be incomplete."""
    flavor: Sequence[int] = ()
    """vCPUs, MiB of memory, GiB of root disk."""
    host_bound: bool = False
    """It has pinned CPUs or PCI devices."""


@dataclass(frozen=True, slots=True)
class Migration:
    id: str
    status: str
    """`done`: an evacuation that its source has yet to clean up. `finished`: an unconfirmed resize."""
    source: str | None


@dataclass(frozen=True, slots=True)
class Guest:
    """A guest as the restored database has it."""

    id: str
    host: str
    state: str
    task: str | None = None
    launched: bool = True
    flavor: Sequence[int] = ()
    volumes: Mapping[str, bool] = field(default_factory=dict[str, bool])
    """Volume -> whether it is the root disk."""
    migrations: Sequence[Migration] = ()
    """Those that have not ended."""


@dataclass(frozen=True, slots=True)
class Decision:
    host: str
    state: str
    volumes: Collection[str]
    migrations: Sequence[Migration]
    """Those that stay open."""
    hazard: str = ""
    """Why it is locked."""
    advice: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Correction:
    guest: str
    host: str | None
    """Where it is, if the database says otherwise."""
    started: bool
    """It runs, and the database says otherwise."""


def domains(site: Site, hosts: Iterable[str], optional: Collection[str] = ()) -> dict[str, list[Domain]]:
    """By host, for those that have libvirt. Raises HostError, but only omits an `optional` host that fails."""
    command = Command(argv=("python3", "-"), stdin=on_host("guest_domains.py"), timeout=120)

    def read(name: str) -> list[Domain] | None:
        try:
            return [Domain(key, name, **each) for key, each in json.loads(site.run(name, command)).items()]
        except HostError:
            if name not in optional:
                raise
            return None

    names = sorted({*hosts} & {*members(site.cloud, "libvirt")})
    return {name: own for name, own in zip(names, parallel(read, names), strict=True) if own is not None}


def by_guest(found: Iterable[Domain]) -> dict[str, list[Domain]]:
    grouped: dict[str, list[Domain]] = {}
    for domain in found:
        grouped.setdefault(domain.id, []).append(domain)
    return grouped


def current(found: Sequence[Domain]) -> list[Domain]:
    """Without the inactive copies that a running guest left on other hosts."""
    running = {each.id for each in found if each.running}
    return [each for each in found if each.running or each.id not in running]


def corrections(rows: Mapping[str, tuple[str, str]], found: Iterable[Domain]) -> list[Correction]:
    """`rows`: guest -> (host, vm_state). Pure.

    Invariants: a guest that runs on exactly one host ends up with that host and as running. One that runs nowhere moves
    only if exactly one host has its domain. Nothing is guessed for any other.
    """
    grouped = by_guest(found)
    wanted: list[Correction] = []
    for guest, (host, state) in rows.items():
        if len(own := current(grouped.get(guest, []))) == 1:
            moved, started = own[0].host != host, own[0].running and state in _NOT_RUNNING
            wanted += [Correction(guest, own[0].host if moved else None, started)] if moved or started else []
    return wanted


def decide(
    guest: Guest, own: Sequence[Domain], up: Collection[str], ceph: Inventory, unusable: Collection[str]
) -> Decision:
    """`own`: its domains on the hosts `up`. `unusable`: volumes that are gone, or exclusive to some domain. Pure.

    Invariants:
    - A guest that runs on one host has that host, and no state in which Nova would stop it.
    - No guest keeps a volume that its domain lacks (but in rescue), or that only another guest's domain has.
    - A guest without a domain is not resumed by a host that is up. One whose root disk is gone has no host at all,
      because an evacuation boots even a stopped guest.
    - A guest on a host that could not be read keeps its state while its root disk may exist.
    - No open evacuation names the host of the guest's domain, whose nova-compute would destroy it at its start.
    """
    if not own:
        return _without_domain(guest, up, ceph, unusable)
    sources = {each.source for each in guest.migrations} - {guest.host}
    candidates = [each for each in current(own) if each.running or each.host not in sources] or current(own)
    domain = next((each for each in candidates if each.host == guest.host), candidates[0])
    disk = (ceph.disks or {}).get(f"{guest.id}_disk")
    rollback = disk.snapshots.get("nova-resize") if disk else None
    # Reverting a resize rolls the root disk back to that snapshot.
    same_resize = not disk or (rollback is not None and rollback[1] <= ceph.since)
    resizing = guest.state == "resized" and not guest.task and domain.host == guest.host and same_resize
    migrations = [
        each
        for each in guest.migrations
        if (each.source not in up or any(other.host == each.source for other in own))
        and (each.source != domain.host if each.status == "done" else each.status == "finished" and resizing)
    ]
    resizing = any(each.status == "finished" for each in migrations)
    volumes = [key for key in guest.volumes if key in domain.volumes or (domain.rescued and key not in unusable)]
    hazard = ""
    if len(candidates) > 1:
        hazard = f"it has domains on {' and '.join(each.host for each in candidates)}"
    elif any(root and key not in volumes for key, root in guest.volumes.items()):
        hazard = "it has another root volume"
    elif rollback and not resizing:
        hazard = "its disk has the snapshot nova-resize of an unknown resize"
    advice: list[str] = []
    if domain.host_bound and domain.host != guest.host:
        advice.append("cold-migrate it, so that Nova claims its pinned CPUs and PCI devices")
    if domain.flavor and [*domain.flavor] != [*guest.flavor]:
        advice.append("resize it to its real flavor: {} vCPUs, {} MiB, {} GiB of disk".format(*domain.flavor))
    return Decision(domain.host, "resized" if resizing else _state(guest, domain), volumes, migrations, hazard, advice)


def _state(guest: Guest, domain: Domain) -> str:
    if guest.state == "error" or (guest.state == "soft-delete" and not domain.running):
        return guest.state
    if domain.rescued:
        return "rescued"
    if domain.running:
        return "paused" if domain.paused else "active"
    # An active guest may be waiting for its host to resume it after a power loss.
    return guest.state if guest.state in ("active", "suspended", "shelved") and not guest.task else "stopped"


def _without_domain(guest: Guest, up: Collection[str], ceph: Inventory, unusable: Collection[str]) -> Decision:
    volumes = [key for key in guest.volumes if key not in unusable]
    migrations = [each for each in guest.migrations if each.status == "done" and each.source not in up]
    if roots := [key for key, root in guest.volumes.items() if root]:
        gone = roots[0] in unusable
    else:
        gone = bool(guest.host and guest.launched) and ceph.disks is not None and f"{guest.id}_disk" not in ceph.disks
    if gone:
        return Decision("", "shelved_offloaded", (), migrations, "it has no domain and no root disk")
    if guest.state == "building":
        return Decision(guest.host, "error", volumes, migrations)
    if guest.host in up and guest.launched:
        return Decision(guest.host, "stopped", volumes, migrations, "it has no domain")
    migrations += [each for each in guest.migrations if each.status == "finished"]
    return Decision(guest.host, guest.state, volumes, migrations)
