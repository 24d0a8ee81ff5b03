"""Invalid Open-PSA files: all errors are reported at once, each with its source location."""

from __future__ import annotations

import os
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from fournines.design.faulttree.openpsa import nodes, read
from fournines.errors import SpecError

EVENTS = '<define-basic-event name="a"><float value="0.5"/></define-basic-event>'
GOOD = '<define-gate name="g"><event name="a"/></define-gate>'
PAIR = '<event name="a"/><event name="a"/>'


def errors(path: Path, data: str | bytes, code: str = "OPENPSA-INVALID") -> list[str]:
    """The error lines for a file with this content, without the file name."""
    path.write_bytes(data if isinstance(data, bytes) else data.encode())
    with pytest.raises(SpecError) as caught:
        read(path)
    assert caught.value.code == code
    lines = str(caught.value).splitlines()
    assert all(line.startswith(f"{path}:") for line in lines)
    return [line.removeprefix(f"{path}:") for line in lines]


def assert_match(lines: list[str], *patterns: str) -> None:
    """There is one line for each glob pattern, in order."""
    assert len(lines) == len(patterns), lines
    assert all(map(fnmatchcase, lines, patterns)), lines


def tree(inside: str) -> str:
    """A model with one fault tree, whose content starts on line 2."""
    return f'<opsa-mef><define-fault-tree name="ft">\n{inside}\n</define-fault-tree></opsa-mef>'


def formula(text: str) -> str:
    return f'<define-gate name="g">{text}</define-gate>{EVENTS}'


@pytest.mark.parametrize(
    ("inside", "line"),
    [
        (formula('<event name="b"/>'), "2:23: undefined*'b'; * g, a"),
        (formula('<gate name="aa"/>'), "2:23: undefined*'aa'; did you mean a?"),
        (formula('<gate name="a"/>'), "2:23: 'a' *basic-event, at 2:53, not a gate"),
        (formula('<event name="a" type="house-event"/>'), "2:23: 'a' *basic-event, at 2:73, not a house-event"),
        (formula('<event name="a" type="thing"/>'), "2:23: type='thing' *unknown; * gate, basic-"),
        (formula("<event/>"), "2:23: <event> needs*name"),
        (formula('<event name="a"><event name="a"/></event>'), "2:39: <event> *empty"),
        (formula("<adn/>"), "2:23: <adn> *unknown*formula; did you mean and?"),
        (formula(""), "2:1: gate 'g' needs one formula, not 0"),
        (formula(PAIR), "2:1: gate 'g' needs one formula, not 2"),
        (formula("<and/>"), "2:23: <and> has no arguments"),
        (formula("<xor><event name='a'/></xor>"), "2:23: <xor> has 1 arguments, not 2"),
        (formula(f"<xor>{PAIR}<event name='a'/></xor>"), "2:23: <xor> has 3 arguments, not 2"),
        (formula("<iff><event name='a'/></iff>"), "2:23: <iff> has 1 arguments, not 2"),
        (formula(f"<imply>{PAIR}<event name='a'/></imply>"), "2:23: <imply> has 3 arguments, not 2"),
        (formula(f"<not>{PAIR}</not>"), "2:23: <not> has 2 arguments, not 1"),
        (formula(f"<atleast>{PAIR}</atleast>"), "2:23: <atleast> needs*min"),
        (formula(f'<atleast min="3">{PAIR}</atleast>'), "2:23: min=3 *2 arguments"),
        (formula(f'<atleast min="-1">{PAIR}</atleast>'), "2:23: min='-1' *argument count"),
        (formula(f'<atleast min="{"9" * 5000}">{PAIR}</atleast>'), "2:23: min='999"),
        (formula(f'<atleast min="1" k="1">{PAIR}</atleast>'), "2:23: <atleast> *no attribute 'k'; * min"),
        (formula(f'<cardinality min="2" max="1">{PAIR}</cardinality>'), "2:23: min=2 *max=1"),
        (formula(f'<cardinality min="0" max="3">{PAIR}</cardinality>'), "2:23: max=3 *2 arguments"),
        (formula(f'<cardinality min="0">{PAIR}</cardinality>'), "2:23: <cardinality> needs*max"),
        (formula('<constant value="2"/>'), "2:23: '2' *true nor false"),
        (formula('<event name="a"/>x'), "2:41: *text in <define-gate> at line 2: 'x'"),
        (GOOD + EVENTS + EVENTS, "2:124: 'a' *already defined at 2:54"),
        (GOOD + EVENTS + '<define-house-event name="a"/>', "2:124: 'a' *already defined at 2:54"),
        (GOOD.replace("name", "nam") + GOOD + EVENTS, "2:1: <define-gate> needs*name"),
        (GOOD + EVENTS + '<define-gate name="x.y"><event name="a"/></define-gate>', "2:124: 'x.y': *dot"),
        (GOOD + EVENTS + "<define-gaet/>", "2:124: <define-gaet> *unknown in <define-fault-tree>; did you mean"),
        (GOOD + EVENTS + '<include file="b.xml"/>', "2:124: includes *not supported"),
        (GOOD + EVENTS + "<define-substitution/>", "2:124: substitutions *not supported"),
        (GOOD + EVENTS.replace('name="a"', 'name="a" role="secret"'), "2:54: role='secret' *unknown; *public"),
        (GOOD + EVENTS + '<define-house-event name="h"><float value="1"/></define-house-event>', "2:124: house event"),
        (GOOD + '<define-basic-event name="a"/>', "2:54: *probability of 'a' is missing"),
        (EVENTS, "1:1: no gate is defined"),
    ],
)
def test_invalid_model_is_reported(tmp_path: Path, inside: str, line: str) -> None:
    code = "OPENPSA-UNREADABLE" if "text in" in line else "OPENPSA-INVALID"  # The XML parser detects stray text.
    lines = errors(tmp_path / "m.xml", tree(inside), code)
    assert any(fnmatchcase(each, f"{line}*") for each in lines), lines
    assert len(lines) <= 2


