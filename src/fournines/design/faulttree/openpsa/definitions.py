"""The symbol table of a model: its definitions, and scoped name resolution."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

from fournines.design.faulttree.openpsa import grammar, names
from fournines.design.faulttree.openpsa.nodes import ErrorList, Location, Node
from fournines.model.spec.problems import show

Kind = Literal["gate", "basic-event", "house-event", "parameter"]
MAX_HINTS = 20
"""The number of undefined names that get a suggestion. The search is slow, and a missing event library causes many."""
MAX_KNOWN = 20_000
"""The largest number of definitions that is searched for a suggestion."""
MAX_PATH = 500
"""The maximum length of a container's path, which prefixes the name of everything in it."""


@dataclass(slots=True, eq=False)
class Definition:
    kind: Kind
    name: str
    """The name in the fault tree. A private definition is named by its full path."""
    container: str
    """The path of the enclosing container, such as `tree.component`; empty at model level."""
    location: Location
    node: Node | None
    """None for a CCF group member without a definition of its own."""
    unit: str = ""
    group: Location | None = None
    """For a basic event in a CCF group: where the group lists it."""


@dataclass(frozen=True, slots=True)
class Group:
    """A CCF group before expansion."""

    name: str
    model: str
    container: str
    private: bool
    node: Node


@dataclass(slots=True)
class Model:
    errors: ErrorList
    paths: dict[tuple[bool, str], Definition] = field(default_factory=dict[tuple[bool, str], Definition])
    """(is a parameter, full path) -> definition. Gates and events share one namespace."""
    public: dict[tuple[bool, str], Definition] = field(default_factory=dict[tuple[bool, str], Definition])
    names: dict[str, Definition] = field(default_factory=dict[str, Definition])
    """Name in the fault tree -> definition, for gates and events."""
    groups: list[Group] = field(default_factory=list[Group])
    tops: list[str] = field(default_factory=list[str])
    """The top gates that the files declare. Only files exported by fournines declare one."""
    _containers: dict[tuple[str, str], Location] = field(default_factory=dict[tuple[str, str], Location])
    _unknown: set[tuple[bool, str]] = field(default_factory=set[tuple[bool, str]])

    def of(self, *kinds: Kind) -> list[Definition]:
        return [found for found in self.paths.values() if found.kind in kinds]

    def add(self, name: str, private: bool, definition: Definition) -> None:
        """Register a definition, or report a duplicate name."""
        parameter = definition.kind == "parameter"
        path = f"{definition.container}.{name}" if definition.container else name
        node = definition.node
        other = self.paths.get((parameter, path)) or (None if private else self.public.get((parameter, name)))
        if not other:
            original = names.decode(names.attribute_value(node, names.NAME) or "") if node else None
            definition.name = original if original is not None else path if private else name
            other = None if parameter else self.names.get(definition.name)
        if other:
            where = self.errors.format_location(other.location, definition.location)
            self.errors.add(definition.location, f"{show(name)} is already defined at {where}")
            return
        self.paths[parameter, path] = definition
        if not private:
            self.public[parameter, name] = definition
        if not parameter:
            self.names[definition.name] = definition

    def add_container(self, path: str, location: Location, what: str) -> None:
        """Register a fault tree, component or CCF group, and report a duplicate path."""
        if other := self._containers.get((what, path)):
            self.errors.add(
                location, f"{show(path)} is already defined at {self.errors.format_location(other, location)}"
            )
        self._containers.setdefault((what, path), location)

    def find(self, parameter: bool, name: str, container: str) -> Definition | None:
        """Resolve a name or path: enclosing containers from the innermost, then public names, then full paths."""
        inside = container
        while inside:
            if found := self.paths.get((parameter, f"{inside}.{name}")):
                return found
            inside = inside.rpartition(".")[0]
        return self.public.get((parameter, name)) or self.paths.get((parameter, name))

    def report_undefined(self, parameter: bool, name: str, location: Location) -> None:
        """Report an undefined name, once per name."""
        if (parameter, name) in self._unknown:
            self.errors.count_duplicate()
            return
        self._unknown.add((parameter, name))
        near: list[str] = []
        if len(self._unknown) <= MAX_HINTS and len(self.paths) <= MAX_KNOWN:
            public = {id(one) for one in self.public.values()}
            near = [short for of, short in self.public if of == parameter]
            near += [path for (of, path), one in self.paths.items() if of == parameter and id(one) not in public]
        what = "parameter" if parameter else "gate or event"
        self.errors.add(location, f"undefined {what} {show(name)}", name, near)


