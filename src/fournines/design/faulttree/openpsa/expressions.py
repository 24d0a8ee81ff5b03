"""Validates a model's expressions, then evaluates the valid ones.

Random deviates evaluate to their means, as in any point estimate. A unit is checked against that of its parameter but
never converted: the standard uses rates per hour and times in hours.
"""

from __future__ import annotations

import math
import re

from fournines.design.faulttree.openpsa import grammar
from fournines.design.faulttree.openpsa.definitions import Definition, Model
from fournines.design.faulttree.openpsa.nodes import Node
from fournines.design.faulttree.openpsa.operations import ARITIES, evaluate
from fournines.model.spec.problems import show

NUMBER = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?", re.ASCII)
INTEGER = re.compile(r"[+-]?\d+", re.ASCII)
SPECIAL = ("bool", "int", "float", "parameter", "system-mission-time", "ite", "switch")
KNOWN = (*SPECIAL, *ARITIES)
EVENTS = ("test-initiating-event", "test-functional-event")


class _EvaluationError(Exception):
    """Aborts one evaluation. `text` is reported at `node`; it is empty if the cause is already reported."""

    def __init__(self, node: Node, text: str) -> None:
        super().__init__(text)
        self.node = node
        self.text = text


class Expressions:
    """Evaluates the expressions of one model. A value of None means that an error has been reported."""

    def __init__(self, model: Model, mission_time: float) -> None:
        self.model = model
        self._errors = model.errors
        self._mission_time = mission_time
        self._uses: list[Definition] = []
        self._parameters: dict[int, float | None] = {}
        self._resolved: dict[int, Definition] = {}
        """id(parameter reference) -> definition. The ids are stable, since nodes live as long as the model."""
        self._evaluate_parameters()

    def value(self, node: Node, container: str) -> float | None:
        return self._value(node) if self._check(node, container) else None

    def probability(self, node: Node, container: str, what: str) -> float | None:
        value = self.value(node, container)
        if value is not None and not 0 <= value <= 1:
            self._errors.add(node.location, f"{what} is {value!r}, not between 0 and 1")
            return None
        return value

    def _evaluate_parameters(self) -> None:
        """Evaluate the parameters in dependency order. Iterative, because chains may be long."""
        uses: dict[int, list[Definition]] = {}
        found = self.model.of("parameter")
        for one in found:
            self._uses = []
            contents = one.node.content if one.node else []
            if len(contents) != 1:
                self._errors.add(one.location, f"parameter {show(one.name)} needs one expression, not {len(contents)}")
            elif self._check(contents[0], one.container):
                uses[id(one)] = self._uses
        done: set[int] = set()
        for first in found:
            path: list[Definition] = []
            on_path: set[int] = set()
            todo = [(first, False)]
            while todo:
                one, left = todo.pop()
                if left:
                    path.pop()
                    on_path.discard(id(one))
                    if id(one) not in self._parameters and one.node:
                        self._parameters[id(one)] = self._value(one.node.content[0])
                elif id(one) in on_path:
                    cycle = [*path[path.index(one) :], one]
                    names = " -> ".join(each.name for each in cycle)
                    self._errors.add(one.location, f"parameter {show(one.name)} is part of a cycle: {names}")
                    self._parameters.update((id(each), None) for each in cycle)
                elif id(one) not in done:
                    done.add(id(one))
                    if id(one) not in uses:
                        self._parameters[id(one)] = None
                        continue
                    path.append(one)
                    on_path.add(id(one))
                    todo.append((one, True))
                    todo += [(each, False) for each in reversed(uses[id(one)])]

    def _check(self, node: Node, container: str) -> bool:
        """Report every error that is detectable without evaluation. Returns whether there was none."""
        before = self._errors.count
        found = grammar.attributes(node, self._errors) if node.tag in KNOWN else None
        inside = node.children
        if node.tag == "histogram":
            self._check_bins(node, container)
            inside = inside[:1]
        elif node.tag == "switch":
            for case in node.children[:-1]:
                self._check_pair(case, "case", container)
            inside = inside[-1:]
            if not inside or inside[0].tag == "case":
                self._errors.add(node.location, "<switch> needs a default expression after its cases")
                inside = []
        elif node.tag in KNOWN:
            least, most = (3, 3) if node.tag == "ite" else (0, 0) if node.tag in SPECIAL else ARITIES[node.tag]
            if not least <= len(inside) <= most:
                self._errors.add(
                    node.location, f"<{node.tag}> has {len(inside)} arguments, not {_format_arity(least, most)}"
                )
        elif node.tag in EVENTS:
            self._errors.add(node.location, f"<{node.tag}> requires an event tree, which is not supported")
        elif node.tag == "extern-function":
            self._errors.add(node.location, "functions from external libraries are not supported")
        else:
            grammar.unknown(node, "an expression", KNOWN, self._errors)
        if node.tag not in KNOWN:
            return False
        if found and node.tag == "parameter":
            self._resolve_parameter(node, found, container)
        elif found and found.get("unit", "hours") != "hours":
            self._errors.add(node.location, f"the mission time is in hours, not {found['unit']}")
        if node.tag in ("bool", "int", "float") and found:
            self._number(node, found["value"])
        for child in inside:
            self._check(child, container)
        return self._errors.count == before

    def _check_bins(self, node: Node, container: str) -> None:
        if len(node.children) < 2:
            self._errors.add(node.location, "<histogram> needs a lower bound and at least one <bin>")
        for bin_ in node.children[1:]:
            self._check_pair(bin_, "bin", container)

    def _check_pair(self, node: Node, tag: str, container: str) -> None:
        if node.tag != tag:
            self._errors.add(node.location, f"expected <{tag}>, found <{node.tag[:60]}>")
        elif len(node.children) != 2:
            self._errors.add(node.location, f"<{tag}> has {len(node.children)} expressions, not 2")
        else:
            for child in node.children:
                self._check(child, container)

    def _resolve_parameter(self, node: Node, found: dict[str, str], container: str) -> None:
        definition = self.model.find(True, found["name"], container)
        if not definition:
            self.model.report_undefined(True, found["name"], node.location)
            return
        if found.get("unit", definition.unit) != definition.unit:
            unit = f"in {definition.unit}" if definition.unit else "without a unit"
            self._errors.add(node.location, f"parameter {show(definition.name)} is {unit}, not in {found['unit']}")
        self._uses.append(definition)
        self._resolved[id(node)] = definition

    def _number(self, node: Node, text: str) -> float:
        """The value of a constant. Errors are reported during validation."""
        value = math.nan
        if node.tag == "bool":
            value = float(bool(grammar.boolean(node, text, self._errors)))
        elif not (INTEGER if node.tag == "int" else NUMBER).fullmatch(text):
            what = "an integer" if node.tag == "int" else "a number"
            self._errors.add(node.location, f"{show(text)} is not {what}")
        elif not math.isfinite(value := float(text)):
            self._errors.add(node.location, f"{show(text)} is too large")
        return value

    def _value(self, node: Node) -> float | None:
        """The value of a validated expression. Only the first error is reported, since others may follow from it."""
        try:
            return self._evaluate(node)
        except _EvaluationError as error:
            if error.text:
                self._errors.add(error.node.location, f"<{error.node.tag}>: {error.text}")
            return None

    def _evaluate(self, node: Node) -> float:
        inside = node.children
        match node.tag:
            case "bool" | "int" | "float":
                return self._number(node, node.attributes["value"].strip())
            case "parameter":
                value = self._parameters.get(id(self._resolved[id(node)]))
                if value is None:
                    raise _EvaluationError(node, "")
                return value
            case "system-mission-time":
                return self._mission_time
            case "ite":
                return self._evaluate(inside[1] if self._evaluate(inside[0]) else inside[2])
            case "switch":
                for case in inside[:-1]:
                    if self._evaluate(case.children[0]):
                        return self._evaluate(case.children[1])
                return self._evaluate(inside[-1])
            case "histogram":
                inside = [inside[0], *(part for each in inside[1:] for part in each.children)]
            case _:
                pass
        arguments = [self._evaluate(part) for part in inside]
        try:
            return evaluate(node.tag, arguments)
        except ValueError as error:
            raise _EvaluationError(node, str(error)) from None


def _format_arity(least: int, most: int) -> str:
    return str(least) if least == most else f"{least} or more" if most > 99 else f"{least} to {most}"
