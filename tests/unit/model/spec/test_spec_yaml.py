"""Merge keys, tabs, empty documents, and one value for a list."""

import pytest
from pydantic import BaseModel

from fournines.model.spec import json_schema
from fournines.model.spec.compose import compose
from fournines.model.spec.document import at, plain
from fournines.model.spec.problems import Problems
from fournines.model.spec.shorthands import ScalarLists, allow_in_schema
from fournines.model.spec.tokens import tokens


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("x: &x {a: 1, b: 2}\nv: {b: 3, <<: *x}", {"a": "1", "b": "3"}),
        ("x: &x {a: 1}\ny: &y {a: 2, b: 2}\nv: {<<: [*x, *y]}", {"a": "1", "b": "2"}),
        ("x: &x {a: 1}\ny: &y {<<: *x, b: 2}\nv:\n  <<: *y\n  a:", {"a": None, "b": "2"}),
        ("v:\t1\t# one\n\t\n\t# comment\nw: 2\t\n", "1"),
        ("v:\t\n  -\ta\t\r\n  - [b,\tc\t]\t# list", ["a", ["b", "c"]]),
        ("v: a\tb", "a\tb"),
        ("v:\t'a\tb'\t", "a\tb"),
        ("v: |\n  a\n  \tb\n", "a\n\tb\n"),
        ("---\n---\nv: 1\n...\n---\n# nothing\n---\n", "1"),
    ],
)
def test_valid_yaml(text, value):
    root, problems = compose(tokens(text.encode()))
    assert (plain(at(root, "v")), problems) == (value, [])


@pytest.mark.parametrize("text", ["v:\n\ta: 1", "v:\n  a: 1\n  \tb: 2", "v:\n \t- a"])
def test_a_tab_is_no_indentation(text):
    with pytest.raises(Problems) as caught:
        compose(tokens(text.encode()))
    (problem,) = caught.value.problems
    assert (problem.code, problem.mark.line) == ("FILE-SYNTAX", len(text.splitlines()))


class Inner(BaseModel):
    ports: tuple[int, ...] | None = None


class Outer(ScalarLists):
    named: dict[str, Inner]
    listed: list[Inner]
    either: str | tuple[str, ...]


def test_scalars_become_lists_at_any_depth():
    found = Outer.model_validate({"named": {"a": {"ports": "1"}}, "listed": [{"ports": "2"}, {}], "either": "x"})
    assert (found.named["a"].ports, [each.ports for each in found.listed], found.either) == ((1,), [(2,), None], "x")


def test_editors_accept_the_shorthands():
    schema = json_schema()
    allow_in_schema(schema)
    assert [each["type"] for each in schema["$defs"]["Host"]["properties"]["roles"]["anyOf"]] == ["array", "string"]
    assert list(schema["patternProperties"]) == ["^x-"]
