"""Candidates for shell completion. The imports are inside the functions, which run only when Tab is pressed."""

from __future__ import annotations

import typer


def clouds() -> list[str]:
    from pathlib import Path

    from fournines.bundled import EXAMPLES
    from fournines.model.find import OWN, cloud_names

    return [*cloud_names(OWN, EXAMPLES), *sorted(path.name for path in Path().glob("*.y*ml"))]


def presets() -> list[str]:
    from fournines.bundled import EXAMPLES
    from fournines.model.find import cloud_names

    return cloud_names(EXAMPLES)


def hosts(ctx: typer.Context) -> list[str]:
    """The hosts of the cloud that the command line names so far; none if its file is invalid."""
    from fournines.errors import SpecError
    from fournines.model.find import find_cloud
    from fournines.model.spec import load_spec

    try:
        return list(load_spec(find_cloud(ctx.params.get("cloud") or ctx.params.get("cloud_option"))).hosts)
    except SpecError:
        return []
