"""Reads and validates common-cause failure (CCF) groups, and replaces their members by gates."""

from __future__ import annotations

import math
from typing import cast

from fournines.design.faulttree.openpsa import ccf, grammar
from fournines.design.faulttree.openpsa.definitions import Definition, Group, Model
from fournines.design.faulttree.openpsa.expressions import INTEGER, Expressions
from fournines.design.faulttree.openpsa.formulas import Formulas
from fournines.design.faulttree.openpsa.nodes import Node
from fournines.design.faulttree.tree import Gate
from fournines.model.spec.problems import show

PARTS = ("members", "distribution", "factors", "factor")


def members(group: Group, model: Model) -> list[Definition]:
    """A group's valid members. Undefined ones are defined in the group's container. Call before reading formulas."""
    found: list[Definition] = []
    for part in _parts(group, "members"):
        for node in part.children:
            attributes = grammar.attributes(node, model.errors) if node.tag == "basic-event" else None
            if node.tag != "basic-event":
                grammar.unknown(node, "<members>", ("basic-event",), model.errors)
            if not attributes:
                continue
            one = model.find(False, attributes["name"], group.container)
            if not one and "." in attributes["name"]:
                model.report_undefined(False, attributes["name"], node.location)
                continue
            if not one:
                one = Definition("basic-event", attributes["name"], group.container, node.location, None)
                model.add(attributes["name"], group.private, one)
            at = model.errors.format_location(one.location, node.location)
            if one.kind != "basic-event":
                model.errors.add(node.location, f"{show(attributes['name'])} is a {one.kind}, at {at}")
            elif one.group:
                other = model.errors.format_location(one.group, node.location)
                model.errors.add(node.location, f"{show(attributes['name'])} is already in a CCF group, at {other}")
            elif one.node and one.node.content:
                model.errors.add(node.location, f"{show(attributes['name'])} has its own probability, at {at}")
            else:
                one.group = node.location
                found.append(one)
    return found


def expand(group: Group, found: list[Definition], expressions: Expressions, formulas: Formulas) -> dict[str, float]:
    """Return the group's common-cause events, and turn each member into an `or` gate of its events."""
    model = expressions.model
    before = model.errors.count
    for node in group.node.content:
        if node.tag not in PARTS:
            grammar.unknown(node, f"<{group.node.tag}>", PARTS, model.errors)
    if len(found) < 2:
        model.errors.add(
            group.node.location, f"group {show(group.name)} has {len(found)} valid members, needs 2 or more"
        )
        return {}
    total = _total(group, expressions)
    kind = cast("ccf.CcfModel", group.model)
    factors = _factors(group, kind, len(found), expressions)
    if model.errors.count > before or total is None:
        return {}
    if ccf.too_many(kind, len(found), factors):
        text = f"group {show(group.name)} would expand to more than {ccf.MAX_EVENTS:,} events"
        model.errors.add(group.node.location, text)
        return {}
    by_size = ccf.levels(kind, len(found), total, factors)
    events: dict[str, float] = {}
    inputs: dict[str, list[str]] = {one.name: [] for one in found}
    for subset, probability in ccf.expand(list(inputs), by_size):
        name = formulas.name("[", *[part for each in subset for part in (each, " ")][:-1], "]")
        events[name] = probability
        for one in subset:
            inputs[one].append(name)
    for one in found:
        formulas.gates[one.name] = Gate("or", tuple(inputs[one.name]))
        formulas.owners[one.name] = one
    return events


def _parts(group: Group, *tags: str) -> list[Node]:
    return [node for node in group.node.content if node.tag in tags]


def _total(group: Group, expressions: Expressions) -> float | None:
    """The total failure probability of one member."""
    errors = expressions.model.errors
    found = _parts(group, "distribution")
    if len(found) != 1 or len(found[0].children) != 1:
        errors.add(group.node.location, f"group {show(group.name)} needs one <distribution> with one expression")
        return None
    return expressions.probability(found[0].children[0], group.container, "the probability of a member")


def _factors(group: Group, kind: ccf.CcfModel, count: int, expressions: Expressions) -> dict[int, float]:
    """Level -> factor. Reports invalid factors."""
    errors = expressions.model.errors
    nodes: list[Node] = []
    for part in _parts(group, "factors", "factor"):
        for node in part.children if part.tag == "factors" else [part]:
            if node.tag == "factor":
                nodes.append(node)
            else:
                grammar.unknown(node, "<factors>", ("factor",), errors)
    lowest = ccf.lowest(kind, count)
    level = lowest - 1
    factors: dict[int, float] = {}
    for node in nodes:
        text = (grammar.attributes(node, errors) or {}).get("level", str(level + 1))
        level = int(text) if INTEGER.fullmatch(text) and len(text) < 10 else -1
        if not lowest <= level <= count:
            levels = f"levels {lowest} to {count}" if lowest < count else f"only level {count}"
            errors.add(node.location, f"level {show(text)}: the {kind} model with {count} members has {levels}")
        elif level in factors:
            errors.add(node.location, f"duplicate factor for level {level}")
        elif len(node.children) != 1:
            errors.add(node.location, f"<factor> has {len(node.children)} expressions, not 1")
        else:
            value = expressions.probability(node.children[0], group.container, f"the factor for level {level}")
            factors[level] = math.nan if value is None else value
    if missing := [level for level in range(lowest, max(factors, default=lowest) + 1) if level not in factors]:
        errors.add(group.node.location, f"group {show(group.name)} has no factor for level {missing[0]}")
    total = math.fsum(factors.values())
    if kind == "phi-factor" and factors and not math.isnan(total) and abs(total - 1) > 1e-4:
        errors.add(group.node.location, f"the factors of {show(group.name)} sum to {total!r}, not to 1")
    if kind == "alpha-factor" and factors and total == 0:
        errors.add(group.node.location, f"the factors of {show(group.name)} are all 0")
    return factors
