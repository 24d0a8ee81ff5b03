from __future__ import annotations

import json

import typer

TASK = "Plan"


def schema() -> None:
    """Print the JSON Schema of cloud files, for editors."""
    from fournines.model import json_schema_of
    from fournines.model.spec.shorthands import allow_in_schema
    from fournines.services import catalogue

    found = json_schema_of(catalogue())
    allow_in_schema(found)
    typer.echo(json.dumps(found, indent=2))
