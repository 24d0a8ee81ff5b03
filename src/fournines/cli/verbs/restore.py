from __future__ import annotations

import json
from pathlib import Path
from typing import Annotated

import typer

from fournines.cli.options import JsonOption, WithoutOption

TASK = "Recover"


def restore(
    archive: Annotated[
        str | None,
        typer.Argument(
            metavar="ARCHIVE",
            help="A file, a name from `nines backup --list`, or `latest`.",
            show_default=False,
        ),
    ] = None,
    key: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="The recovery key, or another key of age or SSH.", show_default=False),
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only check the archive, and tell what is lost.")] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")] = False,
    discard: Annotated[bool, typer.Option("--discard", help="Do not save the current databases first.")] = False,
    without: WithoutOption = None,
    removed_cell: Annotated[
        list[str] | None,
        typer.Option(metavar="CELL", help="Leave out a cell that was removed since. Repeatable.", show_default=False),
    ] = None,
    cloud: Annotated[
        str | None,
        typer.Option("--cloud", "-c", metavar="CLOUD", help="Cloud file [default: $NINES_CLOUD, or as last applied]."),
    ] = None,
    as_json: JsonOption = False,
    ceph_monitors: Annotated[
        bool, typer.Option("--ceph-monitors", help="Rebuild Ceph's lost monitors from the OSDs; takes no archive.")
    ] = False,
    offsite: Annotated[
        bool, typer.Option("--offsite", help="Restore the whole cloud with customers' data, on empty hosts.")
    ] = False,
    store: Annotated[
        str | None,
        typer.Option("--from", metavar="URL", help="The off-site bucket, with a key in $AWS_ACCESS_KEY_ID and so on."),
    ] = None,
    project: Annotated[
        str | None, typer.Option(metavar="NAME|ID", help="Only recreate what this project has lost, from off-site.")
    ] = None,
    volume: Annotated[
        list[str] | None,
        typer.Option(metavar="ID", help="Only copy this volume, or guest's disk, into a new volume. Repeatable."),
    ] = None,
    into: Annotated[
        str | None, typer.Option(metavar="NAME|ID", help="The project that gets them, if not their own.")
    ] = None,
    skip_damaged: Annotated[
        bool, typer.Option("--skip-damaged", help="Continue without off-site data that is damaged or missing.")
    ] = False,
    vault: Annotated[
        bool, typer.Option("--vault", help="Only fetch the vault from the hosts to this machine; takes no archive.")
    ] = False,
    accept_unverified: Annotated[
        bool,
        typer.Option("--accept-unverified", help="Use an archive or vault of unknown origin, which may be forged."),
    ] = False,
    last_good: Annotated[
        bool, typer.Option("--last-good", help="Take the last good copy of what the off-site recovery point lacks.")
    ] = False,
) -> None:
    """Restore databases, vault, customers' data or Ceph's monitors.

    By default the databases are replaced: every change since the backup is lost, and the APIs are down meanwhile.
    Running guests keep running. Also works on newly installed controllers, and from a machine that has only the archive
    and the recovery key. The archive's signature is verified before anything is written.

    Guests and volumes get their real hosts, states, attachments and sizes. Ends with a report of that, and of what is
    left to the operator. Idempotent, also after an interrupted run.
    """
    from fournines.cli import restoring, restoring_monitors, restoring_project, restoring_site, restoring_vault

    whole, part = offsite or store is not None, bool(project or volume)
    if into and not part:
        raise typer.BadParameter("only with --project or --volume", param_hint="--into")
    if (skip_damaged or last_good) and not (whole or part):
        hint = "--skip-damaged" if skip_damaged else "--last-good"
        raise typer.BadParameter("only with --offsite, --project or --volume", param_hint=hint)
    if vault:
        if archive or discard or without or removed_cell or whole or part or ceph_monitors:
            raise typer.BadParameter("takes no archive, nor an archive's options", param_hint="--vault")
        if key is None:
            raise typer.BadParameter("it is required", param_hint="--key")
        result = restoring_vault.run(cloud, key, dry_run=dry_run, accept_unverified=accept_unverified)
    elif ceph_monitors:
        if archive or key or discard or removed_cell or whole or part:
            raise typer.BadParameter("takes no archive, nor an archive's options", param_hint="--ceph-monitors")
        result = restoring_monitors.run(cloud, without or (), dry_run=dry_run, yes=yes)
    elif part and archive:
        if store or discard or without or removed_cell or (project and volume):
            raise typer.BadParameter("not with the options of other restores", param_hint="--project, --volume")
        wanted = restoring_project.Request(
            archive, cloud, project, volume or (), into, dry_run, yes, skip_damaged, last_good
        )
        result = restoring_project.run(wanted)
    elif archive is None or key is None:
        raise typer.BadParameter("it is required", param_hint="--key" if archive else "ARCHIVE")
    else:
        request = restoring.Request(
            archive, key, cloud, dry_run, yes, discard, without or (), removed_cell or (), accept_unverified
        )
        if whole:
            result = restoring_site.run(request, store, skip_damaged=skip_damaged, last_good=last_good)
        else:
            result = restoring.run(request)
    typer.echo(json.dumps(result.as_json()) if as_json else result.text())
    if isinstance(result, restoring_site.Result | restoring_project.Result):
        result.require_whole()
