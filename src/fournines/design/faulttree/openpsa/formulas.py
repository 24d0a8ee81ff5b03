"""Converts a model's formulas to gates. A nested formula becomes a gate with a generated name."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import cast

from fournines.design.faulttree.openpsa import grammar, names
from fournines.design.faulttree.openpsa.definitions import Definition, Model
from fournines.design.faulttree.openpsa.nodes import Node
from fournines.design.faulttree.openpsa.shape import portable_form
from fournines.design.faulttree.tree import Gate, Kind
from fournines.model.spec.problems import show

ARITIES = {"not": 1, "xor": 2, "iff": 2, "imply": 2}
MAX_PART = 200
COUNT = re.compile("[0-9]{1,9}")


class Formulas:
    """`read` fills `gates`, `owners` and `top_wrappers`, and reports errors to the model's error list."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._errors = model.errors
        self._allocator = names.NameAllocator(model.names)
        self.gates: dict[str, Gate] = {}
        self.owners: dict[str, Definition] = {}
        """Gate -> the definition that contains its formula."""
        self.top_wrappers: set[str] = set()
        """Gates that `write` added because the top event is a basic event."""

    def read(self) -> None:
        for one in self._model.of("gate", "house-event"):
            contents = one.node.content if one.node else []
            self.owners[one.name] = one
            if one.kind == "house-event":
                self.gates[one.name] = self._house(one, contents)
            elif len(contents) != 1:
                self._errors.add(one.location, f"gate {show(one.name)} needs one formula, not {len(contents)}")
            elif gate := self._gate(contents[0], one):
                self.gates[one.name] = self._restore_original(one, gate)

    def name(self, *parts: str) -> str:
        """Generate a unique name from `parts`, each truncated to MAX_PART characters."""
        return self._allocator.take("".join(part[:MAX_PART] for part in parts))

    def _house(self, one: Definition, contents: list[Node]) -> Gate:
        """A house event is a constant, false by default."""
        if len(contents) > 1 or any(node.tag != "constant" for node in contents):
            self._errors.add(one.location, f"house event {show(one.name)} may contain only one <constant>")
            return Gate("constant")
        return self._constant(contents[0]) if contents else Gate("constant")

    def _constant(self, node: Node) -> Gate:
        found = grammar.attributes(node, self._errors)
        self._require_empty(node, node.children)
        return Gate("constant", (), int(bool(found and grammar.boolean(node, found["value"], self._errors))))

    def _gate(self, node: Node, owner: Definition) -> Gate | None:
        """The gate of a formula. A bare reference becomes an `or` with one input."""
        if node.tag in grammar.REFERENCES:
            name = self._reference(node, owner)
            return None if name is None else Gate("or", (name,))
        if node.tag not in grammar.FORMULAS:
            known = (*grammar.FORMULAS, *grammar.REFERENCES)
            grammar.unknown(node, "a formula", known, self._errors)
            return None
        if node.tag == "constant":
            return self._constant(node)
        found = grammar.attributes(node, self._errors)
        inputs: list[str] = []
        for child in node.children:
            if (name := self._input(child, owner)) is not None:
                inputs.append(name)
        count = len(node.children)
        need = ARITIES.get(node.tag)
        recorded = (
            names.attribute_value(owner.node, names.FORMULA) if owner.node and node in owner.node.children else None
        )
        if node.tag == "xor" and count and recorded == "xor 0 0":
            # Exported by fournines, so parity. In other files an n-ary `xor` is ambiguous: exactly one, or parity.
            pass
        elif need and count != need:
            self._errors.add(node.location, f"<{node.tag}> has {count} arguments, not {need}")
        elif not count:
            self._errors.add(node.location, f"<{node.tag}> has no arguments")
        least, most = self._limits(node, found or {}, count)
        return Gate(cast("Kind", node.tag), tuple(inputs), least, most)

    def _limits(self, node: Node, found: Mapping[str, str], count: int) -> tuple[int, int]:
        """The `min` and `max` attributes of a formula with `count` arguments; 0 where absent."""
        limits = {"min": 0, "max": 0}
        for name in limits:
            if name not in found:
                continue
            if not COUNT.fullmatch(found[name]):
                self._errors.add(node.location, f"{name}={show(found[name])} is not a valid argument count")
            elif (number := int(found[name])) > count > 0:
                self._errors.add(node.location, f"{name}={number} exceeds the {count} arguments")
            else:
                limits[name] = number
        if "max" in found and limits["min"] > limits["max"]:
            self._errors.add(node.location, f"min={limits['min']} exceeds max={limits['max']}")
        return limits["min"], limits["max"]

    def _input(self, node: Node, owner: Definition) -> str | None:
        if node.tag in grammar.REFERENCES:
            return self._reference(node, owner)
        gate = self._gate(node, owner)
        if not gate:
            return None
        name = self.name(owner.name, "/", node.tag)
        self.gates[name] = gate
        self.owners[name] = owner
        return name

    def _reference(self, node: Node, owner: Definition) -> str | None:
        self._require_empty(node, node.children)
        found = grammar.attributes(node, self._errors)
        if not found:
            return None
        definition = self._model.find(False, found["name"], owner.container)
        if not definition:
            self._model.report_undefined(False, found["name"], node.location)
            return None
        kind = found.get("type", node.tag)
        if kind not in ("event", definition.kind):
            at = self._errors.format_location(definition.location, node.location)
            self._errors.add(node.location, f"{show(found['name'])} is a {definition.kind}, at {at}, not a {kind}")
        return definition.name

    def _require_empty(self, node: Node, inside: list[Node]) -> None:
        if inside:
            self._errors.add(inside[0].location, f"<{node.tag}> must be empty")

    def _restore_original(self, one: Definition, gate: Gate) -> Gate:
        """Undo `portable_form`, using the original formula that `write` recorded in an attribute."""
        recorded = names.attribute_value(one.node, names.FORMULA) if one.node else None
        if recorded == "event" and gate.kind == "or" and len(gate.inputs) == 1:
            self.top_wrappers.add(one.name)
        elif recorded and (parts := re.fullmatch("([a-z]+) (-?[0-9]{1,9}) (-?[0-9]{1,9})", recorded)):
            original = Gate(cast("Kind", parts[1]), gate.inputs, int(parts[2]), int(parts[3]))
            # The file may have been edited since the export.
            if portable_form(original) == gate:
                return original
        return gate
