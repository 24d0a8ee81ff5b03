"""Runs the verbs of `services/offsite/onhost/offsite.py` on a controller."""

from __future__ import annotations

import contextlib
import datetime as dt
import hashlib
import json
import tempfile
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

from pydantic import BaseModel, Field

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.ops.maintain.site import Site
from fournines.services.offsite.onhost.offsite_plan import key_of
from fournines.services.offsite.options import NAME
from fournines.services.offsite.service import TIMEOUT_S
from fournines.services.offsite.settings import PROGRAM

Results = dict[int, dict[str, Any]]
"""By the position in a manifest's `items`."""
_SHOWN = 20
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Point:
    name: str
    time: int
    complete: bool
    held: bool = False

    @property
    def when(self) -> str:
        return f"{dt.datetime.fromtimestamp(self.time, dt.UTC):%Y-%m-%d %H:%M:%S} UTC"


class Subject(BaseModel):
    kind: str
    id: str
    project: str | None
    name: str

    def label(self) -> str:
        """Customers' names may have control characters."""
        return " ".join(filter(None, (self.kind, self.id and repr(self.id)[1:-1], self.name and repr(self.name))))


class Problem(Subject):
    why: str
    key: str = Field(default="", exclude=True)

    @staticmethod
    def of(subject: Subject, why: str) -> Problem:
        return Problem(kind=subject.kind, id=subject.id, project=subject.project, name=subject.name, why=why)

    def line(self) -> str:
        return f"{self.label()}: {' '.join(self.why.split())}"


class Snapshot(BaseModel):
    name: str
    created: int


class Item(Subject):
    """An RBD image or a bucket; see docs/recover/offsite-format.md."""

    bytes: int
    stored: int | None = None
    objects: int | dict[str, str] = {}
    time: int | None = None
    """Of a copy that is older than its recovery point."""
    pool: str = ""
    image: str = ""
    created: int = 0
    snapshots: list[Snapshot] = []
    about: dict[str, Any] = {}

    @property
    def key(self) -> str:
        return key_of({"kind": self.kind, "id": self.id, "about": self.about})


class Manifest(BaseModel):
    name: str
    projects: dict[str, str]
    items: list[Item]
    failed: list[Problem]
    skipped: list[Problem]
    older: list[Item] = []
    time: int = 0

    def problems(self, results: Results) -> list[Problem]:
        errors = [Problem.of(self.items[at], each["error"]) for at, each in results.items() if "error" in each]
        refused = [(self.items[at], each["refused"]) for at, each in results.items() if each.get("refused")]
        return errors + [
            Problem.of(item, f"{len(keys)} objects failed: {json.dumps(keys)[:300]}") for item, keys in refused
        ]

    def conflicts(self, results: Results) -> list[Problem]:
        """What clients wrote to a lost bucket before it was restored. In a bucket that survived, that is normal."""
        found: list[Problem] = []
        for at, each in results.items():
            if (each.get("created_at") or 0) > self.time:
                if keys := each["kept"]:
                    why = f"{len(keys)} objects exist with other content, and were kept: {json.dumps(keys)[:300]}"
                    found.append(Problem.of(self.items[at], why))
                if settings := each["kept_settings"]:
                    why = f"it was created anew, without its {', '.join(settings)}"
                    found.append(Problem.of(self.items[at], why))
        return found

    def aged(self, items: Iterable[Item]) -> list[Problem]:
        """Those that are older copies."""
        return [Problem.of(each, f"as of {Point('', each.time, False).when}") for each in items if each.time]


