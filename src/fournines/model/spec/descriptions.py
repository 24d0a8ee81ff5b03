"""Describes the services' options in the JSON Schema by their attribute docstrings."""

from __future__ import annotations

import ast
import inspect
import itertools
import textwrap
from functools import cache

from pydantic import BaseModel
from pydantic.json_schema import GenerateJsonSchema, JsonSchemaValue
from pydantic_core.core_schema import ModelSchema


class Described(GenerateJsonSchema):
    """Adds attribute docstrings. With `use_attribute_docstrings`, every command would parse each service's source."""

    def model_schema(self, schema: ModelSchema) -> JsonSchemaValue:
        found = super().model_schema(schema)
        for base in schema["cls"].__mro__[: schema["cls"].__mro__.index(BaseModel)]:
            for name, text in _docstrings(base).items():
                if name in found.get("properties", {}):
                    found["properties"][name].setdefault("description", text)
        return found


@cache
def _docstrings(model: type) -> dict[str, str]:
    try:
        definition = ast.parse(textwrap.dedent(inspect.getsource(model))).body[0]
    except (OSError, TypeError):
        # A model that was created at run time has no source.
        return {}
    found: dict[str, str] = {}
    for field, after in itertools.pairwise(definition.body if isinstance(definition, ast.ClassDef) else ()):
        match field, after:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                found[name] = inspect.cleandoc(text)
            case _:
                pass
    return found