def test_all_errors_are_reported_in_file_order(tmp_path: Path) -> None:
    text = """<opsa-mef>
<define-fault-tree name="ft">
  <define-gate name="g"><atleast min="4"><event name="a"/><event name="b"/></atleast></define-gate>
  <define-basic-event name="a"><float value="7"/></define-basic-event>
  <define-component/>
</define-fault-tree>
<define-fault-tree name="ft"/>
<model-data>
  <define-basic-event name="a"><parameter name="p"/></define-basic-event>
  <define-gate name="h"/>
</model-data>
<define-alignment name="x"><define-phase name="p" time-fraction="1">
  <set-house-event name="h"/></define-phase></define-alignment>
<other/>
</opsa-mef>"""
    assert_match(
        errors(tmp_path / "m.xml", text),
        "3:25: min=4 *2 arguments",
        "3:59: undefined*'b'; * g, a",
        "4:32: *'a' is 7.0*",
        "5:3: <define-component> needs*name",
        "7:1: 'ft' *already defined at 2:1",
        "9:3: 'a' *already defined at 4:3",
        "10:3: <define-gate> *unknown in <model-data>; *define-parameter?",
        "13:3: phases*<set-house-event>*not supported",
        "14:1: <other> *unknown in <opsa-mef>; * define-fault-tree, model-data, define-CCF-group",
    )


def test_gate_cycles_are_reported(tmp_path: Path) -> None:
    text = tree("""<define-gate name="top"><gate name="x"/></define-gate>
<define-gate name="x"><or><and><gate name="y"/><event name="a"/></and><event name="a"/></or></define-gate>
<define-gate name="y"><gate name="z"/></define-gate>
<define-gate name="z"><not><gate name="x"/></not></define-gate>
<define-gate name="s"><gate name="s"/></define-gate>""")
    assert_match(
        errors(tmp_path / "m.xml", text),
        "3:1: gate 'x' *cycle: x -> y -> z -> x",
        "3:48: undefined*'a'; * top, x, y, z, s",
        "6:1: gate 's' *cycle: s -> s",
    )


def test_an_undefined_name_is_reported_once(tmp_path: Path) -> None:
    text = tree(
        formula(f"<and>{PAIR}</and>").replace(EVENTS, "") + '<define-gate name="h"><event name="a"/></define-gate>'
    )
    assert_match(errors(tmp_path / "m.xml", text), "2:28: undefined*'a'; * g, h")


def test_the_error_list_is_truncated(tmp_path: Path) -> None:
    path = tmp_path / "m.xml"
    path.write_text(tree("<a/>" * 5000))
    with pytest.raises(SpecError) as caught:
        read(path)
    lines = str(caught.value).splitlines()
    assert len(lines) == nodes.MAX_PROBLEMS + 1
    assert lines[-1] == "and 4000 more"