@dataclass(frozen=True, slots=True)
class Job:
    site: Site
    host: str
    last_good: bool = False
    """Manifests have the last good copy of what their point lacks."""

    def run(self, verb: str, *words: str, request: object = None) -> Any:
        """Raises HostError."""
        began = time.monotonic()
        self.site.observer(Event("start", NAME, verb, self.host))
        with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as output:
            given.write(json.dumps(request).encode())
            given.seek(0)
            command, remedy = (PROGRAM, verb, *words), "correct the cause, then run it again"
            self.site.stream(
                NAME, self.host, command, TIMEOUT_S, code="OFFSITE-FAILED", remedy=remedy, stdin=given, stdout=output
            )
            output.seek(0)
            result = json.loads(output.read() or "null")
        self.site.observer(Event("done", NAME, verb, self.host, time.monotonic() - began))
        return result

    def points(self) -> list[Point]:
        """Raises HostError."""
        try:
            return [Point(**each) for each in self.run("list")]
        except HostError as error:
            cause = error.message.splitlines()[-1].removeprefix(f"{self.host}: ")
            remedy = "check that this controller reaches the bucket of services.offsite and its key, then run it again"
            message = f"cannot list the recovery points: {cause}"
            raise HostError(self.host, message, remedy, code=error.code) from None

    def manifest(self, point: str) -> Manifest:
        return Manifest.model_validate(self.run("manifest", point, *(["--last-good"] if self.last_good else [])))

    def hold(self, point: str, scope: str) -> None:
        """Keeps the point from expiring. `scope`: what is restored. A read-only key must not stop the restore."""
        try:
            self.run("hold", point, _digest(scope))
        except HostError as error:
            self.site.note(NAME, f"cannot keep {point} from expiring: {error.message.splitlines()[-1]}")

    def unhold(self, point: str, scope: str) -> None:
        with contextlib.suppress(HostError):
            self.run("unhold", point, _digest(scope))

    def on_items(self, verb: str, point: str, items: Iterable[int] | None = None, **more: object) -> Results:
        request = {"point": point, "last_good": self.last_good, **more} | ({} if items is None else {"items": [*items]})
        return {int(at): each for at, each in self.run(verb, request=request).items()}


def _digest(scope: str) -> str:
    return hashlib.sha256(scope.encode()).hexdigest()[:12]


def require_configured(cloud: Cloud) -> None:
    if NAME not in cloud.services:
        remedy = "add services.offsite; see docs/recover/offsite.md"
        raise NinesError(f"{cloud.name} has no off-site backups", remedy, code="OFFSITE-NOT-CONFIGURED")


def choose(points: Sequence[Point], wanted: str) -> Point:
    """`wanted`: a name or `latest`. Raises NinesError."""
    if found := [each for each in points if wanted in ("latest", each.name, each.name.removesuffix(".tar.age"))]:
        return found[-1]
    has = f"its newest are {', '.join(each.name for each in points[-3:])}" if points else "it has none"
    raise NinesError(f"the store has no recovery point {wanted}: {has}", code="OFFSITE-NOT-FOUND")


def project_id(projects: Mapping[str, str], wanted: str, where: str) -> str:
    """`projects`: ID -> name. Raises NinesError."""
    found = [wanted] if wanted in projects else [key for key, name in projects.items() if name == wanted]
    if len(found) != 1:
        text = f"several projects named {wanted}: {', '.join(found)}" if found else f"no project {wanted}"
        raise NinesError(f"{where} has {text}", "give a project's ID", code="OFFSITE-NOT-FOUND")
    return found[0]


def listed(title: str, problems: Sequence[Problem]) -> str:
    more = [f"and {len(problems) - _SHOWN} more"] if len(problems) > _SHOWN else []
    return "\n  ".join((f"{title}:", *(each.line() for each in problems[:_SHOWN]), *more))


def require_intact(point: str, problems: Sequence[Problem]) -> None:
    if problems:
        remedy = "nothing was overwritten. Use another recovery point, --last-good, or --skip-damaged"
        raise NinesError(listed(f"{point} has damaged or missing data", problems), remedy, code="OFFSITE-DAMAGED")


def require_all_restored(point: str, lacking: Sequence[Problem], *, held: bool, code: str = "OFFSITE-LEFT-OUT") -> None:
    if lacking:
        remedy = f"restore the rest with nines restore {point} --project or --volume"
        if held:
            remedy += f". Until then, or nines backup --offsite --release {point}, it does not expire"
        raise NinesError(f"the restore left out {len(lacking)} of its items, whole or in part", remedy, code=code)
