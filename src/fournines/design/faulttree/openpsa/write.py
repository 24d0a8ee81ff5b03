"""Writes a fault tree in the Open-PSA Model Exchange Format 2.0d."""

from __future__ import annotations

import re
from collections.abc import Mapping
from html import escape

from fournines.design.faulttree.graph import check
from fournines.design.faulttree.openpsa import names
from fournines.design.faulttree.openpsa.shape import portable_form
from fournines.design.faulttree.tree import FaultTree, Gate

_NOT_XML = re.compile("[^\x20-\x7e\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def write(tree: FaultTree, name: str = "fournines", labels: Mapping[str, str] = {}) -> str:
    """The XML text, to be encoded as UTF-8. `name` names the fault tree; `labels` describes gates and events.

    `read` restores the same tree, whatever its names and gates. SCRAM 0.16 accepts the file unless it has a duplicate
    input in one gate, `atleast` 0 with inputs, or an `xor` with more than two inputs.
    Raises ValueError for an invalid tree (`graph.check`) or probability.
    """
    _check(tree)
    ids = names.identifiers([*tree.gates, *tree.events])
    lines = ['<?xml version="1.0" encoding="UTF-8"?>', "<opsa-mef>"]
    tree_id = names.identifiers([name])[name]
    lines.append(f'  <define-fault-tree name="{tree_id}">')
    wrapper = "" if tree.top in tree.gates else names.NameAllocator(ids.values()).take("top")
    lines += _annotations("", {names.TOP: wrapper or ids[tree.top]}, "    ")
    if wrapper:
        lines.append(f'    <define-gate name="{wrapper}">')
        lines += [*_annotations("", {names.FORMULA: "event"}, "      "), f"      {_input(tree.top, tree, ids)}"]
        lines.append("    </define-gate>")
    for gate_name, gate in tree.gates.items():
        portable = portable_form(gate)
        notes = _name(gate_name, ids)
        if portable != gate or (gate.kind == "xor" and len(gate.inputs) > 2):
            notes[names.FORMULA] = f"{gate.kind} {gate.least} {gate.most}"
        lines.append(f'    <define-gate name="{ids[gate_name]}">')
        lines += _annotations(labels.get(gate_name, gate_name if notes.get(names.NAME) else ""), notes, "      ")
        lines += [*_formula(portable, tree, ids), "    </define-gate>"]
    lines += ["  </define-fault-tree>", "  <model-data>"]
    for event, probability in tree.events.items():
        notes = _name(event, ids)
        lines.append(f'    <define-basic-event name="{ids[event]}">')
        lines += _annotations(labels.get(event, event if notes else ""), notes, "      ")
        lines += [f'      <float value="{float(probability)!r}"/>', "    </define-basic-event>"]
    return "\n".join([*lines, "  </model-data>", "</opsa-mef>", ""])


def _check(tree: FaultTree) -> None:
    check(tree)
    for name, probability in tree.events.items():
        if not 0 <= probability <= 1:
            raise ValueError(f"event {name}: probability {probability!r} is not between 0 and 1")


def _name(name: str, ids: Mapping[str, str]) -> dict[str, str]:
    return {} if ids[name] == name else {names.NAME: names.encode(name)}


def _annotations(label: str, notes: Mapping[str, str], indent: str) -> list[str]:
    """The <label> and <attributes> elements, in the order that the standard requires."""
    text = " ".join(_NOT_XML.sub(" ", label).split())
    lines = [f"{indent}<label>{escape(text)}</label>"] if text else []
    if notes:
        lines.append(f"{indent}<attributes>")
        lines += [f'{indent}  <attribute name="{key}" value="{escape(value)}"/>' for key, value in notes.items()]
        lines.append(f"{indent}</attributes>")
    return lines


def _formula(gate: Gate, tree: FaultTree, ids: Mapping[str, str]) -> list[str]:
    if gate.kind == "constant":
        return [f'      <constant value="{"true" if gate.least else "false"}"/>']
    if gate.kind == "or" and len(gate.inputs) == 1:
        return [f"      {_input(gate.inputs[0], tree, ids)}"]
    limits = f' min="{gate.least}"' if gate.kind in ("atleast", "cardinality") else ""
    limits += f' max="{gate.most}"' if gate.kind == "cardinality" else ""
    inputs = [f"        {_input(name, tree, ids)}" for name in gate.inputs]
    return [f"      <{gate.kind}{limits}>", *inputs, f"      </{gate.kind}>"]


def _input(name: str, tree: FaultTree, ids: Mapping[str, str]) -> str:
    return f'<{"gate" if name in tree.gates else "basic-event"} name="{ids[name]}"/>'
