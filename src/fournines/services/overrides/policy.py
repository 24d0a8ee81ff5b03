"""`policy` of OpenStack's services: oslo.policy rules.

Each service has a folder of its own, which its `policy_dirs` lists last, and only while there are rules. So services on
one host do not share rules, and a file that is left behind has no effect.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from graphlib import CycleError, TopologicalSorter

from fournines.model.cloud import Cloud
from fournines.model.overrides import Objection, Overrides
from fournines.model.resources import Directory, File, Resource
from fournines.model.spec.problems import show
from fournines.services.overrides import schema
from fournines.services.overrides.format import BadValueError, layers, unchecked
from fournines.services.protocols import Overridable

_ENFORCING_PARTS = ("nova-compute",)
"""Services without an API that enforce rules: nova-compute decides who may attach to an external network."""


def rules(entries: Iterable[Overrides]) -> dict[str, str]:
    return {name: rule for entry in entries for name, rule in entry.policy.items()}


def folder(service: Overridable) -> str:
    return f"/etc/{service.part_of or service.name}/fournines-{service.name}-policy.d"


def path(service: Overridable) -> str:
    return f"{folder(service)}/policy.yaml"


def enforces(service: Overridable) -> bool:
    return service.config_format == "oslo" and (not service.part_of or service.name in _ENFORCING_PARTS)


def resources(service: Overridable, entries: Iterable[Overrides]) -> list[Resource]:
    """The folder and its file; nothing without rules."""
    found = rules(entries) if enforces(service) else {}
    # JSON's strings are valid YAML. A whole JSON file would draw a deprecation warning.
    content = "".join(f"{_quoted(name)}: {_quoted(rule)}\n" for name, rule in found.items())
    return [Directory(path=folder(service)), File(path=path(service), content=content)] if found else []


def objections(cloud: Cloud, service: Overridable, entry: Overrides) -> Iterator[Objection]:
    loc = (*entry.loc, "policy")
    if not entry.policy:
        return
    if not enforces(service):
        text = f"{service.name} takes no policy rules; write them under the service whose API they govern"
        yield Objection(loc, text, "FILE-MISPLACED-KEY")
        return
    project = service.part_of or service.name
    entries = layers(cloud, list(dict.fromkeys((project, service.name))), entry.host)
    own, skipped = rules(entries), unchecked(entries)
    known: list[str] = schema.load("policy").get(project, [])
    uses: dict[str, list[str]] = {}
    for name, rule in own.items():
        try:
            uses[name] = references(rule)
        except BadValueError as error:
            if entry.policy.get(name) == rule:
                yield Objection(
                    (*loc, name), f"{error}; a rule reads like `role:admin or (role:reader and rule:owner)`"
                )
    valid = {*known, *skipped}
    # A rule of the operator's own is valid if another refers to it. Otherwise it is a typo, and would change nothing.
    everywhere = [rule for each in cloud.services[service.name].overrides.values() for rule in each.policy.values()]
    for name in entry.policy:
        if name not in valid and not any(f"rule:{name}" in _words(rule) for rule in everywhere):
            yield Objection((*loc, name), f"not a policy rule of {project}", "FILE-UNKNOWN-KEY", name, known)
        for other in uses.get(name, ()):
            if other not in valid and other not in own:
                text = f"refers to the unknown rule {show(other)}"
                yield Objection((*loc, name), text, "FILE-UNKNOWN-NAME", other, [*own, *known])
    yield from _cycles(loc, uses)


def references(rule: str) -> list[str]:
    """The rules that a rule refers to. Raises BadValueError for one that oslo.policy would read as `deny all`."""
    depth, wants_check, words = 0, True, _words(rule)
    for word in words:
        if wants_check != (word.lower() not in (")", "and", "or")):
            raise BadValueError(f"{'a check' if wants_check else '`and` or `or`'} is missing before {show(word)}")
        depth += {"(": 1, ")": -1}.get(word, 0)
        if depth < 0:
            raise BadValueError("a parenthesis is closed that was not opened")
        wants_check = word.lower() in ("(", "and", "or", "not")
        quoted = word[0] == word[-1] and word[0] in "'\""
        if not wants_check and word not in (")", "@", "!") and (quoted or not re.fullmatch(r"[^:]+:.+", word)):
            raise BadValueError(f"{show(word)} is not a check of the form KIND:VALUE")
    if depth or (words and wants_check):
        raise BadValueError("the rule is incomplete")
    return [word.removeprefix("rule:") for word in words if word.startswith("rule:")]


def _words(rule: str) -> list[str]:
    """oslo.policy's tokens: parentheses count only at the ends of a word, since checks contain `%(name)s`."""
    found: list[str] = []
    for word in rule.split():
        opened = word.lstrip("(")
        core = opened.rstrip(")")
        found += [*"(" * (len(word) - len(opened)), *filter(None, [core]), *")" * (len(opened) - len(core))]
    return found


def _cycles(loc: tuple[str, ...], uses: Mapping[str, list[str]]) -> Iterator[Objection]:
    try:
        TopologicalSorter(uses).prepare()
    except CycleError as error:
        cycle: list[str] = error.args[1]
        yield Objection((*loc, cycle[0]), f"rules refer to each other in a cycle: {' <- '.join(cycle)}")


def _quoted(text: str) -> str:
    return json.dumps(text.strip(), ensure_ascii=False)
