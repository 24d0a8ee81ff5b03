"""Applies `guests.decide` to one cell, and to its guests' rows in Placement, Neutron and Cinder."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from fournines.model import cells
from fournines.ops.maintain.site import Site
from fournines.ops.restore import guests, rbd, volumes
from fournines.ops.restore.guests import Decision, Domain, Guest, Migration
from fournines.ops.restore.sql import Repair, literal, lock_guest, rows

_POWER = {"active": 1, "rescued": 1, "paused": 3}
_SHUTDOWN = 4
_ENDED = "'completed', 'confirmed', 'reverted', 'error', 'failed', 'cancelled'"
_COMPUTE_NODES = "(SELECT resource_provider_id FROM placement.inventories WHERE resource_class_id = 1)"
"""The providers of MEMORY_MB."""


@dataclass(frozen=True, slots=True)
class Survivors:
    """What exists outside the databases."""

    domains: Sequence[Domain]
    hosts: Collection[str]
    """The compute hosts whose domains were read."""
    ceph: rbd.Inventory
    memory_lost: bool = False
    """The compute hosts are new, so a guest without a domain can only boot again."""


def read(site: Site, cell: str | None) -> list[Guest]:
    """Raises HostError."""
    mapped, migrations = defaultdict[str, dict[str, bool]](dict), defaultdict[str, list[Migration]](list)
    source = "nova.block_device_mapping WHERE deleted = 0 AND volume_id IS NOT NULL"
    for guest, volume, index in rows(site, "instance_uuid, volume_id, boot_index", source, cell):
        mapped[guest][volume] = index == 0
    source = f"nova.migrations WHERE deleted = 0 AND uuid IS NOT NULL AND status NOT IN ({_ENDED})"
    for guest, *row in rows(site, "instance_uuid, uuid, status, source_compute", source, cell):
        migrations[guest].append(Migration(*row))
    columns = "uuid, COALESCE(host, ''), vm_state, task_state, launched_at IS NOT NULL, vcpus, memory_mb, root_gb"
    found = rows(site, columns, "nova.instances WHERE deleted = 0 AND vm_state != 'deleted'", cell)
    return [
        Guest(key, host, state, task, launched, flavor, mapped[key], migrations[key])
        for key, host, state, task, launched, *flavor in found
    ]


def repairs(site: Site, cell: str | None, known: Sequence[Guest], actual: Survivors, cinder: bool) -> Iterator[Repair]:
    """`cinder`: its database exists. Raises HostError."""
    nodes = {row[0]: row[1] for row in rows(site, "host, uuid", "nova.compute_nodes WHERE deleted = 0", cell)}
    attachments = defaultdict[str, dict[str, str]](dict)
    unusable = {volume for each in guests.current(actual.domains) for volume in each.volumes}
    if cinder:
        source = "cinder.volume_attachment WHERE deleted = 0 ORDER BY attach_status = 'attached'"
        for key, volume, status in rows(site, "instance_uuid, volume_id, attach_status", source):
            attachments[key][volume] = status
        unusable -= {row[0] for row in rows(site, "id", "cinder.volumes WHERE deleted = 0 AND multiattach")}
        unusable |= {each.id for each in volumes.read(site) if each.gone(actual.ceph)}
    domains, uncleaned = guests.by_guest(actual.domains), set[str | None]()
    for guest in known:
        own = domains.get(guest.id, [])
        wanted = guests.decide(guest, own, actual.hosts, actual.ceph, unusable)
        if actual.memory_lost and not own and wanted.state in ("paused", "suspended", "rescued"):
            wanted = replace(wanted, state="stopped")
        uncleaned |= {each.source for each in wanted.migrations if each.status == "done"}
        yield from _guest_repairs(guest, wanted, nodes, actual.hosts)
        if actual.memory_lost and not own and wanted.state == "stopped":
            # Nova itself notices that only minutes later, and a drain must know.
            no_domain = f"UPDATE nova.instances SET power_state = 0 WHERE uuid = {literal(guest.id)}"
            yield Repair("guest", guest.id, "cannot be resized or migrated until its next start", cell_sql=[no_domain])
        if cinder:
            yield from _attachment_repairs(guest, wanted, own, attachments[guest.id])
    yield from _host_repairs(site, cell, {*actual.hosts} - uncleaned)
    yield from _added_hosts(site, cell, {each.host for each in actual.domains})


def _guest_repairs(guest: Guest, wanted: Decision, nodes: Mapping[str, str], up: Collection[str]) -> Iterator[Repair]:
    key, changes, shared, own = literal(guest.id), list[str](), list[str](), list[str]()
    ended = [each for each in guest.migrations if each not in wanted.migrations]
    for each in ended:
        status = {"done": "completed", "finished": "confirmed"}.get(each.status, "error")
        changes.append(f"its migration from {each.source} is closed")
        own.append(f"UPDATE nova.migrations SET status = '{status}' WHERE uuid = {literal(each.id)}")
        shared += _release(literal(each.id))
    if wanted.host != guest.host:
        changes.append(f"is on {wanted.host or 'no host'}")
        if wanted.host and guest.host in nodes and guest.host not in up:
            own.append(_record_evacuation(key, literal(wanted.host)))
        host = literal(wanted.host) if wanted.host else "NULL"
        own.append(
            f"UPDATE nova.instances i LEFT JOIN nova.compute_nodes n ON n.deleted = 0 AND n.host = {host} SET i.host ="
            f" {host}, i.node = COALESCE(n.hypervisor_hostname, {host}), i.compute_id = n.id WHERE i.uuid = {key}"
        )
    if wanted.host != guest.host or ended:
        shared += _allocate(key, nodes[wanted.host]) if wanted.host in nodes else _release(key)
        shared += _bind(key, wanted.host)
    if wanted.state != guest.state:
        changes.append(f"is {wanted.state}, not {guest.state}")
        own.append(
            f"UPDATE nova.instances SET vm_state = '{wanted.state}', launched_at = COALESCE(launched_at, created_at),"
            f" power_state = {_POWER.get(wanted.state, _SHUTDOWN)} WHERE uuid = {key}"
        )
    if guest.task:
        # A starting nova-compute would resume it: delete or stop the guest, or roll its disk back.
        changes.append(f"its task {guest.task} is cancelled")
        own.append(f"UPDATE nova.instances SET task_state = NULL WHERE uuid = {key}")
    if wanted.hazard:
        changes.append(f"is locked: {wanted.hazard}")
        own += lock_guest(guest.id, wanted.hazard)
        own.append(
            "UPDATE nova.block_device_mapping SET delete_on_termination = 0"
            f" WHERE instance_uuid = {key} AND deleted = 0 AND volume_id IS NOT NULL"
        )
    if changes or wanted.advice:
        detail = "; ".join((*changes, *wanted.advice))
        yield Repair("guest", guest.id, detail, shared, own, needs_operator=bool(wanted.hazard or wanted.advice))


def _record_evacuation(guest: str, destination: str) -> str:
    """By this record the old host, which is down, removes its copy of the domain when it returns."""
    return (
        "INSERT INTO nova.migrations (created_at, deleted, hidden, cross_cell_move, uuid, migration_type, status,"
        " instance_uuid, source_compute, source_node, dest_compute) SELECT UTC_TIMESTAMP(), 0, 0, 0, UUID(),"
        f" 'evacuation', 'done', uuid, host, node, {destination} FROM nova.instances WHERE uuid = {guest}"
    )


def _release(consumer: str) -> Iterator[str]:
    yield f"DELETE FROM placement.allocations WHERE consumer_id = {consumer}"
    yield f"DELETE FROM placement.consumers WHERE uuid = {consumer}"


def _allocate(guest: str, node: str) -> Iterator[str]:
    """Leaves one set of allocations, on that node. After an evacuation a guest has two."""
    own = f"consumer_id = {guest} AND resource_provider_id IN {_COMPUTE_NODES}"
    yield f"SET @new = (SELECT id FROM placement.resource_providers WHERE uuid = {literal(node)})"
    yield f"SET @old = (SELECT MIN(resource_provider_id) FROM placement.allocations WHERE {own})"
    yield f"DELETE FROM placement.allocations WHERE {own} AND resource_provider_id != @old"
    yield f"UPDATE placement.allocations SET resource_provider_id = COALESCE(@new, @old) WHERE {own}"


def _bind(guest: str, host: str) -> Iterator[str]:
    own = f"port_id IN (SELECT id FROM neutron.ports WHERE device_id = {guest})"
    if host:
        yield f"DELETE FROM neutron.ml2_port_bindings WHERE {own} AND status = 'INACTIVE'"
        yield f"UPDATE neutron.ml2_port_bindings SET host = {literal(host)} WHERE {own}"
        yield f"UPDATE IGNORE neutron.ml2_port_binding_levels SET host = {literal(host)} WHERE {own}"


def _attachment_repairs(
    guest: Guest, wanted: Decision, domains: Sequence[Domain], attachments: Mapping[str, str]
) -> Iterator[Repair]:
    """`attachments`: volume -> status, in Cinder. `volumes.repairs` then sets the volumes' own status."""
    for volume in sorted({*guest.volumes, *attachments}):
        own = f"WHERE deleted = 0 AND instance_uuid = {literal(guest.id)} AND volume_id = {literal(volume)}"
        key, update = f"{volume}:{guest.id}", "UPDATE cinder.volume_attachment SET"
        if volume not in wanted.volumes:
            yield Repair(
                "attachment",
                key,
                "is removed",
                [f"{update} attach_status = 'detached', deleted = 1, deleted_at = UTC_TIMESTAMP() {own}"],
                [f"UPDATE nova.block_device_mapping SET deleted = id, deleted_at = UTC_TIMESTAMP() {own}"],
            )
        elif domains and attachments.get(volume, "attached") != "attached":
            detail = f"is attached, not {attachments[volume]}: cold-migrate the guest to renew its connection"
            yield Repair("attachment", key, detail, [f"{update} attach_status = 'attached' {own}"], needs_operator=True)


