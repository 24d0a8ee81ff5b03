from __future__ import annotations

import os
import shlex
from pathlib import Path
from typing import Annotated

import typer

from fournines.cli import completion

TASK = "Plan"


def init(
    preset: Annotated[
        str | None,
        typer.Argument(
            help="The example to start from, such as metal-example for your own machines [default: lab].",
            show_default=False,
            autocompletion=completion.presets,
        ),
    ] = None,
    kolla: Annotated[
        tuple[Path, Path] | None,
        typer.Option(
            "--from-kolla",
            metavar="INVENTORY GLOBALS",
            help="Convert a kolla-ansible site: its INI inventory, and globals.yml with config/ beside it.",
        ),
    ] = None,
    name: Annotated[
        str | None, typer.Option("--name", metavar="NAME", help="The cloud's name [default: the preset's, or site].")
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option("--out", metavar="FILE", help="File to write; - prints it [default: clouds/NAME.yaml]."),
    ] = None,
) -> None:
    """Write a cloud file from an example or a kolla-ansible site.

    Never overwrites a file. Contacts no host.
    """
    from pydantic import TypeAdapter, ValidationError

    from fournines.cli import starter
    from fournines.model.find import OWN
    from fournines.model.spec.fields import CloudName

    if kolla and preset:
        raise typer.BadParameter("give a preset or --from-kolla, not both", param_hint="PRESET")
    if name is not None:
        try:
            TypeAdapter[str](CloudName).validate_python(name)
        except ValidationError as error:
            reason = error.errors()[0]["msg"].removeprefix("Value error, ")
            raise typer.BadParameter(reason, param_hint="--name") from None
    if kolla:
        from fournines.convert.kolla import convert

        stem = name or "site"
        draft = convert(*kolla, stem)
        text, notes = draft.text(), draft.report()
    else:
        stem = name or preset or "lab"
        text = starter.example(preset or "lab", name)
        notes = (
            [] if preset else [f"Other presets: {', '.join(each for each in completion.presets() if each != 'lab')}"]
        )
    if out == Path("-"):
        typer.echo(text, nl=False)
        return
    path = out or OWN / f"{stem}.yaml"
    starter.write_new(path, text)
    nines = shlex.quote(os.environ.get("NINES_COMMAND", "nines"))
    # Without a slash or a suffix, an argument is the name of a cloud.
    given = shlex.quote(stem if out is None else str(out) if out.suffix == ".yaml" else str(out.absolute()))
    typer.echo("\n".join([f"Wrote {path}.", *notes, "", "Edit it, then:", f"  {nines} check {given}"]))
