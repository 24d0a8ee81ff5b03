"""Takes, lists and fetches backups, through the program that `services.backup` installs on the controllers."""

from __future__ import annotations

import contextlib
import hashlib
import io
import json
import os
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud
from fournines.ops.facts import GALERA, facts
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.services.backup.options import NAME, options
from fournines.services.backup.service import COMMAND, TIMEOUT_S
from fournines.services.galera.base import DatabaseFacts

_REMEDY = "correct the cause, then run it again"
_LIST_S = 300
"""Enough for the S3 client to give up with its own error."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Stored:
    """An archive in the cloud's folder or bucket."""

    name: str
    host: str
    """A controller that can read it."""
    place: str
    """Its path on that host, or its URL."""
    time: int
    bytes: int
    sha256: str | None = None
    verified: dict[str, int] | None = None
    """The numbers of tables and rows that were compared."""

    @property
    def where(self) -> str:
        return f"{self.host}:{self.place}" if self.place.startswith("/") else self.place

    @property
    def when(self) -> str:
        return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(self.time))


@dataclass(frozen=True, slots=True)
class Listing:
    archives: Sequence[Stored]
    """Oldest first."""
    unread: Sequence[HostError] = ()
    """The controllers that may have further archives, each with why it could not tell."""

    def require_whole(self) -> None:
        """Raises HostError."""
        if self.unread:
            raise _unreadable(self.unread)


def controllers(cloud: Cloud) -> list[str]:
    """The hosts that take backups. Raises NinesError if the cloud has none."""
    if NAME not in cloud.services:
        raise NinesError(
            f"{cloud.name} has no backups configured",
            "add `backup: {}` under services, then run nines apply --recovery-key FILE",
            code="BACKUP-NOT-CONFIGURED",
        )
    return [host.name for host in cloud.services[NAME].hosts]


def choose(site: Site) -> str:
    """A controller with a healthy database, preferably not the writer. Raises NinesError."""
    views = site.look(controllers(site.cloud))
    healthy = [
        name
        for name, view in views.items()
        if all((one := view.services.get(each)) and one.health and one.health.ok for each in (GALERA, NAME))
    ]
    if not healthy:
        message = "no controller has both a healthy database and the backup job"
        raise NinesError(message, "see nines status; nines apply installs the job", code="BACKUP-FAILED")
    return min(healthy, key=lambda name: DatabaseFacts(facts(views, name, GALERA)).writer == name)


def take(site: Site, host: str, *, verify: bool) -> Stored:
    """Raises HostError."""
    return take_with(site, host, ("nice", *COMMAND, "take", *["verify"] * verify), _REMEDY)


def take_with(site: Site, host: str, command: Sequence[str], remedy: str, settings: object = None) -> Stored:
    """Run a `take` of `database_backup.py`, with these settings on its standard input. Raises HostError."""
    began = time.monotonic()
    site.observer(Event("start", NAME, host=host))
    with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as output:
        given.write(json.dumps(settings).encode())
        given.seek(0)
        site.stream(NAME, host, command, TIMEOUT_S, code="BACKUP-FAILED", remedy=remedy, stdin=given, stdout=output)
        output.seek(0)
        stored = Stored(host=host, **json.load(output))
    site.observer(Event("done", NAME, stored.name, host, time.monotonic() - began))
    return stored


def stored(site: Site) -> Listing:
    """Raises HostError rather than return an empty listing of a store that was not read whole."""

    def ask(host: str) -> list[Stored] | HostError:
        with tempfile.TemporaryFile() as output:
            try:
                site.stream(NAME, host, (*COMMAND, "list"), _LIST_S, code="BACKUP-FAILED", remedy="", stdout=output)
            except HostError as error:
                return error
            output.seek(0)
            return [Stored(host=host, **each) for each in json.load(output)]

    answers = parallel(ask, controllers(site.cloud))
    unread = [each for each in answers if isinstance(each, HostError)]
    found = {each.name: each for answer in reversed(answers) if isinstance(answer, list) for each in answer}
    # All controllers see the same bucket.
    if options(site.cloud).s3 and len(unread) < len(answers):
        for error in unread:
            site.note(NAME, f"not listed: {error.message.splitlines()[-1]}", error.host)
        unread = []
    if unread and not found:
        raise _unreadable(unread)
    return Listing(sorted(found.values(), key=lambda each: (each.time, each.name)), unread)


def _unreadable(errors: Sequence[HostError]) -> HostError:
    causes = dict.fromkeys(each.message.splitlines()[-1].removeprefix(f"{each.host}: ") for each in errors)
    return HostError(
        ", ".join(each.host for each in errors),
        f"cannot list the archives: {'; '.join(causes)}",
        "see nines status for the controllers, check the folder or bucket of services.backup, then run it again",
        code="BACKUP-STORE-UNREADABLE",
    )


def fetch(site: Site, archive: Stored, file: IO[bytes]) -> None:
    """Raises HostError."""
    command = (*COMMAND, "get", archive.name)
    site.stream("download", archive.host, command, TIMEOUT_S, code="BACKUP-FAILED", remedy=_REMEDY, stdout=file)


def download(site: Site, archive: Stored, folder: Path) -> Stored:
    """Copy the archive into a folder of this machine, where it gets its name only once it is complete."""
    if Path(archive.name).name != archive.name:
        raise HostError(archive.host, f"{archive.name!r} is not an archive's name", _REMEDY, code="BACKUP-FAILED")
    partial = folder / f".{site.cloud.name}.partial"
    try:
        with io.FileIO(os.open(partial, os.O_CREAT | os.O_RDWR | os.O_TRUNC, 0o600), "r+") as file:
            fetch(site, archive, file)
            os.fsync(file.fileno())
            file.seek(0)
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        if digest != (archive.sha256 or digest):
            raise HostError(archive.host, f"{archive.name} changed in transit", _REMEDY, code="BACKUP-FAILED")
        partial.rename(folder / archive.name)
    finally:
        partial.unlink(missing_ok=True)
    return replace(archive, sha256=digest)


def newest_time(cloud: Cloud, fleet: Fleet) -> float | None:
    """When the newest backup started, as Unix time; None if no controller reports one."""

    def age(host: str) -> Any:
        with contextlib.suppress(HostError, ValueError):
            return json.loads(run(fleet[host], (*COMMAND, "age"), timeout=30))["age"]
        return None

    ages = [each for each in parallel(age, controllers(cloud)) if each is not None]
    return time.time() - min(ages) if ages else None
