"""Translates pydantic's errors into problems with a position, a code and the valid names at that position."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, cast

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from fournines.model.spec.document import Loc, Node, existing_path, place
from fournines.model.spec.problems import Problem, show

_NOUNS = {"roles": "role", "networks": "network", "strategy": "strategy", "kind": "provider"}
_EXPECTED = {
    "string_type": "a string",
    "int_type": "an integer",
    "int_parsing": "an integer",
    "int_parsing_size": "a smaller integer",
    "int_from_float": "an integer",
    "float_type": "a number",
    "float_parsing": "a number",
    "finite_number": "a finite number",
    "bool_type": "true or false",
    "bool_parsing": "true or false",
    "tuple_type": "a list",
    "list_type": "a list",
    "set_type": "a list",
    "frozen_set_type": "a list",
    "dict_type": "a mapping (`key: value` lines)",
    "model_type": "a mapping (`key: value` lines)",
    "model_attributes_type": "a mapping (`key: value` lines)",
    "ip_v4_address": "an IPv4 address",
    "ip_v4_network": "an IPv4 network such as 10.71.0.0/24 (no host bits set)",
    "string_unicode": "valid Unicode (no lone surrogates)",
}


def explain(error: ValidationError, root: Node, schema: Mapping[str, Any], base: Loc = ()) -> Iterator[Problem]:
    """One problem for each error of a model that was validated from `root` at `base`. `schema` is the whole file's."""
    for details in error.errors(include_url=False):
        yield _problem(details, root, schema, base)


def _problem(details: ErrorDetails, root: Node, schema: Mapping[str, Any], base: Loc) -> Problem:
    kind, loc, value = details["type"], details["loc"], cast("object", details["input"])
    on_key = bool(loc) and loc[-1] == "[key]"
    if on_key:
        loc = loc[:-1]
    full = (*base, *loc)
    # One value that stands for a list has no index in the file.
    single = bool(full) and isinstance(full[-1], int) and existing_path(root, full) == existing_path(root, full[:-1])
    if single and isinstance(value, str):
        full = full[:-1]
        if len(items := value.replace(",", " ").split()) > 1:
            message = f"{_dotted(existing_path(root, full))}: several values need brackets: [{', '.join(items)}]"
            return Problem(place(root, full), message, code="FILE-BAD-VALUE")
    # Pydantic's path includes the union's tag, the document's does not: `provider.user`, not `provider.ssh.user`.
    where = _dotted((*existing_path(root, full[:-1]), *full[-1:]))
    if kind == "missing":
        written = existing_path(root, full) == full
        mark = place(root, full if written else full[:-1], key=True)
        return Problem(mark, f"{where} is required", code="FILE-MISSING-KEY")
    if kind == "extra_forbidden":
        mark = place(root, full, key=True)
        known = keys(schema, full[:-1])
        return Problem(mark, f"unknown key {show(where)}", str(loc[-1]), known, code="FILE-UNKNOWN-KEY")
    if kind in ("union_tag_invalid", "union_tag_not_found"):
        tags = re.findall(r"'(\w+)'", str(details.get("ctx", {}).get("expected_tags", ""))) or ["lab", "ssh"]
        tag = cast("dict[str, object]", value).get("kind") if isinstance(value, dict) else None
        mark = place(root, (*full, "kind"))
        if isinstance(tag, str):
            return Problem(mark, f"{where}.kind: unknown kind {show(tag)}", tag, tags, code="FILE-UNKNOWN-NAME")
        return Problem(mark, f"{where}.kind is required: {' or '.join(tags)}", code="FILE-MISSING-KEY")
    mark = place(root, full, key=on_key)
    if kind == "literal_error" and isinstance(value, str):
        noun = next((_NOUNS[part] for part in reversed(loc) if part in _NOUNS), "value")
        if full[0] == "budgets":
            noun = "fault class" if len(full) == 2 else "kind of request"
        possible = re.findall(r"'([^']*)'", str(details.get("ctx", {}).get("expected", "")))
        return Problem(mark, f"{where}: unknown {noun} {show(value)}", value, possible, code="FILE-UNKNOWN-NAME")
    return Problem(mark, f"{where}: {_sentence(details, value)}", code="FILE-BAD-VALUE")


def _sentence(details: ErrorDetails, value: object) -> str:
    kind, ctx = details["type"], details.get("ctx", {})
    # Never echo this value: it may be the password itself.
    secret = details["loc"][-1:] == ("password_file",)
    actual = f", not {show(value)}" if isinstance(value, str) and not secret else ""
    if kind == "value_error":
        return f"{ctx.get('error')}{actual}"
    if kind == "too_short":
        return "must not be empty"
    if value is None:
        return f"has no value; it must be {_EXPECTED.get(kind, 'given')}"
    if kind in _EXPECTED:
        return f"must be {_EXPECTED[kind]}{actual}"
    message = " ".join(details["msg"].split())
    _, should, rest = message.partition(" should ")
    return f"must {rest}{actual}" if should else f"{message}{actual}"


def _dotted(loc: Loc) -> str:
    """`hosts.c1.roles[0]` for ("hosts", "c1", "roles", 0)."""
    text = ""
    for part in loc:
        plain = part if isinstance(part, int) or re.fullmatch(r"[\w-]+", part, re.ASCII) else show(part)
        text += f"[{part}]" if isinstance(part, int) else f".{plain}" if text else f"{plain}"
    return text


def keys(schema: Mapping[str, Any], loc: Loc) -> list[str]:
    """The keys that a JSON Schema allows at a path."""
    nodes = [_resolved(schema, schema)]
    for part in loc:
        nodes = [
            _resolved(schema, child) for node in _branches(schema, nodes) for child in _children(node, part)
        ] or nodes
    return sorted({key for node in _branches(schema, nodes) for key in node.get("properties", {})})


def _branches(schema: Mapping[str, Any], nodes: list[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    found: list[Mapping[str, Any]] = []
    for node in nodes:
        found += [node, *(_resolved(schema, branch) for key in ("anyOf", "oneOf") for branch in node.get(key, ()))]
    return found


def _children(node: Mapping[str, Any], part: str | int) -> Iterator[Mapping[str, Any]]:
    if part in node.get("discriminator", {}).get("mapping", {}):
        yield {"$ref": node["discriminator"]["mapping"][part]}
    elif part in node.get("properties", {}):
        yield node["properties"][part]
    elif isinstance(part, int) and isinstance(node.get("items"), dict):
        yield node["items"]
    elif isinstance(node.get("additionalProperties"), dict):
        yield node["additionalProperties"]
    else:
        yield from node.get("patternProperties", {}).values()


def _resolved(schema: Mapping[str, Any], node: Mapping[str, Any]) -> Mapping[str, Any]:
    for _ in range(10):
        if "$ref" not in node:
            break
        node = schema.get("$defs", {}).get(str(node["$ref"]).rsplit("/", 1)[-1], {})
    return node
