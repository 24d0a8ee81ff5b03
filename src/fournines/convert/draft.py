"""A cloud file in the making, with what the operator must add and what was left behind."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from io import StringIO
from textwrap import wrap
from typing import Any, cast

from ruamel.yaml import YAML

from fournines.model.spec.placeholders import FILL_IN

_LAST_NUMBER = re.compile(r"([^.]*?)([0-9]+)([^.0-9]*(?:\..*)?)")
"""In the first label of a host name."""

KeyPath = tuple[str, ...]


@dataclass(slots=True)
class Draft:
    source: str
    spec: dict[str, Any] = field(default_factory=dict[str, Any])
    to_fill: list[str] = field(default_factory=list[str])
    dropped: list[str] = field(default_factory=list[str])
    """Names and reasons. Never values, which may be secrets."""
    differences: list[str] = field(default_factory=list[str])
    """What is carried over, but does not mean quite the same."""
    origins: dict[KeyPath, list[str]] = field(default_factory=dict[KeyPath, list[str]])
    """Key path -> the settings of the source that its value comes from."""
    remarks: dict[str, str] = field(default_factory=dict[str, str])
    """Origin -> what to fill in, if its value passes validation."""

    def put(self, path: KeyPath, value: object, origin: str) -> None:
        """Set a key. The settings that gave it another value before are listed."""
        parent = self.section(*path[:-1])
        if parent.get(path[-1], value) != value:
            self.dropped += [f"{each}: overridden by {origin}" for each in self.origins.pop(path, ())]
        parent[path[-1]] = value
        self.origins.setdefault(path, []).append(origin)

    def section(self, *path: str) -> dict[str, Any]:
        """The mapping at that key path, created if needed."""
        node = self.spec
        for key in path:
            node = node.setdefault(key, {})
        return node

    def report(self) -> list[str]:
        lines: list[str] = []
        for title, items in (
            (f"To fill in (see {FILL_IN}):", self.to_fill),
            ("Different here:", self.differences),
            ("Not carried over:", self.dropped),
        ):
            lines += ["", title] if items else []
            for item in dict.fromkeys(items):
                printable = "".join(char if char.isprintable() else "?" for char in item)
                lines += wrap(
                    printable,
                    116,
                    initial_indent="  - ",
                    subsequent_indent="    ",
                    break_on_hyphens=False,
                    break_long_words=False,
                )
        return lines

    def text(self) -> str:
        head = f"Converted from {self.source}. It describes a new cloud of the same shape: no data is migrated."
        blocks = ["".join(f"# {line}".rstrip() + "\n" for line in (head, *self.report()))]
        for key, value in self.spec.items():
            if value:
                blocks.append(_dump(key, _with_ranges(value) if key == "hosts" else value))
        return "\n".join(blocks)


def _dump(key: str, value: object) -> str:
    yaml: Any = YAML(typ="safe", pure=True)
    yaml.default_flow_style = None if isinstance(value, dict) else False
    yaml.width = 4096
    yaml.representer.sort_base_mapping_type_on_output = False
    stream = StringIO()
    yaml.dump({key: _with_numbers(value)}, stream)
    return stream.getvalue()


def _with_numbers(value: Any) -> Any:
    """A copy in which integers need no quotes. A cloud file reads both forms alike."""
    if isinstance(value, dict):
        return {str(key): _with_numbers(item) for key, item in cast("dict[str, Any]", value).items()}
    if isinstance(value, list):
        return [_with_numbers(item) for item in cast("list[Any]", value)]
    if not isinstance(value, str):
        return value
    # The library cannot write subclasses of str.
    return int(value) if re.fullmatch(r"0|[1-9][0-9]{0,17}", value) else str(value)


def _with_ranges(hosts: dict[str, Any]) -> dict[str, Any]:
    """Joins hosts that differ only in consecutive names and management addresses."""
    runs: list[list[str]] = []
    for name, host in hosts.items():
        if runs and _next(runs[-1][-1], hosts[runs[-1][-1]]) == (name, host):
            runs[-1].append(name)
        else:
            runs.append([name])
    found: dict[str, Any] = {}
    for first, *others in runs:
        name, host = first, hosts[first]
        if others and (low := _LAST_NUMBER.fullmatch(first)):
            name = f"{low[1]}[{low[2]}-{int(low[2]) + len(others):0{len(low[2])}}]{low[3]}"
            subnet, dot, last = host["networks"]["management"].rpartition(".")
            if dot:
                host = _at(host, f"{subnet}.[{last}-{int(last) + len(others)}]")
        found[name] = host
    return found


def _next(name: str, host: dict[str, Any]) -> tuple[str, dict[str, Any]] | None:
    """The host that would follow this one in a range."""
    if not (parts := _LAST_NUMBER.fullmatch(name)):
        return None
    subnet, dot, last = host["networks"]["management"].rpartition(".")
    following = f"{parts[1]}{int(parts[2]) + 1:0{len(parts[2])}}{parts[3]}"
    return following, _at(host, f"{subnet}.{int(last) + 1}") if dot else host


def _at(host: dict[str, Any], address: str) -> dict[str, Any]:
    return {**host, "networks": {**host["networks"], "management": address}}
