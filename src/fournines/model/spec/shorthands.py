"""Spellings that a cloud file may use besides those of the models: `x-` keys, `99.99%`, one value for a list of one."""

from __future__ import annotations

from collections import abc
from collections.abc import Callable
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, Union, cast, get_args, get_origin

from pydantic import BaseModel, BeforeValidator, PlainValidator, WrapValidator, model_validator

from fournines.model.spec.document import Entry, Mapping, Scalar, at

EXTENSION = "x-"
"""Prefix of top-level keys that only hold anchors, as in Compose files."""

_Convert = Callable[[Any], Any]
_LISTS = (tuple, list, set, frozenset, abc.Sequence)
_MAPS = (dict, abc.Mapping)


def without_extensions(root: Mapping) -> Mapping:
    return Mapping({key: entry for key, entry in root.entries.items() if not key.startswith(EXTENSION)}, root.mark)


def without_percent_sign(root: Mapping) -> Mapping:
    sla = at(root, "sla")
    if not isinstance(sla, Scalar) or not sla.text or not sla.text.endswith("%"):
        return root
    number = Scalar(sla.text[:-1].rstrip(), sla.mark)
    return Mapping({**root.entries, "sla": Entry(root.entries["sla"].key, number)}, root.mark)


class ScalarLists(BaseModel):
    """Reads `roles: compute` as `roles: [compute]`, for every list of scalars in the model and in those below it."""

    @model_validator(mode="before")
    @classmethod
    def _wrap_scalars(cls, data: object) -> object:
        return _in_model(cls, data)


def _in_model(model: type[BaseModel], data: object) -> object:
    converters = _converters(model)
    if not converters or not isinstance(data, dict):
        return data
    items = cast("dict[str, object]", data).items()
    return {key: converters[key](value) if key in converters else value for key, value in items}


@cache
def _converters(model: type[BaseModel]) -> dict[str, _Convert]:
    found = {field.alias or name: _converter(field.rebuild_annotation()) for name, field in model.model_fields.items()}
    return {key: convert for key, convert in found.items() if convert}


def _converter(annotation: Any) -> _Convert | None:
    """The function that wraps the scalars in a value of this type; None if it has no list."""
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin is Annotated:
        # Such a validator may have its own reading of a scalar.
        parses = any(isinstance(each, BeforeValidator | PlainValidator | WrapValidator) for each in arguments)
        return None if parses and get_origin(arguments[0]) in _LISTS else _converter(arguments[0])
    if origin in (Union, UnionType):
        first, *others = (each for each in arguments if each is not NoneType)
        return None if others else _converter(first)
    if origin in _LISTS and (origin is not tuple or arguments[-1] is ...):
        if _is_scalar(arguments[0]):
            return lambda value: [value] if isinstance(value, str) else value
        return _each(_converter(arguments[0]))
    if origin in _MAPS:
        return _each(_converter(arguments[1]))
    if origin is None and isinstance(annotation, type) and issubclass(annotation, BaseModel):
        return None if issubclass(annotation, ScalarLists) else lambda value: _in_model(annotation, value)
    return None


def _each(convert: _Convert | None) -> _Convert | None:
    if convert is None:
        return None

    def each(value: object) -> object:
        if isinstance(value, dict):
            return {key: convert(item) for key, item in cast("dict[str, object]", value).items()}
        return [convert(item) for item in cast("list[object]", value)] if isinstance(value, list) else value

    return each


def _is_scalar(annotation: Any) -> bool:
    origin = get_origin(annotation)
    if origin is Annotated:
        return _is_scalar(get_args(annotation)[0])
    if origin is None and isinstance(annotation, type):
        return not issubclass(annotation, BaseModel)
    return origin not in (*_LISTS, *_MAPS)


def allow_in_schema(schema: dict[str, Any]) -> None:
    """Widen the JSON Schema of a cloud file, so that editors accept these spellings."""
    _allow_scalars(schema)
    schema["patternProperties"] = {f"^{EXTENSION}": {"description": "Ignored; holds YAML anchors."}}
    schema["properties"]["sla"] |= {"type": ["number", "string"], "pattern": r"^[0-9.]+ *%?$"}


def _allow_scalars(node: object) -> None:
    if isinstance(node, list):
        for item in cast("list[object]", node):
            _allow_scalars(item)
    elif isinstance(node, dict):
        schema = cast("dict[str, Any]", node)
        _allow_scalars(list(schema.values()))
        if schema.get("type") == "array" and schema.get("items", {}).get("type") in ("string", "integer", "number"):
            listed = {key: schema.pop(key) for key in ("type", "items", "minItems") if key in schema}
            schema["anyOf"] = [listed, listed["items"]]
