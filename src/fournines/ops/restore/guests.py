"""Corrects the restored rows of guests, before any daemon reads them.

Otherwise Nova would stop a guest that was started after the backup, and start a second copy of one that has moved.
"""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from fournines.model.steps import Command
from fournines.ops.facts import members
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.programs import on_host

ROWS = "SELECT uuid, COALESCE(host, ''), vm_state FROM nova.instances WHERE deleted = 0"
NODES = "SELECT host, uuid FROM nova.compute_nodes WHERE deleted = 0"
_NOT_RUNNING = ("building", "stopped", "suspended", "shelved", "shelved_offloaded")


@dataclass(frozen=True, slots=True)
class Domain:
    """A guest as libvirt has it on one host."""

    id: str
    host: str
    running: bool
    macs: Sequence[str] = ()
    volumes: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Correction:
    guest: str
    host: str | None
    """Where it is, if the database says otherwise."""
    started: bool
    """It runs, and the database says otherwise."""

    def __str__(self) -> str:
        return f"guest {self.guest} " + " and ".join([f"is on {self.host}"] * bool(self.host) + ["runs"] * self.started)


def domains(site: Site, hosts: Iterable[str]) -> list[Domain]:
    """The domains on those of the hosts that have libvirt. Raises HostError."""
    command = Command(awaits="", argv=("python3", "-"), stdin=on_host("guest_domains.py"), timeout=120)
    names = [name for name in hosts if name in members(site.cloud, "libvirt")]
    found = parallel(lambda name: json.loads(site.run(name, command)), names)
    return [Domain(key, name, **each) for name, own in zip(names, found, strict=True) for key, each in own.items()]


def corrections(rows: Mapping[str, tuple[str, str]], found: Iterable[Domain]) -> list[Correction]:
    """`rows`: guest -> (host, vm_state). Pure.

    Invariants: a guest that runs on exactly one host ends up with that host and as running. One that runs nowhere moves
    only if exactly one host has its domain. Nothing is guessed for any other.
    """
    by_guest: dict[str, list[Domain]] = {}
    for domain in found:
        by_guest.setdefault(domain.id, []).append(domain)
    wanted: list[Correction] = []
    for guest, (host, state) in rows.items():
        own = by_guest.get(guest, [])
        if len(own := [each for each in own if each.running] or own) == 1:
            moved, started = own[0].host != host, own[0].running and state in _NOT_RUNNING
            wanted += [Correction(guest, own[0].host if moved else None, started)] if moved or started else []
    return wanted


def statements(correction: Correction) -> str:
    """One transaction. Nova's node, Placement's allocations and Neutron's bindings all name the host."""
    guest, host = f"'{uuid.UUID(correction.guest)}'", f"'{correction.host}'"
    # The schemas' collations differ.
    provider = "(SELECT r.id FROM placement.resource_providers r JOIN nova.compute_nodes n ON BINARY n.uuid = r.uuid"
    provider += " WHERE n.deleted = 0 AND n.host = {})"
    old = f"(SELECT host FROM nova.instances WHERE uuid = {guest})"
    return _transaction(*_shared(correction, provider.format(old), provider.format(host)), *_own(correction))


def statements_in_cell(correction: Correction, old_host: str, nodes: Mapping[str, str]) -> tuple[str, str]:
    """A transaction for the controllers' database, and one for the guest's cell. `nodes`: that cell's `NODES`."""
    old, new = (
        f"(SELECT id FROM placement.resource_providers WHERE uuid = '{uuid.UUID(nodes[host])}')"
        if host in nodes
        else "NULL"
        for host in (old_host, correction.host or "")
    )
    return _transaction(*_shared(correction, old, new)), _transaction(*_own(correction))


def _shared(correction: Correction, old_provider: str, provider: str) -> Iterable[str]:
    guest, host = f"'{uuid.UUID(correction.guest)}'", f"'{correction.host}'"
    ports = f"port_id IN (SELECT id FROM neutron.ports WHERE device_id = {guest})"
    if correction.host:
        yield (
            f"UPDATE placement.allocations SET resource_provider_id = COALESCE({provider},"
            f" resource_provider_id) WHERE consumer_id = {guest} AND resource_provider_id = {old_provider}"
        )
        yield f"DELETE FROM neutron.ml2_port_bindings WHERE {ports} AND status = 'INACTIVE'"
        yield f"UPDATE neutron.ml2_port_bindings SET host = {host} WHERE {ports}"
        yield f"UPDATE IGNORE neutron.ml2_port_binding_levels SET host = {host} WHERE {ports}"


def _own(correction: Correction) -> Iterable[str]:
    guest, host = f"'{uuid.UUID(correction.guest)}'", f"'{correction.host}'"
    if correction.host:
        yield (
            f"UPDATE nova.instances i LEFT JOIN nova.compute_nodes n ON n.deleted = 0 AND n.host = {host}"
            f" SET i.host = {host}, i.node = COALESCE(n.hypervisor_hostname, {host}), i.compute_id = n.id,"
            f" i.task_state = NULL WHERE i.uuid = {guest}"
        )
    if correction.started:
        yield f"UPDATE nova.instances SET vm_state = 'active', power_state = 1, task_state = NULL WHERE uuid = {guest}"


def _transaction(*steps: str) -> str:
    return ";\n".join(("BEGIN", *steps, "COMMIT;\n"))