def _host_repairs(site: Site, cell: str | None, up: Collection[str | None]) -> Iterator[Repair]:
    """For hosts that were fenced during the backup. Evacuations of deleted guests keep a host down too."""
    down = "deleted = 0 AND `binary` = 'nova-compute' AND forced_down"
    for (host,) in rows(site, "host", f"nova.services WHERE {down}", cell):
        if host in up:
            name = literal(host)
            statements = (
                f"UPDATE nova.migrations SET status = 'completed' WHERE status = 'done' AND source_compute = {name}",
                f"UPDATE nova.services SET forced_down = 0 WHERE {down} AND host = {name}",
            )
            yield Repair("host", host, "is up, and no longer forced down", cell_sql=statements)


def _added_hosts(site: Site, cell: str | None, with_domains: Collection[str]) -> Iterator[Repair]:
    """nova-compute refuses to register as a new service on a host that has domains."""
    known = {row[0] for row in rows(site, "host", "nova.services WHERE deleted = 0 AND topic = 'compute'", cell)}
    for host in cells.compute_hosts(site.cloud).get(cell, ()):
        if host.name in with_domains and host.name not in known:
            insert = (
                "INSERT INTO nova.services (created_at, deleted, disabled, forced_down, report_count, uuid, `binary`,"
                " topic, host, version) SELECT UTC_TIMESTAMP(), 0, 0, 0, 0, UUID(), 'nova-compute', 'compute',"
                f" {literal(host.name)}, MAX(version) FROM nova.services"
            )
            yield Repair("host", host.name, "is registered in Nova again", cell_sql=[insert])


def skip_used_ids(domains: Sequence[Domain]) -> str:
    """A domain is named after its row's number, so a new guest must not get that of one that Nova has forgotten."""
    used = (int(found[1], 16) for each in domains if (found := re.fullmatch("instance-([0-9a-f]{8})", each.name)))
    counter = "SELECT auto_increment FROM information_schema.tables WHERE table_schema = 'nova'"
    return (
        f"SET @next = GREATEST({max(used, default=0) + 1}, ({counter} AND table_name = 'instances'));"
        "EXECUTE IMMEDIATE CONCAT('ALTER TABLE nova.instances AUTO_INCREMENT = ', CAST(@next AS UNSIGNED))"
    )
