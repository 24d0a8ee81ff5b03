"""Deletes everything that a run has left in the cloud, and nothing else. `kinds` says what belongs to a run."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any
from urllib.parse import quote

from fournines.clients.tempest import kinds, settings
from fournines.clients.tempest.api import Api, StatusError
from fournines.clients.tempest.kinds import Item, Kind
from fournines.clients.tempest.ledger import Ledger
from fournines.clients.verify.client import failures
from fournines.errors import one_line
from fournines.events import Event, Observer

STAGE = "cleanup"
PATIENCE_S = 120.0
"""A stage gives up when nothing has disappeared for this long. After half of it, Cinder's states are reset."""
_PASSES = 60
"""The number of passes in that time."""

_Found = dict[str, str]
"""What one pass has found: each resource -> the error of its deletion, or empty."""


def clean(api: Api, ledger: Ledger, observer: Observer, patience: float = PATIENCE_S) -> list[str]:
    """Returns what is left, each with its last error. If nothing is, closes the ledger."""
    began = time.monotonic()
    observer(Event("start", STAGE, f"deleting the resources of {ledger.prefix}"))
    try:
        left = _Cleanup(api, ledger, observer, patience).all()
    except failures() as error:
        left = [f"all resources of {ledger.prefix}: {one_line(error)}"]
    seconds = time.monotonic() - began
    if left:
        observer(Event("fail", STAGE, f"{len(left)} left, such as {left[0]}", seconds=seconds))
    else:
        ledger.close()
        observer(Event("done", STAGE, "nothing is left", seconds=seconds))
    return left


class _Cleanup:
    def __init__(self, api: Api, ledger: Ledger, observer: Observer, patience: float) -> None:
        self._api, self._ledger, self._observer, self._patience = api, ledger, observer, patience
        self._failures = failures()
        self._projects = ledger.projects()
        self._stuck = False
        self._inside: dict[str, Api] = {}

    def all(self) -> list[str]:
        existing = self._list(kinds.PROJECTS)
        # The tests of Keystone create further projects, which may be disabled, and store nothing in them.
        stores = [each["id"] for each in existing if each["id"] in self._projects]
        self._projects |= {each["id"] for each in existing}
        left = self._stage(self._settings)
        left += self._stage(partial(self._delete_all, kinds.PLUGINS))
        left += self._stage(partial(self._delete_all, kinds.SERVERS))
        left += self._stage(partial(self._delete_all, kinds.STORAGE))
        left += self._stage(partial(self._empty_projects, stores))
        for stage in (kinds.NETWORKS, kinds.SHARED, kinds.IDENTITY):
            left += self._stage(partial(self._delete_all, stage))
        # The next attempt needs the projects, to reach their containers and secrets.
        return left or self._stage(partial(self._delete_all, (kinds.PROJECTS, kinds.DOMAINS)))

    def _stage(self, one_pass: Callable[[_Found], None]) -> list[str]:
        """Repeat until a pass finds nothing. Deletion is asynchronous, and resources depend on each other."""
        progressed = time.monotonic()
        before: _Found = {}
        while True:
            self._stuck = time.monotonic() - progressed > self._patience / 2
            found: _Found = {}
            one_pass(found)
            if not found:
                return []
            if not before or before.keys() - found.keys():
                progressed = time.monotonic()
            elif self._stuck and time.monotonic() - progressed > self._patience:
                return [f"{name}: {error or 'it still exists'}" for name, error in found.items()]
            before = found
            time.sleep(self._patience / _PASSES)

    def _attempt(self, found: _Found, name: str, delete: Callable[[], object]) -> None:
        self._observer(Event("wait", STAGE, f"the deletion of {name}"))
        found[name] = ""
        try:
            delete()
        except self._failures as error:
            found[name] = one_line(error)

    def _settings(self, found: _Found) -> None:
        try:
            settings.restore(self._api, self._ledger.settings())
        except self._failures as error:
            found["changed settings"] = one_line(error)
        else:
            # A later cleanup must not undo what the operator has set since.
            self._ledger.save_settings({})

    def _list(self, kind: Kind) -> list[Item]:
        """The run's resources of that type."""
        try:
            items = self._api.all(kind.service, kind.path + kind.listing, kind.key)
        except StatusError as error:
            if kind.optional and error.status == 404:
                return []
            raise
        if kind.owner:
            return [each for each in items if each.get(kind.owner) in self._projects]
        if kind.domain:
            suffix = f".{self._ledger.prefix}.test"
            return [each for each in items if any(each[name].rstrip(".").endswith(suffix) for name in kind.names)]
        prefix = f"{self._ledger.prefix}-"
        return [each for each in items if any(str(each.get(name)).startswith(prefix) for name in kind.names)]

    def _delete_all(self, stage: Sequence[Kind], found: _Found) -> None:
        for kind in (each for each in stage if each.service in self._api.cloud.services):
            try:
                items = self._list(kind)
            except self._failures as error:
                found[f"{kind.service} {kind.path}"] = one_line(error)
                continue
            for item in items:
                path = f"{kind.path}/{quote(str(item[kind.id]), safe='')}"
                self._attempt(found, f"{kind.service} {path}", partial(self._delete, kind, path, item))

    def _delete(self, kind: Kind, path: str, item: Item) -> None:
        if "deleting" in (item.get("status"), item.get("OS-EXT-STS:task_state")):
            return
        if self._stuck and kind.reset:
            with contextlib.suppress(StatusError):
                self._api.call("POST", kind.service, f"{path}/action", kind.reset)
        if kind.release:
            kind.release(self._api, path, item)
        if kind.delete:
            kind.delete(self._api, path, item)
        else:
            self._api.call("DELETE", kind.service, path)

    def _empty_projects(self, projects: Sequence[str], found: _Found) -> None:
        """Delete containers, objects, and Barbican's orders and secrets."""
        stores = {"radosgw": _swift_paths, "barbican": _barbican_paths}
        for service in (each for each in stores if each in self._api.cloud.services):
            for project in projects:
                self._observer(Event("wait", STAGE, f"the listing of {service} in project {project}"))
                try:
                    if project not in self._inside:
                        self._inside[project] = self._api.inside(project)
                    inside = self._inside[project]
                    paths = stores[service](inside)
                except self._failures as error:
                    found[f"{service} {project}"] = one_line(error)
                    continue
                for path in paths:
                    self._attempt(found, f"{service} {project}{path}", partial(inside.call, "DELETE", service, path))


def _swift_paths(api: Api) -> list[str]:
    """The first page of each listing; the next pass gets the rest."""
    paths: list[str] = []
    containers: Any = api.call("GET", "radosgw", "?format=json")
    for container in (f"/{quote(each['name'], safe='')}" for each in containers):
        objects: Any = api.call("GET", "radosgw", f"{container}?format=json")
        paths += [*(f"{container}/{quote(each['name'])}" for each in objects), container]
    return paths


def _barbican_paths(api: Api) -> list[str]:
    return [
        f"/{name}s/{each[f'{name}_ref'].rpartition('/')[2]}"
        for name in ("order", "secret")
        for each in api.all("barbican", f"/{name}s?limit=100", f"{name}s")
    ]
