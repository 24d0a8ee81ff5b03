"""Brings the restored rows in line with what survived: `offline` before any daemon reads them, `online` afterwards."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import closing
from dataclasses import replace

from fournines.clients.verify.client import failures
from fournines.errors import HostError
from fournines.events import Event
from fournines.hosts.fleet import fleet
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.facts import members
from fournines.ops.maintain.site import Site
from fournines.ops.restore import cells, guests, nova_rows, sql, volumes
from fournines.ops.restore.sql import Repair, literal, rows
from fournines.services.openstack.common import database
from fournines.state import State

_HEAL = """su -s /bin/sh nova -c 'nova-manage placement heal_allocations --instance "$0"' "$0" >&2 || test $? = 4"""
"""Exit 4: nothing to do. `su -c` starts a session; oslo.messaging fails if it cannot see its process group's leader."""


def offline(
    site: Site, actual: nova_rows.Survivors, loaded: Collection[str]
) -> tuple[list[guests.Correction], list[Repair]]:
    """`loaded`: the services whose databases exist. Raises HostError."""
    corrections, repairs = list[guests.Correction](), list[Repair]()
    nova = [None, *cells.with_data(site)] if "nova" in loaded else []
    for cell in nova:
        known = nova_rows.read(site, cell)
        corrections += guests.corrections({each.id: (each.host, each.state) for each in known}, actual.domains)
        repairs += (found := [*nova_rows.repairs(site, cell, known, actual, "cinder" in loaded)])
        sql.execute(site, found, cell)
        sql.select(site, database.hosts(site.cloud, cell)[0].name, nova_rows.skip_used_ids(actual.domains))
    if "cinder" in loaded:
        repairs += (found := [*volumes.repairs(site, actual.ceph, guests.current(actual.domains))])
        sql.execute(site, found, *nova)
    if "masakari" in loaded:
        # Its engine would run old notifications again, and evacuate hosts that are healthy by now.
        up = ", ".join(map(literal, ("", *actual.hosts)))
        statements = (
            "UPDATE masakari.notifications SET status = 'failed' WHERE status IN ('new', 'running', 'error');"
            f"UPDATE masakari.hosts SET on_maintenance = 0 WHERE deleted = 0 AND NOT reserved AND name IN ({up})"
        )
        sql.select(site, database.hosts(site.cloud)[0].name, statements)
    return corrections, repairs


def online(site: Site, corrections: Iterable[guests.Correction]) -> Iterator[Repair]:
    """Allocates and binds for guests that had no host in the backup. Raises HostError."""
    if not (moved := {each.guest: each.host for each in corrections if each.host}):
        return
    allocated = {row[0] for row in rows(site, "consumer_id", "placement.allocations GROUP BY consumer_id")}
    for guest in sorted(moved.keys() - allocated):
        site.observer(Event("wait", "restore", f"the allocations of guest {guest}"))
        try:
            site.run(members(site.cloud, "nova")[0], Command.shell(_HEAL, guest, timeout=600))
        except HostError as error:
            detail = f"needs nova-manage placement heal_allocations, which failed: {error.message}"
            yield Repair("guest", guest, detail, needs_operator=True)
    unbound = "neutron.ports p JOIN neutron.ml2_port_bindings b ON b.port_id = p.id WHERE b.vif_type = 'unbound'"
    with closing(site.client()) as client:
        for port, guest in rows(site, "p.id, p.device_id", unbound):
            if host := moved.get(guest):
                try:
                    result = client.sdk.network.update_port(port, binding_host_id=host).binding_vif_type
                    problem = result if result in ("unbound", "binding_failed") else ""
                except failures() as error:
                    problem = " ".join(str(error).split())
                detail = f"needs openstack port set --host {host}: {problem}" if problem else f"is bound to {host}"
                yield Repair("port", port, detail, needs_operator=bool(problem))


def left_to_operator(corrections: Iterable[guests.Correction]) -> Iterator[Repair]:
    """In place of `online`, if the APIs did not come up."""
    for each in corrections:
        if each.host:
            detail = (
                "needs, if it had no host in the backup: nova-manage placement heal_allocations, and for each port "
                f"openstack port set --host {each.host}"
            )
            yield Repair("guest", each.guest, detail, needs_operator=True)


def ownerless(site: Site, region: Cloud) -> Iterator[Repair]:
    """The guests and volumes of another region whose projects the restored Keystone lacks. Raises NinesError."""
    other = replace(site, cloud=region, fleet=fleet(region, State(region.name)))
    sources = [("guest", "uuid", "nova", "instances", cell) for cell in (None, *region.cells)]
    owned = [
        (kind, *row)
        for kind, key, service, table, cell in (*sources, ("volume", "id", "cinder", "volumes", None))
        if service in region.services
        for row in rows(other, f"{key}, project_id", f"{service}.{table} WHERE deleted = 0", cell)
    ]
    projects = {row[0] for row in rows(site, "id", "keystone.project")}
    for kind, key, project in owned:
        # Cinder's image cache belongs to no real project.
        if project not in projects and project != "cinder-image-cache":
            yield Repair(kind, key, f"in {region.name} belongs to the unknown project {project}", needs_operator=True)
