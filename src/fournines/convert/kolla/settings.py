"""oslo.config options as a daemon reads them: under their current names, and without templates and secrets."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from fournines.convert.draft import Draft
from fournines.convert.kolla import loadable
from fournines.convert.kolla.files import Ini
from fournines.convert.kolla.variables import Variables
from fournines.model.spec.placeholders import FILL_IN
from fournines.services.overrides.oslo import option_types
from fournines.services.overrides.schema import Type

_SECRET = re.compile(
    r"(password|passwd|passphrase|secret|secret_id|hmac_keys|kek|(^|_)(key|token|pin|pass|pwd)|^login)$", re.I
)
_NOT_SECRET = re.compile(r".*_metadata_key")
_CREDENTIALS = re.compile(r"://[^/\s]*@|(password|secret|token)\"?\s*[:=]", re.I)
PATH = re.compile(r"/(etc|var|usr|opt|srv|run|mnt|home|root|tmp)/\S*")


class Setting(NamedTuple):
    """An option for one service. In a list of them, the later one wins."""

    origin: str
    service: str
    host: str | None
    section: str
    key: str
    value: str | list[str] | dict[str, str]
    """A list for a repeated option, `{file: FILL-IN}` for a secret."""
    renamed: bool = False


def read(
    draft: Draft, variables: Variables, ini: Ini, file: Path, service: str, readers: Sequence[str]
) -> Iterator[Setting]:
    """A file's options for one service. `readers`: the inventory's hosts, for which its templates are rendered."""
    for section, options in ini.items():
        for key, written in options.items():
            origin = f"{file}: [{section}] {key}"
            if section == "default":
                draft.dropped.append(f"{origin}: oslo.config reads only [DEFAULT], in capitals")
                continue
            *name, kind = _current(service, section, key)
            # Of a repeated option that takes one value, the last counts.
            texts = written if kind and kind.kind == "multi" else written[-1:]
            value = _value(variables, key, kind, texts, readers)
            if value is None:
                why = "a template that needs Ansible or differs between hosts, several lines, or a $reference"
                draft.dropped.append(f"{origin}: {why}")
                continue
            if not isinstance(value, dict):
                texts = [value] if isinstance(value, str) else value
                # With filters of its own, a site can enable any name.
                if not (key == "enabled_filters" and "available_filters" in options):
                    texts = loadable.without_missing(draft, origin, service, name[0], name[1], texts)
                if not texts:
                    continue
                value = texts if len(texts) > 1 else texts[0]
            yield Setting(origin, service, None, name[0], name[1], value, name != [section, key])


def take(draft: Draft, settings: list[Setting], service: str, section: str, key: str) -> Setting | None:
    """Removes a cloud-wide option from the list, for every service, and returns the setting that wins."""
    found = [it for it in settings if (it.service, it.host, it.section, it.key) == (service, None, section, key)]
    if not found:
        return None
    origins, last = {each.origin for each in found}, found[-1]
    settings[:] = [each for each in settings if each.origin not in origins]
    draft.dropped += [f"{each.origin}: overridden by {last.origin}" for each in found[:-1]]
    return last


def _current(service: str, section: str, key: str) -> tuple[str, str, Type | None]:
    sections = option_types(service)
    # Any other section of Cinder's may be a backend.
    group = section if section in sections else "backend_defaults"
    kind = sections.get(group, {}).get(key)
    if kind and kind.kind == "renamed":
        new, key = kind.details
        return section if new == group else new, key, sections.get(new, {}).get(key)
    return section, key, kind


def _value(
    variables: Variables, key: str, kind: Type | None, texts: list[str], readers: Sequence[str]
) -> str | list[str] | dict[str, str] | None:
    values: list[str] = []
    for text in texts:
        expansions = [variables.expand(text, host) for host in (readers if "{{" in text else readers[:1])]
        first = expansions[0]
        names = [key, *(name for name, _ in (first.references if first else ()))]
        if _is_secret(names, kind, first.text if first else text):
            return {"file": FILL_IN}
        distinct = {_literal(each.text) if each else None for each in expansions}
        if len(distinct) > 1 or (value := distinct.pop()) is None:
            return None
        for each in filter(None, expansions):
            variables.use(each)
        values.append(value)
    return values if len(values) > 1 else values[0]


def _is_secret(names: list[str], kind: Type | None, text: str) -> bool:
    """`names`: of the option, and of the variables in its value."""
    if not text or (kind and kind.kind.startswith(("bool", "int", "float", "choice"))):
        return False
    if names[0].endswith("key") and PATH.fullmatch(text):
        return False
    named = any(_SECRET.search(name) and not _NOT_SECRET.fullmatch(name) for name in names)
    return named or bool(_CREDENTIALS.search(text))


def _literal(value: str) -> str | None:
    """oslo.config substitutes `$name`, and reads `$$` and `\\$` as `$`. A cloud file has plain text."""
    if "\n" in value or re.search(r"\$[{a-zA-Z_]", re.sub(r"[$\\]\$", "", value)):
        return None
    return re.sub(r"[$\\]\$", "$", value)
