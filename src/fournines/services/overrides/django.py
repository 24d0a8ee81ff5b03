"""`config` of Horizon: Django settings, appended to its settings module as Python literals."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import cast

from fournines.model.cloud import Cloud, Host
from fournines.model.overrides import Objection, Overrides, file_of
from fournines.model.resources import File
from fournines.model.spec.quoted import Quoted
from fournines.services.overrides import schema
from fournines.services.overrides.format import (
    BadValueError,
    Format,
    Setting,
    layers,
    mapping,
    path_objections,
    read,
    unchecked,
)
from fournines.services.protocols import Overridable

_MERGE = """

def _fournines_merged(old, new):
    if not (isinstance(old, dict) and isinstance(new, dict) and new):
        return new
    return {**old, **{key: _fournines_merged(old.get(key), value) for key, value in new.items()}}


"""
"""A mapping changes only the keys that it has: most of Horizon's need all their keys."""
_EXPECTED = {
    "bool": (bool, "true or false"),
    "int": (int | float, "a number"),
    "list": (list, "a list"),
    "dict": (dict, "a mapping"),
    "str": (str, "text"),
}


class Django(Format):
    def settings(self, entry: Overrides) -> Iterable[Setting]:
        return [Setting("", name, value, (*entry.loc, "config", name)) for name, value in entry.config.items()]

    def objections(self, cloud: Cloud, service: Overridable, entry: Overrides) -> Iterator[Objection]:
        known, skipped = schema.load("horizon"), unchecked(layers(cloud, self.sources(service), entry.host))
        for setting in self.settings(entry):
            yield from path_objections(setting)
            if setting.name not in known and setting.name not in skipped:
                yield Objection(setting.loc, "not a setting of Horizon", "FILE-UNKNOWN-KEY", setting.name, list(known))
            elif not re.fullmatch(r"[A-Z][A-Z0-9_]*", setting.name):
                yield Objection(setting.loc, "a setting's name consists of capitals, digits and underscores")
            else:
                try:
                    _typed(setting, skipped, str)
                except BadValueError as error:
                    yield Objection(setting.loc, str(error))

    def applied(
        self, cloud: Cloud, service: Overridable, host: Host, files: Sequence[File], entries: Sequence[Overrides]
    ) -> Iterator[File]:
        lines = ""
        for setting in (each for entry in entries for each in self.settings(entry)):
            value = _typed(setting, unchecked(entries), partial(read, setting=setting))
            merged = f"_fournines_merged(globals().get({setting.name!r}), {value!r})"
            lines += f"{setting.name} = {merged if isinstance(value, dict) else repr(value)}\n"
        for file in files:
            yield replace(file, content=file.content + _MERGE + lines) if lines else file


def _typed(setting: Setting, skipped: set[str], content: Callable[[str], str]) -> object:
    """The setting's value, which must be None or of its default's type. Raises BadValueError."""
    kind = "any" if setting.name in skipped else schema.load("horizon").get(setting.name, "any")
    if kind == "str" and isinstance(setting.value, str):
        return str(setting.value)
    value = _python(setting.value, content)
    if value is not None and kind in _EXPECTED and not isinstance(value, _EXPECTED[kind][0]):
        raise BadValueError(f"must be {_EXPECTED[kind][1]}{', without quotes' * isinstance(setting.value, Quoted)}")
    return value


def _python(value: object, content: Callable[[str], str]) -> object:
    """A value with YAML's usual types. `content` reads a file."""
    if (path := file_of(value)) is not None:
        return content(path)
    if (found := mapping(value)) is not None:
        return {str(key): _python(each, content) for key, each in found.items()}
    if isinstance(value, list):
        return [_python(each, content) for each in cast("list[object]", value)]
    if value is None:
        return None
    text = str(value)
    if isinstance(value, Quoted):
        return text
    if text.lower() in ("true", "false"):
        return text.lower() == "true"
    if number := re.fullmatch(r"-?(?:0|[1-9][0-9]{0,30})(\.[0-9]+)?", text):
        return float(text) if number[1] else int(text)
    return text
