"""A site's Ansible variables, in the order of precedence that they have under kolla-ansible."""

from __future__ import annotations

import os
import re
from collections import ChainMap, Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple, cast

from fournines.convert.kolla.defaults import DEFAULTS, in_playbook
from fournines.convert.kolla.files import VAULT, files_below, read_text, read_yaml
from fournines.convert.kolla.inventory import VARIABLE_FOLDERS, Definition, Definitions, Inventory

_REFERENCE = re.compile(r"\{\{\s*(\w+)\s*(\|\s*bool\s*)?\}\}")
_SUFFIXES = (".yml", ".yaml", ".json")
_MAX_REFERENCES = 64
_MAX_LENGTH = 10_000


class Expansion(NamedTuple):
    text: str
    references: list[tuple[str, str]]
    """The name and source of each definition that went into it."""


class Variables:
    """Looks variables up, and remembers which definitions were used. Of Jinja, only `{{ name }}` and
    `{{ name | bool }}` are evaluated."""

    def __init__(self, inventory: Inventory, globals_file: Path, dropped: list[str]) -> None:
        self.inventory = inventory
        self.folder = globals_file.absolute().parent
        self.looked_up: set[str] = set()
        self._used: set[tuple[str, str]] = set()
        self._dropped = dropped
        self._files: dict[Path, Definitions] = {}
        self._members: dict[str, list[str]] = {}
        more = sorted(path for path in (self.folder / "globals.d").glob("*") if path.suffix in _SUFFIXES)
        extra = self._merged([globals_file.absolute(), *more], self.folder)
        defaults = {name: Definition(text, "") for name, text in (DEFAULTS | {"node_config": str(self.folder)}).items()}
        files = {group: self._in_folder("group_vars", group) for group in inventory.parents}
        inline = {group: _below_playbook(each) for group, each in inventory.group_vars.items()}
        everywhere = _below_playbook(files["all"])
        self._scopes: dict[str, ChainMap[str, Definition]] = {}
        for host in inventory.hosts:
            groups = inventory.groups_of(host)[::-1]
            for group in groups:
                self._members.setdefault(group, []).append(host)
            layers = (
                extra,
                {"inventory_hostname": Definition(host, "")},
                self._in_folder("host_vars", host),
                inventory.hosts[host],
                *(files[group] for group in groups),
                defaults,
                everywhere,
                *(inline.get(group, {}) for group in (*groups, "all")),
            )
            self._scopes[host] = ChainMap(*filter(None, layers))
        for folder in (self.folder / "globals.d", *(inventory.folder / kind for kind in VARIABLE_FOLDERS)):
            unread = [str(path.relative_to(folder.parent)) for path in files_below(folder) if path not in self._files]
            if unread:
                dropped.append(f"files that Ansible does not read for this inventory: {', '.join(unread)}")

    def members(self, group: str) -> list[str]:
        return self._members.get(group, [])

    def on(self, host: str, name: str, *, listed: bool = False) -> str | None:
        """The value on that host. None if it is unset, empty or not plain text. `listed`: join a list by commas."""
        self.looked_up.add(name)
        if (definition := self._scopes[host].get(name)) is None:
            return None
        self._used.add((name, definition.source))
        value = definition.value
        if listed and isinstance(value, list):
            items = cast("list[object]", value)
            value = ",".join(map(str, items)) if all(isinstance(item, str) for item in items) else items
        found = self.expand(value, host) if isinstance(value, str) else None
        if found:
            self.use(found)
        if definition.source and not (found and found.text):
            why = "empty" if found or value is None else "a template, a structure, encrypted or too long"
            self._dropped.append(f"{name}: its value is {why}")
        return (found.text or None) if found else None

    def get(self, name: str, group: str = "control", *, listed: bool = False) -> str | None:
        """The value that most hosts of the group have. A difference between them is listed."""
        return self._usual(name, {host: self.on(host, name, listed=listed) for host in self._readers(group)})

    def items(self, name: str, group: str = "control") -> list[str]:
        return split(self.get(name, group, listed=True))

    def flag(self, name: str, group: str = "control", *, default: bool = False) -> bool:
        values = {host: str(is_true(self.on(host, name) or default)) for host in self._readers(group)}
        return is_true(self._usual(name, {**values}))

    def expand(self, text: str, host: str) -> Expansion | None:
        """The text with its references replaced; None if it needs Ansible, or grows too large."""
        references: list[tuple[str, str]] = []

        def expanded(value: object) -> str:
            if not isinstance(value, str) or len(value) > _MAX_LENGTH or len(references) > _MAX_REFERENCES:
                raise LookupError
            return _REFERENCE.sub(value_of, value)

        def value_of(reference: re.Match[str]) -> str:
            definition = self._scopes[host][reference[1]]
            references.append((reference[1], definition.source))
            value = expanded(definition.value)
            return str(is_true(value)) if reference[2] and _is_plain(value) else value

        try:
            text = expanded(text)
        except LookupError:
            return None
        return Expansion(text, references) if _is_plain(text) else None

    def use(self, expansion: Expansion) -> None:
        self._used.update(expansion.references)

    def unused(self) -> Iterator[tuple[str, Definition]]:
        """The site's definitions that no lookup has returned."""
        for layer in (*self._files.values(), *self.inventory.group_vars.values(), *self.inventory.hosts.values()):
            yield from ((name, each) for name, each in layer.items() if (name, each.source) not in self._used)

    def _readers(self, group: str) -> list[str]:
        return self.members(group) or self.members("control")

    def _usual(self, name: str, values: dict[str, str | None]) -> str | None:
        ((usual, _),) = Counter(values.values()).most_common(1)
        if others := [host for host, value in values.items() if value != usual]:
            self._dropped.append(f"{name} on {', '.join(others)}: it cannot differ from that of the other hosts")
        return usual

    def _in_folder(self, kind: str, name: str) -> Definitions:
        """Ansible reads only the first of NAME, NAME.yml, NAME.yaml and NAME.json."""
        for suffix in ("", *_SUFFIXES):
            path = self.inventory.folder / kind / f"{name}{suffix}"
            # Path.exists raises for a name that is too long.
            if os.path.exists(path):
                below = (each for each in files_below(path) if each.suffix in ("", *_SUFFIXES) and each.name[-1] != "~")
                return self._merged(below if path.is_dir() else [path], self.inventory.folder)
        return {}

    def _merged(self, paths: Iterable[Path], base: Path) -> Definitions:
        found: Definitions = {}
        for path in paths:
            source, self._files[path] = os.path.relpath(path, base), {}
            if read_text(path).startswith(VAULT):
                self._dropped.append(f"{source}: encrypted with ansible-vault")
            else:
                self._files[path] = {name: Definition(value, source) for name, value in read_yaml(path).items()}
            found |= self._files[path]
        return found


def is_true(value: object) -> bool:
    return str(value).lower() in ("yes", "true", "on", "1")


def split(text: str | None) -> list[str]:
    return re.findall(r"[^,\s]+", text or "")


def _is_plain(text: str) -> bool:
    return len(text) <= _MAX_LENGTH and not re.search(r"\{[{%#]", text) and VAULT not in text


def _below_playbook(definitions: Definitions) -> Definitions:
    return {name: each for name, each in definitions.items() if not in_playbook(name)}
