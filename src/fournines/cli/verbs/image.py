from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Literal

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Serve"
_LONGEST_NAME = 255


def image(
    action: Annotated[Literal["add"], typer.Argument(metavar="add", help="Upload the file.")],
    file: Annotated[Path, typer.Argument(exists=True, dir_okay=False, help="A qcow2, VHDX, ISO or raw disk image.")],
    name: Annotated[
        str | None, typer.Option("--name", metavar="NAME", help="[default: the file's name without its suffix]")
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Add a disk image that every project can boot.

    Converts qcow2 and VHDX to raw, which needs qemu-img: Ceph clones a raw image at once, and copies any other for
    each guest. Idempotent.
    """
    from fournines.cli.clouds import load
    from fournines.cli.progress import watch
    from fournines.clients.start.image import add
    from fournines.state import State

    name = file.stem if name is None else name
    if not (name.strip() and name.isprintable() and len(name) <= _LONGEST_NAME):
        raise typer.BadParameter(f"{name!r}: use 1 to {_LONGEST_NAME} printable characters", param_hint="--name")
    resolved = load(cloud)
    state = State(resolved.name)
    with state.lock("image add"), watch(f"image add {name}") as observer:
        added = add(resolved, state, file, name, observer)
    if as_json:
        typer.echo(json.dumps(asdict(added) | {"cloud": resolved.name}))
    else:
        typer.echo(f"The image {name} is public: {added.disk_format}, {added.bytes / 2**20:,.0f} MiB.\n  ID {added.id}")
