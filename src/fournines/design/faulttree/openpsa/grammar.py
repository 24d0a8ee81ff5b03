"""The elements of the format, with their required and optional attributes."""

from __future__ import annotations

from fournines.design.faulttree.openpsa.nodes import ErrorList, Node
from fournines.model.spec.problems import show

FORMULAS = ("and", "or", "atleast", "cardinality", "not", "xor", "nand", "nor", "iff", "imply", "constant")
REFERENCES = ("event", "gate", "basic-event", "house-event")
DEFINITIONS = ("define-gate", "define-basic-event", "define-house-event", "define-parameter")
CONTAINED = (*DEFINITIONS, "define-component", "define-CCF-group")
TOP_LEVEL = ("define-fault-tree", "model-data", "define-CCF-group")
INCLUDES = ("include", "xi:include")
IGNORED = (
    "define-event-tree",
    "define-rule",
    "define-initiating-event",
    "define-initiating-event-group",
    "define-consequence",
    "define-consequence-group",
    "define-extern-library",
    "define-extern-function",
)
"""Elements that cannot affect a fault tree that does not refer to them."""
PHASED = ("define-alignment", "define-mission")

_NAMED = (("name",), ("role",))
_VALUE = (("value",), ())
ATTRIBUTES: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "define-fault-tree": (("name",), ()),
    "define-component": _NAMED,
    "define-gate": _NAMED,
    "define-basic-event": _NAMED,
    "define-house-event": _NAMED,
    "define-parameter": (("name",), ("role", "unit")),
    "define-CCF-group": (("name", "model"), ()),
    "event": (("name",), ("type",)),
    "gate": (("name",), ()),
    "basic-event": (("name",), ()),
    "house-event": (("name",), ()),
    "atleast": (("min",), ()),
    "cardinality": (("min", "max"), ()),
    "constant": _VALUE,
    "bool": _VALUE,
    "int": _VALUE,
    "float": _VALUE,
    "parameter": (("name",), ("unit",)),
    "system-mission-time": ((), ("unit",)),
    "factor": ((), ("level",)),
}
"""Element -> (required, optional) attributes. Other elements have none."""

VALUES = {
    "role": ("public", "private"),
    "type": ("gate", "basic-event", "house-event"),
    "model": ("beta-factor", "MGL", "alpha-factor", "phi-factor"),
    "unit": ("bool", "int", "float", "hours", "hours-1", "years", "years-1", "fit", "demands"),
}


def attributes(node: Node, errors: ErrorList) -> dict[str, str] | None:
    """An element's attributes with their values stripped, or None after reporting an error in them."""
    required, optional = ATTRIBUTES.get(node.tag, ((), ()))
    before = errors.count
    found: dict[str, str] = {}
    for name, value in node.attributes.items():
        found[name] = value.strip()
        if ":" in name or name == "xmlns":
            continue
        if name not in required and name not in optional:
            errors.add(node.location, f"<{node.tag}> has no attribute {show(name)}", name, (*required, *optional))
        elif name in VALUES and found[name] not in VALUES[name]:
            errors.add(node.location, f"{name}={show(found[name])} is unknown", found[name], VALUES[name])
        elif not found[name]:
            errors.add(node.location, f"{name} of <{node.tag}> is empty")
    for name in required:
        if name not in found:
            errors.add(node.location, f"<{node.tag}> needs the attribute {name}")
    return found if errors.count == before else None


def unknown(node: Node, inside: str, known: tuple[str, ...], errors: ErrorList) -> None:
    """Report an element that is not allowed in this position."""
    if node.tag in INCLUDES:
        errors.add(node.location, "includes are not supported: pass all of the model's files together")
    elif node.tag == "define-substitution":
        errors.add(node.location, "substitutions are not supported, and would change the cut sets")
    else:
        errors.add(node.location, f"<{node.tag[:60]}> is unknown in {inside}", node.tag, known)


def boolean(node: Node, value: str, errors: ErrorList) -> bool | None:
    if value in ("true", "1", "false", "0"):
        return value in ("true", "1")
    errors.add(node.location, f"{show(value)} is neither true nor false")
    return None