def collect(roots: Sequence[Node], errors: ErrorList) -> Model:
    """Collect the definitions of all files of a model, and report their errors."""
    model = Model(errors)
    for root in roots:
        for node in root.content:
            if node.tag == "define-fault-tree":
                _container(node, "", False, model)
            elif node.tag == "model-data":
                for child in node.content:
                    if child.tag in grammar.DEFINITIONS[1:]:
                        _define(child, "", False, model)
                    else:
                        grammar.unknown(child, f"<{node.tag}>", grammar.DEFINITIONS[1:], errors)
            elif node.tag == "define-CCF-group":
                _group(node, "", False, model)
            elif node.tag in grammar.PHASED:
                _reject_phases(node, errors)
            elif node.tag not in grammar.IGNORED:
                grammar.unknown(node, f"<{root.tag}>", grammar.TOP_LEVEL, errors)
    return model


def _container(node: Node, outside: str, private: bool, model: Model) -> None:
    found = grammar.attributes(node, model.errors)
    name = _name(node, found, model.errors)
    path = f"{outside}.{name}" if outside else name
    model.add_container(path, node.location, "container")
    if len(path) > MAX_PATH:
        model.errors.add(node.location, f"{show(path)}: the path is longer than {MAX_PATH} characters")
        return
    private = (found or {}).get("role", "private" if private else "public") == "private"
    if top := names.attribute_value(node, names.TOP):
        model.tops.append(top)
    for child in node.content:
        if child.tag == "define-component":
            _container(child, path, private, model)
        elif child.tag == "define-CCF-group":
            _group(child, path, private, model)
        elif child.tag in grammar.DEFINITIONS:
            _define(child, path, private, model)
        else:
            grammar.unknown(child, f"<{node.tag}>", grammar.CONTAINED, model.errors)


def _define(node: Node, container: str, private: bool, model: Model) -> None:
    found = grammar.attributes(node, model.errors)
    name = _name(node, found, model.errors)
    if not found or not name:
        return
    if not container and found.get("role") == "private":
        model.errors.add(node.location, f"{show(name)} is private, but not inside a fault tree or component")
    private = found.get("role", "private" if private else "public") == "private"
    kinds: dict[str, Kind] = {
        "define-gate": "gate",
        "define-basic-event": "basic-event",
        "define-house-event": "house-event",
        "define-parameter": "parameter",
    }
    definition = Definition(kinds[node.tag], name, container, node.location, node, found.get("unit", ""))
    model.add(name, private, definition)


def _group(node: Node, container: str, private: bool, model: Model) -> None:
    found = grammar.attributes(node, model.errors)
    name = _name(node, found, model.errors)
    if found and name:
        model.add_container(f"{container}.{name}" if container else name, node.location, "group")
        model.groups.append(Group(name, found["model"], container, private, node))


def _name(node: Node, found: dict[str, str] | None, errors: ErrorList) -> str:
    """A definition's name. Empty if it is missing or invalid, which is reported."""
    name = (found or {}).get("name", "")
    if "." in name:
        errors.add(node.location, f"{show(name)}: a name must not contain a dot, the path separator")
        return ""
    return name


def _reject_phases(node: Node, errors: ErrorList) -> None:
    for phase in node.content:
        for instruction in phase.content:
            errors.add(
                instruction.location, f"phases that change the model (<{instruction.tag[:60]}>) are not supported"
            )
