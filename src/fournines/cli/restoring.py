"""The work of `nines restore`: find the archive and the cloud, ask, restore, converge, and report."""

from __future__ import annotations

import contextlib
import datetime as dt
import os
import tempfile
import textwrap
import time
from collections.abc import Generator, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import IO, Any

import typer

from fournines.cli import confirm as asking
from fournines.cli.build import build
from fournines.cli.clouds import connect, load
from fournines.cli.progress import watch
from fournines.cli.trust import first_contact
from fournines.deploy.lock import cloud_lock
from fournines.deploy.skip_hosts import skippable
from fournines.errors import HostError, NinesError
from fournines.ops import backups
from fournines.ops.maintain.site import Site
from fournines.ops.restore import differences, origin, reconcile, workstation
from fournines.ops.restore.archive import Archive, opened
from fournines.ops.restore.run import Restored, Situation, examine, restore
from fournines.ops.restore.sql import Repair
from fournines.services.backup.options import recipients
from fournines.state import State, age, state_root


@dataclass(frozen=True, slots=True)
class Request:
    archive: str
    key: Path
    cloud: str | None
    dry_run: bool = False
    yes: bool = False
    discard: bool = False
    without: Sequence[str] = ()
    removed_cells: Sequence[str] = ()
    accept_unverified: bool = False


@dataclass(frozen=True, slots=True)
class Result:
    cloud: str
    archive: Archive
    situation: Situation
    restored: Restored | None = None
    """None after a dry run."""
    found: Sequence[differences.Difference] = ()
    seconds: float = 0

    def as_json(self) -> dict[str, Any]:
        return {
            "cloud": self.cloud,
            "archive": self.archive.name,
            "time": self.archive.manifest.time.isoformat(),
            "restored": self.restored is not None,
            "new_hosts": self.situation.new_hosts,
            "without": [*self.situation.without],
            "lost": self.situation.lost,
            "replaced": self.restored and self.restored.replaced,
            "corrections": [asdict(each) for each in self.restored.corrections] if self.restored else [],
            "repairs": [
                {"kind": each.kind, "id": each.id, "detail": each.detail, "needs_operator": each.needs_operator}
                for each in (self.restored.repairs if self.restored else ())
            ],
            "differences": [asdict(each) for each in self.found],
            "seconds": round(self.seconds, 3),
        }

    def text(self) -> str:
        if self.restored is None:
            return f"{self.archive.name} is intact.\n{_consequences(self.cloud, self.archive, self.situation)}"
        head = f"{self.cloud} is restored to {self.archive.time} UTC, after {self.seconds:.0f} s."
        return f"{head}\n{report(self.restored, self.situation)}"


def report(restored: Restored, situation: Situation) -> str:
    done = {
        "The replaced databases are in": [restored.replaced] if restored.replaced else [],
        "Corrected in the databases": [_line(each) for each in restored.repairs if not each.needs_operator],
    }
    left = {
        "These need an operator": [_line(each) for each in restored.repairs if each.needs_operator],
        "These exist, but the databases do not know them": [_line(d) for d in restored.differences if d.exists],
        "The databases have these, but they are gone": [_line(d) for d in restored.differences if not d.exists],
        "Skipped hosts": [*situation.without],
    }
    lines = ["\n  ".join((f"{title}:", *items)) for title, items in (done | left).items() if items]
    return "\n".join(
        [*lines, "See docs/recover/restore.md for each." if any(left.values()) else "Databases and hosts agree."]
    )


def _line(each: differences.Difference | Repair) -> str:
    return f"{each.kind} {each.id} {each.detail if each.detail.isprintable() else repr(each.detail)}".rstrip()


def run(request: Request) -> Result:
    """Raises NinesError."""
    identities = age.read_identities(request.key)
    given = request.cloud or os.environ.get("NINES_CLOUD")
    source = _source(request.archive, given)
    is_file = Path(request.archive).exists()
    with prepared(source, identities, given, find_cloud=is_file, accepted=request.accept_unverified) as (
        archive,
        given,
    ):
        return _restore(request, given, archive, [each.recipient for each in identities])


@contextlib.contextmanager
def prepared(
    source: contextlib.AbstractContextManager[tuple[str, IO[bytes]]],
    identities: Sequence[age.Identity],
    given: str | None,
    *,
    find_cloud: bool,
    accepted: bool,
) -> Generator[tuple[Archive, str | None]]:
    """Opens the archive, verifies its origin, and only then installs what this machine lacks. Also yields the cloud:
    the `given` one, or with `find_cloud` the archive's. `accepted`: see `confirm_unverified`. Raises NinesError."""
    scratch = state_root()
    scratch.mkdir(parents=True, exist_ok=True)
    with source as (name, file), opened(name, file, identities, scratch) as archive:
        named = bool(given) or not find_cloud
        if named:
            workstation.require_own(archive, load(given))
        found = origin.of_archive(archive, identities)
        if found.doubt:
            confirm_unverified(found.doubt, accepted=accepted)
        if not named:
            given = str(workstation.cloud_file(archive, own_state=found.own_state))
            typer.echo(f"using the cloud file {given}", err=True)
        cloud = load(given)
        state = State(cloud.name)
        with state.lock("restore"):
            workstation.require_own(archive, cloud)
            for path in workstation.install(archive, cloud, state, named=named):
                typer.echo(f"wrote {path} from the archive", err=True)
        yield archive, given


def confirm(consequences: str, *, yes: bool) -> None:
    """Raises NinesError unless the operator agrees."""
    typer.echo(consequences, err=True)
    asking.confirm("Restore?", yes=yes, code="RESTORE-UNCONFIRMED")


