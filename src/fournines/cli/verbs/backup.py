from __future__ import annotations

import json
import os
from dataclasses import asdict
from pathlib import Path
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Recover"


def backup(
    verify: Annotated[
        bool, typer.Option("--verify", help="Also load the backup into a scratch server, and compare every table.")
    ] = False,
    to: Annotated[
        Path | None, typer.Option(metavar="FOLDER", help="Also copy the archive into this folder of this machine.")
    ] = None,
    listing: Annotated[bool, typer.Option("--list", help="List the existing archives instead.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
    offsite: Annotated[
        bool, typer.Option("--offsite", help="Also back up customers' data, to the store of services.offsite.")
    ] = False,
    show: Annotated[
        str | None,
        typer.Option(
            metavar="POINT", help="With --offsite: list what that recovery point, or `latest`, has and lacks."
        ),
    ] = None,
    project: Annotated[str | None, typer.Option(metavar="NAME|ID", help="With --show: only this project.")] = None,
    release: Annotated[
        str | None,
        typer.Option(metavar="POINT", help="With --offsite: let a recovery point expire that a restore holds."),
    ] = None,
) -> None:
    """Back up the databases, the vault and the cloud file.

    Writes one archive, signed and encrypted, to the folder or bucket of services.backup. The cloud keeps serving.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock
    from fournines.ops import backups
    from fournines.ops.maintain.site import Site

    if listing and (verify or to):
        raise typer.BadParameter("not with --verify or --to", param_hint="--list")
    if (show or release) and not offsite:
        raise typer.BadParameter("only with --offsite", param_hint="--show" if show else "--release")
    if sum(map(bool, (listing, show, release))) > 1:
        raise typer.BadParameter("only one of them", param_hint="--list, --show, --release")
    if project and not show:
        raise typer.BadParameter("only with --show", param_hint="--project")
    if offsite:
        from fournines.cli import offsite_backups

        if verify or to:
            raise typer.BadParameter("not with --verify or --to", param_hint="--offsite")
        if listing:
            offsite_backups.list_points(cloud, as_json=as_json)
        elif show:
            offsite_backups.show(cloud, show, project, as_json=as_json)
        elif release:
            offsite_backups.release(cloud, release, as_json=as_json)
        else:
            offsite_backups.take(cloud, as_json=as_json)
        return
    if to and not (to.is_dir() and os.access(to, os.W_OK)):
        raise typer.BadParameter(f"{to} is not a writable folder", param_hint="--to")
    resolved, state, fleet = connect(cloud)
    backups.controllers(resolved)
    if listing:
        with watch(f"backups of {resolved.name}") as observer:
            stored = backups.stored(Site(resolved, fleet, state.vault(), observer))
        found = stored.archives
        lines = [f"{each.name}  {each.bytes / 1e6:.1f} MB  {each.where.removesuffix(each.name)}" for each in found]
        unread = [each.host for each in stored.unread]
        data = {"cloud": resolved.name, "archives": [asdict(each) for each in found], "unread": unread}
        typer.echo(json.dumps(data) if as_json else "\n".join(lines) or f"{resolved.name} has no archive")
        stored.require_whole()
        return
    with cloud_lock(resolved, state, fleet, "backup"), watch(f"backup {resolved.name}") as observer:
        site = Site(resolved, fleet, state.vault(), observer)
        taken = backups.take(site, backups.choose(site), verify=verify)
        if to:
            backups.download(site, taken, to)
    copy = to and str(to / taken.name)
    if as_json:
        typer.echo(json.dumps({"cloud": resolved.name, **asdict(taken), "copy": copy}))
        return
    typer.echo(f"{resolved.name} as of {taken.when}, {taken.bytes / 1e6:.1f} MB:")
    typer.echo("".join(f"  {place}\n" for place in (taken.where, copy) if place), nl=False)
    if compared := taken.verified:
        typer.echo(f"Verified in a scratch server: {compared['tables']} tables, {compared['rows']} rows.")