BOMB = '<!DOCTYPE opsa-mef [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;&a;&a;">]><opsa-mef>&b;</opsa-mef>'


@pytest.mark.parametrize(
    ("data", "line"),
    [
        (b"", "1:1: invalid XML: no element found"),
        (b"\0" * 100, "1:1: invalid XML: not well-formed (invalid token)"),
        (b"hello", "1:1: invalid XML: syntax error"),
        (b"<opsa-mef>\n  <a></b></opsa-mef>", "2:8: invalid XML: mismatched tag *<a> at line 2"),
        (b"<opsa-mef>\n\xff</opsa-mef>", "2:1: invalid XML: not well-formed (invalid token) *<opsa-mef> at line 1"),
        (b"<opsa-mef>\0</opsa-mef>", "1:11: invalid XML"),
        (b"<html/>", "1:1: *root element*'html'*opsa-mef"),
        (b"<opsa-mef/><opsa-mef/>", "1:12: invalid XML: junk after document element"),
        (b'<opsa-mef a="1" a="1"/>', "1:17: invalid XML: duplicate attribute"),
        (BOMB.encode(), "1:20: DTDs"),
        (b'<!DOCTYPE opsa-mef SYSTEM "file:///etc/passwd"><opsa-mef/>', "1:47: DTDs"),
        (b"<opsa-mef>&nbsp;</opsa-mef>", "1:11: invalid XML: undefined entity *<opsa-mef> at line 1"),
        (b'<?xml version="1.0" encoding="utf-7"?><opsa-mef/>', "1:1: *encoding 'utf-7'*UTF-8"),
        (b'<?xml version="1.0" encoding="hex"?><opsa-mef/>', "1:1: *encoding 'hex'*UTF-8"),
        ('<?xml version="1.0" encoding="hex"?><opsa-mef/>'.encode("utf-16"), "1:32: invalid XML"),
        ("<opsa-mef>é</opsa-mef>".encode("latin-1"), "1:11: invalid XML"),
        (b"<opsa-mef>" * 100_000, "1:1281: *nested*128"),
    ],
)
def test_malformed_xml_is_reported(tmp_path: Path, data: bytes, line: str) -> None:
    assert_match(errors(tmp_path / "m.xml", data, "OPENPSA-UNREADABLE"), f"{line}*")


def test_formulas_and_expressions_at_the_nesting_limit(tmp_path: Path) -> None:
    path, depth = tmp_path / "m.xml", nodes.MAX_DEPTH - 4
    path.write_text(tree(formula("<not>" * depth + '<event name="a"/>' + "</not>" * depth)))
    assert len(read(path).gates) == depth
    deep = "<neg>" * depth + '<float value="0.25"/>' + "</neg>" * depth
    path.write_text(tree(GOOD + EVENTS.replace('<float value="0.5"/>', deep)))
    assert read(path).events == {"a": 0.25}


def test_unreadable_file_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for path, text in (
        (tmp_path, "not a regular file"),
        (tmp_path / "none.xml", "no such file"),
        (Path("\0"), "cannot be read: embedded null byte"),
        (tmp_path / ("n" * 300), "cannot be read: File name too long"),
    ):
        with pytest.raises(SpecError) as caught:
            read(path)
        assert caught.value.code == "OPENPSA-UNREADABLE"
        assert str(caught.value).endswith(f":1:1: {text}")
    os.mkfifo(tmp_path / "fifo")
    with pytest.raises(SpecError, match="not a regular file"):
        read(tmp_path / "fifo")
    monkeypatch.setattr(nodes, "MAX_BYTES", 1 << 20)
    assert_match(errors(tmp_path / "m.xml", b" " * ((1 << 20) + 1), "OPENPSA-UNREADABLE"), "1:1: * 1 MiB")


def test_too_many_elements(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(nodes, "MAX_ELEMENTS", 10)
    assert_match(errors(tmp_path / "m.xml", tree("<a/>" * 20), "OPENPSA-UNREADABLE"), "2:33: * 10 elements")


def test_overlong_container_path_is_rejected(tmp_path: Path) -> None:
    inside = f'<define-component name="{"c" * 499}"><define-gaet/></define-component>{GOOD}{EVENTS}'
    assert_match(errors(tmp_path / "m.xml", tree(inside)), "2:1: 'ft.ccc*': *path* 500 characters")
