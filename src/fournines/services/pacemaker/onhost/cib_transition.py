"""Changes the CIB so that the resulting transition fences no host, and waits for that transition.

Pacemaker restarts a resource whose definition has changed, and fences the host if the stop fails or is merely late. A
planned change therefore comes with a guard: `on-fail=block` as the default for stops, which also covers removed
resources. A blocked resource starts nowhere else, and a host that leaves the cluster is fenced as always. The guard has
an end date, so that it does not outlive a killed run.
"""

import copy
import os
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree
from functools import partial
from pathlib import Path
from xml.etree.ElementTree import Element, SubElement

from fournines.commands import output_of
from fournines.polling import attempts

GUARD = "fournines-planned-stop"
GUARD_S = 900
SETTLE_S = 300


program = partial(output_of, timeout=60)


def parse(text: str) -> Element:
    return ElementTree.fromstring(text)  # noqa: S314 - our own text, or Pacemaker's


def query() -> Element:
    return parse(program("cibadmin", "--query"))


def child(parent: Element, tag: str) -> Element:
    """The first child with that tag, which is created if there is none."""
    found = parent.find(tag)
    return SubElement(parent, tag) if found is None else found


def is_guarded(cib: Element) -> bool:
    """Also true after the guard's end date."""
    return cib.find(f".//op_defaults/*[@id='{GUARD}']") is not None


def unguarded(cib: Element) -> Element:
    result = copy.deepcopy(cib)
    for defaults in result.iter("op_defaults"):
        defaults[:] = [each for each in defaults if each.get("id") != GUARD]
    return result


def guarded(cib: Element, now: float) -> Element:
    result, end = unguarded(cib), time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(now + GUARD_S))
    guard = SubElement(child(child(result, "configuration"), "op_defaults"), "meta_attributes", id=GUARD, score="1")
    rule = SubElement(guard, "rule", id=f"{GUARD}-rule")
    SubElement(rule, "op_expression", id=f"{GUARD}-op", name="stop")
    SubElement(rule, "date_expression", id=f"{GUARD}-until", operation="lt", end=end)
    SubElement(guard, "nvpair", id=f"{GUARD}-on-fail", name="on-fail", value="block")
    return result


def _saved(cib: Element, folder: str, name: str) -> str:
    ElementTree.ElementTree(cib).write(path := os.path.join(folder, name))
    return path


def push(old: Element, new: Element) -> None:
    """Applies the difference in one write, which keeps what others have written since `old`."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        files = ("--original", _saved(old, folder, "old"), "--new", _saved(new, folder, "new"))
        patch = program("crm_diff", "--no-version", *files, good=(0, 1))
    if patch.strip():
        program("cibadmin", "--patch", "--xml-pipe", stdin=patch)


def transition(cib: Element) -> Element:
    """The graph of the actions that the scheduler derives from this CIB."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        # With --xml-file it would disregard changes of private parameters.
        source = ("env", f"CIB_file={_saved(cib, folder, 'cib')}", f"CIB_shadow_dir={folder}")
        program(*source, "crm_simulate", "--live-check", "--quiet", "--save-graph", f"{folder}/graph")
        return parse(Path(folder, "graph").read_text())


def fenced(graph: Element) -> "set[str]":
    return {each.get("on_node", "") for each in graph.iterfind("synapse/action_set/crm_event[@operation='stonith']")}


def failed(cib: Element) -> "set[str]":
    """The resources that have a fail count."""
    names = (each.get("name", "") for each in cib.iterfind("status/node_state/transient_attributes//nvpair"))
    return {name.removeprefix("fail-count-").partition("#")[0] for name in names if name.startswith("fail-count-")}


def outstanding(cib: Element, graph: Element, failing: "set[str]") -> "list[str]":
    """The scheduled and running actions that are worth waiting for.

    Invariants: every stop and demote on a live node is listed. No other action is listed for a `failing` resource or
    while a fence is due: with a dead BMC those never end, and `crm_resource --wait` would time out.
    """
    actions = {
        (each.get("operation", ""), resource.get("id", ""), each.get("on_node", ""))
        for each in graph.iterfind("synapse/action_set/rsc_op")
        for resource in each.iterfind("primitive")
    } | {
        (each.get("operation", ""), resource.get("id", ""), node.get("uname", ""))
        for node in cib.iterfind("status/node_state")
        if node.get("crmd") not in ("0", "offline")
        for resource in node.iter("lrm_resource")
        for each in resource.iterfind("lrm_rsc_op[@op-status='-1']")
        # If a recurring monitor's first run fails, its pending record stays, even after the resource has moved.
        if each.get("interval", "0") == "0"
    }
    fencing = fenced(graph)
    return [
        f"{action} of {resource} on {node}"
        for action, resource, node in sorted(actions)
        if node not in fencing
        if action in ("stop", "demote") or not (fencing or resource in failing)
    ]


def settle() -> Element:
    """Waits until the transition is over and the guard is no longer needed; returns the CIB. Exits on a timeout."""
    left, failing = list[str](), set[str]()
    for _ in attempts(SETTLE_S, 1):
        graph = transition(cib := query())
        failing |= failed(cib)
        left = outstanding(cib, graph, failing) or [
            f"a failed stop on {node}, which is fenced if that still fails in {(GUARD_S - SETTLE_S) // 60} minutes"
            for node in sorted(fenced(transition(unguarded(cib))) - fenced(graph))
        ]
        if not left:
            return cib
    sys.exit(f"Pacemaker has not settled in {SETTLE_S} s: {'; '.join(left[:5])}. See crm_mon --one-shot")


def begin(old: Element, new: Element) -> None:
    """Writes `new` together with the guard. Exits, with nothing changed, if that itself would fence a host."""
    new = guarded(new, time.time())
    if (victims := fenced(transition(new))) and (victims := victims - fenced(transition(old))):
        sys.exit(f"refused: with this configuration Pacemaker would fence {', '.join(sorted(victims))}")
    push(old, new)


def finish() -> None:
    cib = settle()
    push(cib, unguarded(cib))
