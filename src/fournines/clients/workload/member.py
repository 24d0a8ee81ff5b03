"""A customer who requests one operation at a time, waits for its end, and remembers what the cloud reported."""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import sha512
from typing import Any

from fournines.clients.tempest.api import Api, StatusError
from fournines.clients.verify.client import TripError, failures
from fournines.clients.workload.history import Entry, History, Result
from fournines.clients.workload.resources import GONE, IMAGE, Item, Kind, Resource
from fournines.errors import one_line

POLL_S = 3.0


class OperationError(TripError):
    """An operation did not succeed, so its life cycle ends. The history has the result."""


@dataclass
class Member:
    name: str
    api: Api
    history: History
    random: random.Random
    give_up: threading.Event
    reported: dict[Resource, Item] = field(default_factory=dict[Resource, Item])
    """What must still be true of each resource. Empty: only that it exists."""
    poll_s: float | None = None
    """In place of POLL_S."""
    warming_up: bool = False
    """Advancing to its first step under the fault."""

    def create(self, kind: Kind, state: str, body: Item) -> Resource:
        entry = self.history.begin(self.name, f"create {kind.name}")
        flat = kind.service in ("glance", "heat")
        try:
            found = self.api.call("POST", kind.service, f"/{kind.name}s", body if flat else {kind.name: body})
        except failures() as error:
            rejected = isinstance(error, StatusError) and error.status < 500
            self.history.end(entry, "", "failed" if rejected else "unknown", one_line(error))
            raise OperationError(one_line(error)) from error
        resource = Resource(kind, (found if kind is IMAGE else found[kind.name])["id"])
        self._await(entry, resource, {"state": state})
        return resource

    def change(self, verb: str, resource: Resource, request: Callable[[], object], **wanted: Any) -> None:
        entry, problem = self.history.begin(self.name, f"{verb} {resource.kind.name}"), ""
        self.reported[resource] = {}
        try:
            request()
        except failures() as error:
            # It may have begun nevertheless.
            problem = one_line(error)
        self._await(entry, resource, wanted, problem)

    def act(self, verb: str, resource: Resource, body: Item, **wanted: Any) -> None:
        service, path = resource.kind.service, f"{resource.path}/action"
        self.change(verb, resource, lambda: self.api.call("POST", service, path, body), **wanted)

    def upload(self, image: Resource, data: bytes) -> None:
        def send() -> None:
            self.api.call("PUT", "glance", f"{image.path}/file", data=data, content_type="application/octet-stream")

        self.change("upload", image, send, state="active", os_hash_value=sha512(data).hexdigest())

    def delete(self, it: Resource) -> None:
        self.change("delete", it, lambda: self.api.call("DELETE", it.kind.service, it.path), state=GONE)

    def _await(self, entry: Entry, resource: Resource, wanted: Item, problem: str = "") -> None:
        found: Item = {"state": "unreadable"}
        result: Result = "stuck"
        while result == "stuck" and not self.give_up.wait(self.poll_s or POLL_S):
            with suppress(*failures()):
                found = resource.read(self.api)
            if found["state"] in (*resource.kind.stable, GONE):
                result = "lost" if found["state"] == GONE else "failed"
                if wanted.items() <= found.items() and (not problem or found["state"] == GONE):
                    result = "ok"
        self.history.end(entry, resource.id, result, f"{found['state']} {problem}".strip())
        if result == "ok":
            self.reported[resource] = wanted
            return
        if wanted["state"] == GONE:
            del self.reported[resource]
        raise OperationError(f"{entry.operation} {resource.id}: {found['state']} {problem}".strip())

    def contradictions(self) -> Iterator[str]:
        """Raises one of `failures()`."""
        for resource, wanted in self.reported.items():
            found = resource.read(self.api)
            if not wanted and found["state"] == GONE:
                yield f"{resource} has vanished"
            elif wrong := [key for key in wanted if found.get(key) != wanted[key]]:
                yield f"{resource}: {wrong[0]} was {wanted[wrong[0]]}, and is {found.get(wrong[0])}"
            elif (digest := wanted.get("os_hash_value")) and digest != self._digest(resource):
                yield f"{resource} has other data than was uploaded"

    def _digest(self, image: Resource) -> str:
        return sha512(self.api.download("glance", f"{image.path}/file")).hexdigest()
