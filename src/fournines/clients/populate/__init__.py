"""The population: sample customers with resources in many states, and an audit of them against a manifest.

    population.build()
    with population.changes(), population.customer("bank") as bank:    # recorded in the manifest
        bank.volume(Volume("grown", gigabytes=4))
        bank.guest(Guest("later", "bank"))
        bank.sdk.compute.delete_server(population.id("guest/stopped"))
    ...                                                                # an operation
    population.forget("guest/later")                                   # what it is meant to change
    population.expect("guest/paused", status="SHUTOFF", domains=[])
    assert population.audit() == []

`layout` has the resources' names, and `inventory` their fields.
"""

from __future__ import annotations

import json
import time
from collections.abc import Generator
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from fournines.clients.demo.retry import Retry
from fournines.clients.populate import inventory
from fournines.clients.populate.access import Access, ledger
from fournines.clients.populate.build import Customer, build
from fournines.clients.populate.compare import Difference, Inventory, Unreadable, compare, with_changes
from fournines.clients.populate.layout import Guest, Volume
from fournines.clients.tempest.cleanup import clean
from fournines.clients.verify.client import failures
from fournines.errors import NinesError, WaitError, one_line
from fournines.events import Event, Observer, silent
from fournines.model.cloud import Cloud
from fournines.state import State, write_private

__all__ = ["Customer", "Difference", "Guest", "Inventory", "Population", "Volume"]
_STAGE = "demo"


@dataclass(frozen=True, slots=True)
class Population:
    """Holds no connection, so it stays valid across a restore or a rotation of secrets."""

    cloud: Cloud
    state: State
    observer: Observer = silent

    @property
    def file(self) -> Path:
        return ledger(self.cloud, self.state).folder / "manifest.json"

    def build(self) -> Inventory:
        """Create what is missing, bring guests to their states, record those changes, and return the manifest."""
        began = time.monotonic()
        self.observer(Event("start", _STAGE, "sample customers and their resources"))
        try:
            with self._access() as access:
                if not access.projects():
                    # It describes an earlier cloud of this name.
                    self.file.unlink(missing_ok=True)
                with self.changes() if self.file.exists() else nullcontext():
                    build(access, self._retry(access))
        except failures() as error:
            raise WaitError(
                f"populating {self.cloud.name} failed: {one_line(error)}",
                "see nines status and nines logs HOST SERVICE; run it again, or start over with nines demo --delete",
                code="POPULATION-CREATE-FAILED",
            ) from error
        if not self.file.exists():
            self.save(self.read())
        self.observer(Event("done", _STAGE, "populated", seconds=time.monotonic() - began))
        return self.manifest()

    def remove(self) -> None:
        """Delete the projects with all that they own, also if another state folder created them. Idempotent."""
        with self._access() as access:
            try:
                projects = access.projects()
            except failures() as error:
                left = [one_line(error)]
            else:
                if not projects and not access.ledger.folder.exists():
                    return
                access.ledger.folder.mkdir(exist_ok=True)
                self.file.unlink(missing_ok=True)
                for project in projects.values():
                    access.ledger.add_project(project["id"])
                left = clean(access.admin, access.ledger, self.observer)
        if left:
            message = "\n  ".join(["deleting the population failed:", *left])
            raise WaitError(message, "nines status; then run it again", code="DEMO-DELETE-FAILED")

    def audit(self) -> list[Difference]:
        """Empty if everything could be read and matches the manifest. Changes nothing."""
        return compare(self.manifest(), self.read(), time.time())

    def read(self) -> Inventory:
        """The resources as they are now, each guest with its `host`."""
        began = time.monotonic()
        self.observer(Event("start", "audit", "reading states and checksums"))
        with self._access() as access:
            found = inventory.read(access, self.observer)
        self.observer(Event("done", "audit", f"read {len(found)} resources", seconds=time.monotonic() - began))
        return found

    def manifest(self) -> Inventory:
        try:
            return TypeAdapter(Inventory).validate_json(self.file.read_bytes())
        except (OSError, ValueError) as error:
            exists = self.file.exists()
            raise NinesError(
                f"the population's manifest {self.file} is {'damaged' if exists else 'missing'}",
                f"{'delete it, and ' if exists else ''}run nines demo --populate",
                code="POPULATION-NO-MANIFEST",
            ) from error

    def save(self, manifest: Inventory) -> None:
        write_private(self.file, json.dumps(_readable(manifest), indent=1))

    def id(self, key: str) -> str:
        return self.manifest()[key]["id"]

    @contextmanager
    def customer(self, project: str) -> Generator[Customer]:
        with self._access() as access:
            yield Customer(access, self._retry(access), project)

    def write(self, volume_id: str) -> None:
        """Change a volume's data, as its guest would."""
        with self._access() as access:
            access.write(volume_id)

    @contextmanager
    def changes(self) -> Generator[None]:
        """Record what changes during the block, which must wait for its requests. Earlier differences remain."""
        manifest, before = self.manifest(), _readable(self.read())
        yield
        self.save(with_changes(manifest, before, self.read()))

    def expect(self, key: str, **fields: Any) -> None:
        manifest = self.manifest()
        self.save(manifest | {key: manifest.get(key, {}) | fields})

    def forget(self, *keys: str) -> None:
        """Expect these resources not to exist."""
        self.save({key: fields for key, fields in self.manifest().items() if key not in keys})

    def _access(self) -> closing[Access]:
        return closing(Access(self.cloud, self.state))

    def _retry(self, access: Access) -> Retry:
        return Retry(self.observer, time.monotonic(), access.client.until, interval=2)


def _readable(found: Inventory) -> Inventory:
    for key, fields in found.items():
        for name, value in fields.items():
            if isinstance(value, Unreadable):
                message = f"cannot record {key}: {name} is {value}"
                raise NinesError(message, "see nines status; then run it again", code="POPULATION-UNREADABLE")
    return found
