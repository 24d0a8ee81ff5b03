"""Reads and repairs the restored databases, while the services' accounts are locked."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from fournines.events import Event
from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.services.openstack.common import database

_BATCH = 200


@dataclass(frozen=True, slots=True)
class Repair:
    """A line of the report, with the statements that make it true."""

    kind: str
    id: str
    detail: str
    sql: Sequence[str] = ()
    """For the controllers' database."""
    cell_sql: Sequence[str] = ()
    """For the database of Nova's cell."""
    needs_operator: bool = False


def literal(text: str) -> str:
    return f"'{text}'" if re.fullmatch(r"[\w .,:@/-]*", text, re.ASCII) else f"_utf8mb4 X'{text.encode().hex()}'"


def select(site: Site, host: str, query: str) -> list[list[str]]:
    """Raises HostError."""
    command = Command(argv=("mariadb", "-N", "-B"), stdin=query, timeout=600)
    return [line.split("\t") for line in site.run(host, command).split("\n")[:-1]]


def rows(site: Site, columns: str, source: str, cell: str | None = None) -> list[list[Any]]:
    """The rows of `SELECT columns FROM source`, with their types. Raises HostError."""
    found = select(site, database.hosts(site.cloud, cell)[0].name, f"SELECT JSON_ARRAY({columns}) FROM {source}")
    return [json.loads(text.replace("\\\\", "\\")) for (text,) in found]


def execute(site: Site, repairs: Sequence[Repair], *cells: str | None) -> None:
    """`cells`: where `cell_sql` runs; None is the controllers' own. Raises HostError."""
    for start in range(0, len(repairs), _BATCH):
        site.observer(Event("wait", "restore", f"{len(repairs) - start} repairs of the restored rows"))
        batch = repairs[start : start + _BATCH]
        shared = [statement for each in batch for statement in each.sql]
        own = [statement for each in batch for statement in each.cell_sql]
        for cell, statements in ((None, shared), *((cell, own) for cell in cells)):
            if statements:
                select(site, database.hosts(site.cloud, cell)[0].name, ";\n".join(("BEGIN", *statements, "COMMIT")))


def lock_guest(guest: str, reason: str) -> tuple[str, ...]:
    """As `openstack server lock` by an admin, which the owner cannot undo."""
    return (
        f"UPDATE nova.instances SET locked = 1, locked_by = 'admin' WHERE uuid = {literal(guest)}",
        f"DELETE FROM nova.instance_system_metadata WHERE instance_uuid = {literal(guest)} AND `key` = 'locked_reason'",
        "INSERT INTO nova.instance_system_metadata (created_at, deleted, instance_uuid, `key`, value)"
        f" SELECT UTC_TIMESTAMP(), 0, uuid, 'locked_reason', {literal(f'nines restore: {reason}'[:255])}"
        f" FROM nova.instances WHERE uuid = {literal(guest)}",
    )
