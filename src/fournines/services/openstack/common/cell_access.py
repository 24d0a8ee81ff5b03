"""The account with which root on a controller dumps a cell's databases, through the local proxy.

It is not Nova's, which a restore locks before it saves the databases that it replaces.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.model.resources import File, Resource
from fournines.model.steps import Step
from fournines.services.openstack.common import database
from fournines.services.openstack.common.database import Database
from fournines.state import Vault

SCHEMAS = ("fournines", "nova")
_USER = "nines_cell"
_CNF = "/etc/fournines/cell-client.cnf"


def client_options(cloud: Cloud, cell: str) -> list[str]:
    """The first arguments of `mariadb` and `mariadb-dump`."""
    return [f"--defaults-file={_CNF}", f"--port={cells.database_port(cloud, cell)}"]


def resources(vault: Vault) -> Iterable[Resource]:
    user, password = database.login(vault, _USER)
    content = f"[client]\nhost = 127.0.0.1\nuser = {user}\npassword = {password}\n"
    yield File.private(_CNF, content)


def steps(cell: Cloud, vault: Vault, own: Database) -> Iterable[Step]:
    """`cell`: the cloud as `cells.seen_from` that cell."""
    for user in vault.generations("database").valid(_USER):
        yield database.create(cell, vault, replace(own, schemas=SCHEMAS), user)
    yield from database.drop_retired(cell, vault, _USER)
