"""What the status exporter needs on its hosts: nines' own code, and the resolved cloud.

The cloud file would not do: it names files on the operator's machine, and lacks the gathered hardware. Nor would
pickle, whose bytes differ between runs.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import fields, is_dataclass, replace
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any, cast

from pydantic import BaseModel

from fournines.model.cloud import Cloud
from fournines.programs import strip_python

_PACKAGE = Path(__file__).parents[2]
_UNUSED = ("cli", "convert", "report", "drills", "design", "docs", "clouds")
_TRANSIENT = ("source", "away", "wipe", "wipe_db", "cpu_flags", "overrides")
"""Fields that are left at their defaults: they vary between runs, or are large and decide no status."""


@cache
def sources() -> str:
    """JSON: path -> text."""
    found: dict[str, str] = {}
    for path in sorted((*_PACKAGE.rglob("*.py"), *_PACKAGE.rglob("*.toml"))):
        if (name := path.relative_to(_PACKAGE.parent)).parts[1] not in _UNUSED:
            text = path.read_text(encoding="utf-8")
            found[str(name)] = strip_python(text) if path.suffix == ".py" else text
    return json.dumps(found, indent=0)


def dumps(cloud: Cloud) -> str:
    names = {name: [host.name for host in each.hosts] for name, each in cloud.services.items()}
    services = {name: replace(each, hosts=()) for name, each in cloud.services.items()}
    return json.dumps([_encode(replace(cloud, services=services)), names])


def loads(text: str) -> Cloud:
    """Only for the output of `dumps`, by the same code."""
    cloud: Cloud
    cloud, names = json.loads(text, object_hook=_decode)
    services = {name: replace(it, hosts=tuple(map(cloud.host, names[name]))) for name, it in cloud.services.items()}
    return replace(cloud, services=services)


def _encode(value: object) -> object:
    kind = f"{type(value).__module__}:{type(value).__name__}"
    if value is None or isinstance(value, str | int | float):
        return value
    if isinstance(value, BaseModel):
        return {"$": kind, "fields": {name: _encode(each) for name, each in value}}
    if is_dataclass(value):
        names = (each.name for each in fields(value) if each.name not in _TRANSIENT)
        return {"$": kind, "fields": {name: _encode(getattr(value, name)) for name in names}}
    if isinstance(value, Mapping):
        pairs = cast("Mapping[object, object]", value).items()
        return {"$": "builtins:dict", "value": [[*map(_encode, pair)] for pair in pairs]}
    if isinstance(value, list | tuple | set | frozenset):
        items = [*map(_encode, cast("Iterable[object]", value))]
        return {"$": kind, "value": items if isinstance(value, list | tuple) else sorted(items, key=str)}
    return {"$": kind, "value": str(value)}


def _decode(data: dict[str, Any]) -> Any:
    if "$" not in data:
        return data
    module, _, name = data["$"].partition(":")
    kind = getattr(import_module(module), name)
    return kind(**data["fields"]) if "fields" in data else kind(data["value"])
