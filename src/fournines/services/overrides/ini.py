"""Reads `config` as sections of options, and edits the INI files that services have rendered."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence

from fournines.model.overrides import Objection, Overrides
from fournines.services.overrides.format import Setting, mapping, path_objections

Spelling = Callable[[str], str]
"""Turns a section's or an option's name into the spelling of the schema."""

_NAME = re.compile(r"\w[\w.@-]*", re.ASCII)


def settings(entry: Overrides, section_name: Spelling, option_name: Spelling) -> Iterator[Setting]:
    for section, options in entry.config.items():
        for name, value in (mapping(options) or {}).items():
            yield Setting(section_name(section), option_name(name), value, (*entry.loc, "config", section, name))


def shape_objections(entry: Overrides, found: Sequence[Setting]) -> Iterator[Objection]:
    """The errors that need no schema."""
    for section, options in entry.config.items():
        if options is not None and mapping(options) is None:
            text = "must be a section with options; write `config: {SECTION: {OPTION: VALUE}}`"
            yield Objection((*entry.loc, "config", section), text)
    seen: dict[tuple[str, str], Setting] = {}
    for setting in found:
        if not (_NAME.fullmatch(setting.section) and _NAME.fullmatch(setting.name)):
            yield Objection(setting.loc, "names must consist of letters, digits, underscores, dots and hyphens")
        if (first := seen.setdefault((setting.section, setting.name), setting)) is not setting:
            yield Objection(setting.loc, f"the same option as {'.'.join(first.loc[-2:])}", "FILE-DUPLICATE-KEY")
        yield from path_objections(setting)


class Ini:
    """An INI file whose other lines stay as they are when an option changes."""

    def __init__(self, content: str, section_name: Spelling = str) -> None:
        self._sections: dict[str, dict[str, list[str]]] = {}
        """Section -> option -> its lines. A comment counts as an option."""
        options: dict[str, list[str]] = {}
        lines: list[str] = []
        for line in filter(None, content.split("\n")):
            if line.startswith("["):
                options = self._sections.setdefault(section_name(line.strip()[1:-1]), {})
                continue
            if not line[0].isspace():
                lines = options.setdefault(line.partition("=")[0].strip(), [])
            lines.append(line)

    @property
    def sections(self) -> list[str]:
        return list(self._sections)

    def options(self, section: str) -> list[str]:
        return list(self._sections.get(section, ()))

    def get(self, section: str, name: str) -> str | None:
        """The first line of an option's value, as it is written."""
        lines = self._sections.get(section, {}).get(name)
        return lines[0].partition("=")[2].strip() if lines else None

    def set(self, section: str, name: str, values: Sequence[str]) -> None:
        """Replace an option by an assignment of each value. The values are escaped already."""
        self._sections.setdefault(section, {})[name] = [f"{name} = {value}" for value in values]

    def remove(self, section: str, name: str) -> None:
        self._sections.get(section, {}).pop(name, None)

    def text(self) -> str:
        blocks = (
            "\n".join([f"[{section}]", *(line for lines in options.values() for line in lines)])
            for section, options in self._sections.items()
        )
        return "\n\n".join(blocks) + "\n"
