"""Reads a fault tree from files in the Open-PSA Model Exchange Format 2.0d."""

from __future__ import annotations

import math
from collections.abc import Callable
from pathlib import Path

from fournines.design.faulttree.openpsa import groups
from fournines.design.faulttree.openpsa.definitions import MAX_KNOWN, Definition, Model, collect
from fournines.design.faulttree.openpsa.expressions import Expressions
from fournines.design.faulttree.openpsa.formulas import Formulas
from fournines.design.faulttree.openpsa.nodes import ErrorList, Location, Node, parse
from fournines.design.faulttree.tree import FaultTree
from fournines.model.spec.problems import Mark, show

MISSION_TIME = 8760.0
"""One year, in hours. The standard defines no default; this is SCRAM's."""


def read(
    path: Path,
    *more: Path,
    top: str | None = None,
    mission_time: float = MISSION_TIME,
    on_omission: Callable[[str], object] | None = None,
) -> FaultTree:
    """Read a model from one or more files: all of its gates, and all basic events that have a probability.

    `top` selects the top gate, which is required if several gates have no parent. `mission_time` is in hours.
    `on_omission` gets a `file:line:column: text` line for each event tree, since those are not solved.
    Raises SpecError with one `file:line:column: text` line for each error.
    """
    if not 0 <= mission_time < math.inf:
        raise ValueError(f"invalid mission time: {mission_time!r}")
    paths = [path, *more]
    errors = ErrorList(paths)
    roots = [parse(each, file, errors) for file, each in enumerate(paths)]
    errors.raise_if_any(code="OPENPSA-UNREADABLE")
    for node in (node for root in roots if root for node in root.children):
        if on_omission and node.tag == "define-event-tree":
            file, mark = node.location
            name = show(node.attributes.get("name", ""))
            on_omission(
                f"{paths[file]}:{mark.line}:{mark.column}: event tree {name} is left out: only fault trees are solved"
            )
    return _read([root for root in roots if root], errors, top, mission_time)


def _read(roots: list[Node], errors: ErrorList, top: str | None, mission_time: float) -> FaultTree:
    model = collect(roots, errors)
    members = [groups.members(group, model) for group in model.groups]
    formulas = Formulas(model)
    formulas.read()
    expressions = Expressions(model, mission_time)
    events = _events(model, formulas, expressions)
    for group, found in zip(model.groups, members, strict=True):
        events |= groups.expand(group, found, expressions, formulas)
    used = {name for gate in formulas.gates.values() for name in gate.inputs}
    _check_cycles(formulas, errors)
    # Other errors can drop a gate's parent, which would make the gate look like a top gate.
    chosen = _top(model, formulas, used, top) if top is not None or not errors.count else ""
    errors.raise_if_any(code="OPENPSA-INVALID")
    gates = dict(formulas.gates)
    if chosen in formulas.top_wrappers:
        chosen = gates.pop(chosen).inputs[0]
    return FaultTree(chosen, gates, events)


def _events(model: Model, formulas: Formulas, expressions: Expressions) -> dict[str, float]:
    """Basic event -> probability. An unreferenced event needs no probability."""
    used = {name for gate in formulas.gates.values() for name in gate.inputs}
    events: dict[str, float] = {}
    for one in model.of("basic-event"):
        if one.group or not one.node:
            continue
        contents = one.node.content
        what = f"the probability of {show(one.name)}"
        if len(contents) > 1:
            model.errors.add(one.location, f"basic event {show(one.name)} has {len(contents)} expressions")
        elif contents:
            value = expressions.probability(contents[0], one.container, what)
            events[one.name] = math.nan if value is None else value
        elif one.name in used:
            model.errors.add(one.location, f"{what} is missing: the event has no expression")
    return events


def _check_cycles(formulas: Formulas, errors: ErrorList) -> None:
    """Report every cycle among the gates. Iterative, because chains may be long."""
    done: set[str] = set()
    for first in formulas.gates:
        path: list[str] = []
        on_path: set[str] = set()
        todo = [(first, False)]
        while todo:
            name, left = todo.pop()
            if left:
                on_path.discard(path.pop())
            elif name in on_path:
                _report_cycle(path[path.index(name) :], formulas, errors)
            elif name not in done and name in formulas.gates:
                done.add(name)
                path.append(name)
                on_path.add(name)
                todo.append((name, True))
                todo += [(below, False) for below in reversed(formulas.gates[name].inputs)]


def _report_cycle(cycle: list[str], formulas: Formulas, errors: ErrorList) -> None:
    """Lists only the gates that the file names, not the generated ones."""
    named = [name for name in cycle if formulas.owners[name].name == name]
    if named:
        chain = " -> ".join([*named, named[0]])
        errors.add(formulas.owners[named[0]].location, f"gate {show(named[0])} is part of a cycle: {chain}")


def _top(model: Model, formulas: Formulas, used: set[str], top: str | None) -> str:
    errors = model.errors
    start = Location(0, Mark(1, 1))
    gates = [one for one in model.of("gate") if one.name in formulas.gates]
    if top is not None:
        named = model.names.get(top) or model.find(False, top, "")
        if not named or named.name not in formulas.gates:
            errors.add(start, f"undefined gate {show(top)}", top, [one.name for one in gates[:MAX_KNOWN]])
            return ""
        return named.name
    for declared in model.tops:
        if (definition := model.find(False, declared, "")) and definition.kind == "gate":
            return definition.name
    parentless = [one for one in gates if one.name not in used]
    if not parentless:
        errors.add(start, "no gate is defined" if not gates else "no top gate: every gate is an input of another")
    elif len(parentless) > 1:
        errors.add(start, f"{len(parentless)} possible top gates: {_list(parentless, errors)}; choose one with --top")
    return parentless[0].name if parentless else ""


def _list(gates: list[Definition], errors: ErrorList) -> str:
    few = [f"{one.name[:60]} ({errors.format_location(one.location, Location(0, Mark(1, 1)))})" for one in gates[:8]]
    return ", ".join(few) + (", ..." if len(gates) > 8 else "")