def confirm_unverified(doubt: str, *, accepted: bool) -> None:
    """`accepted`: `--accept-unverified`. `--yes` is no answer: a script that has it expects the cloud's own archives.

    Raises NinesError unless the operator agrees."""
    typer.echo(textwrap.fill(f"{doubt} Whoever wrote it gets control of the cloud.", 80), err=True)
    try:
        asking.confirm("Use it all the same?", yes=accepted, code="RESTORE-UNVERIFIED")
    except NinesError as error:
        remedy = "if nobody else could write to where it was stored, confirm on a terminal or add --accept-unverified"
        raise NinesError("the origin is not verified: nothing was written", remedy, code=error.code) from None


def _restore(request: Request, given: str | None, archive: Archive, readers: Sequence[str]) -> Result:
    cloud, state, fleet = connect(given, gather=True)
    with cloud_lock(cloud, state, fleet, "restore"):
        if given == str(state.cloud_file):
            # The hosts may have had a newer one than the archive.
            cloud, state, fleet = connect(given, gather=True)
        with watch(f"restore {cloud.name}") as observer:
            situation = _examine(Site(cloud, fleet, state.vault(), observer), archive, request)
        if request.dry_run:
            return Result(cloud.name, archive, situation)
        confirm(_consequences(cloud.name, archive, situation), yes=request.yes)
        began = time.monotonic()
        with watch(f"restore {cloud.name}") as observer:
            site = Site(cloud, fleet, state.vault(), observer)
            keys = None if request.discard else sorted({*readers, *recipients(cloud, site.vault)})
            restored = restore(site, archive, situation, state.journal, keys)
        try:
            with watch(f"restore {cloud.name}") as observer:
                site = replace(site, observer=observer)
                restored = replace(restored, repairs=[*restored.repairs, *_other_regions(site)])
                build(cloud, state, fleet, observer, always_verify=True, without=request.without)
                restored = replace(restored, repairs=[*restored.repairs, *reconcile.online(site, restored.corrections)])
        except NinesError as error:
            # No later command could tell what was locked or lost.
            restored = replace(restored, repairs=[*restored.repairs, *reconcile.left_to_operator(restored.corrections)])
            typer.echo(report(restored, situation), err=True)
            resume = "".join(("nines apply", *(f" --without {name}" for name in request.without)))
            error.remedy = "; ".join(filter(None, (error.remedy, f"the databases are restored: {resume} resumes")))
            raise
    return Result(cloud.name, archive, situation, restored, restored.differences, time.monotonic() - began)


def _examine(site: Site, archive: Archive, request: Request) -> Situation:
    try:
        return examine(site, archive, request.without, request.removed_cells)
    except HostError as error:
        if error.hosts and {*error.hosts} <= {host.name for host in site.cloud.hosts if skippable(host)}:
            flags = "".join(f" --without {name}" for name in error.hosts)
            error.remedy = "; ".join(filter(None, (error.remedy, f"or, for a dead host, add{flags}")))
        raise


def _other_regions(site: Site) -> Iterator[Repair]:
    for name in site.cloud.regions.values():
        try:
            yield from reconcile.ownerless(site, load(str(State(name).cloud_file)))
        except NinesError as error:
            yield Repair("region", name, f"was not checked for lost projects: {error.message}", needs_operator=True)


@contextlib.contextmanager
def _source(wanted: str, given: str | None) -> Generator[tuple[str, IO[bytes]]]:
    """The archive's name and content, from this machine or else from the cloud's folder or bucket."""
    if "/" in wanted or Path(wanted).exists():
        with contextlib.ExitStack() as files:
            try:
                local = files.enter_context(open(wanted, "rb"))
            except OSError as error:
                raise NinesError(f"cannot read {wanted}: {error.strerror}", code="BACKUP-NOT-FOUND") from None
            yield Path(wanted).name, local
        return
    cloud, state, fleet = connect(given)
    first_contact(state, fleet)
    with tempfile.TemporaryFile(dir=state.folder) as file:
        with watch(f"fetch {wanted}") as observer:
            site = Site(cloud, fleet, state.vault(), observer)
            stored = backups.stored(site) if "backup" in cloud.services else backups.Listing(())
            for error in stored.unread:
                site.note("backup", f"not listed, and may be newer: {error.message.splitlines()[-1]}", error.host)
            if not (found := [each for each in stored.archives if wanted in (each.name, "latest")]):
                stored.require_whole()
                message = f"{wanted} is neither a file nor an archive of {cloud.name}"
                raise NinesError(message, "see nines backup --list, or name the --cloud", code="BACKUP-NOT-FOUND")
            backups.fetch(site, found[-1], file)
        file.seek(0)
        yield found[-1].name, file


def _consequences(cloud: str, archive: Archive, situation: Situation) -> str:
    hours = (dt.datetime.now(dt.UTC) - archive.manifest.time).total_seconds() / 3600
    lost = ", ".join(f"{kind}: {count}" for kind, count in situation.lost.items())
    lines = [
        f"The databases of {cloud} go back to {archive.time} UTC, {hours:.1f} h ago. Every later change is lost.",
        *([f"Created since, and then unknown to the cloud: {lost}."] if lost else []),
        *([f"Newly installed hosts are deployed: {', '.join(situation.new_hosts)}."] if situation.new_hosts else []),
        "The APIs are down meanwhile. Running guests keep running.",
        "Ports, routers and floating IPs that were created since stop working"
        + (
            " at once, so newer guests lose their network."
            if situation.ovn
            else ", at the latest when an agent restarts."
        ),
    ]
    if situation.without:
        lines.append(f"Skipped: {', '.join(situation.without)}. Newer guests there are not started again.")
    if situation.regions:
        lines.append(f"Guests and volumes of newer projects lose their owner in {', '.join(situation.regions)} too.")
    return "\n".join(textwrap.fill(line, 80) for line in lines)
