"""Stops and starts units that Pacemaker runs on this host. Idempotent.

    pacemaker_units.py ban|clear HOST TIMEOUT RESOURCE...

A ban is a location constraint, so it outlasts a killed run and a reboot. A failed stop does not get the host fenced
at once; see `cib_transition.py`. Each resource has the name of its unit.
"""

import copy
import sys
from collections.abc import Callable, Sequence
from xml.etree.ElementTree import Element, SubElement

from fournines.polling import wait_empty
from fournines.services.pacemaker.onhost.cib_transition import begin, child, finish, parse, program, query


def clone_of(cib: Element, name: str) -> "str | None":
    return next((each.get("id") for each in cib.iterfind(f".//clone/primitive[@id='{name}']/..")), None)


def with_bans(cib: Element, host: str, names: Sequence[str], banned: bool) -> Element:
    """No other constraint changes: an operator's own bans stay."""
    result, own = copy.deepcopy(cib), {f"fournines-upgrade-{name}-on-{host}": name for name in names}
    constraints = child(child(result, "configuration"), "constraints")
    if not banned:
        constraints[:] = [each for each in constraints if each.get("id") not in own]
    for key, name in own.items():
        if banned and constraints.find(f"*[@id='{key}']") is None:
            resource = clone_of(cib, name) or name
            SubElement(constraints, "rsc_location", id=key, rsc=resource, node=host, score="-INFINITY")
    return result


def unavailable(status: Element) -> "list[str]":
    """The nodes that cannot take over."""
    nodes = status.iterfind("nodes/node")
    return [
        each.get("name", "")
        for each in nodes
        if each.get("online") != "true" or "true" in (each.get("standby"), each.get("maintenance"))
    ]


def not_moved(status: Element, host: str, names: Sequence[str]) -> str:
    """Empty only if Pacemaker has each resource in no state on this host, and runs it on another if there is one."""
    for name in names:
        copies = [each for each in status.iter("resource") if each.get("id", "").partition(":")[0] == name]
        if any(node.get("name") == host for each in copies for node in each.iter("node")):
            return f"Pacemaker to stop {name}"
        started = any((each.get("role"), each.get("failed")) == ("Started", "false") for each in copies)
        if not started and len(status.findall("nodes/node")) > 1:
            return f"Pacemaker to run {name} on another host"
    return ""


def cluster_status() -> Element:
    return parse(program("crm_mon", "--one-shot", "--output-as=xml"))


def not_in_state(names: Sequence[str], *states: str) -> str:
    for name in names:
        if program("systemctl", "show", "--property=ActiveState", "--value", "--", name).strip() not in states:
            return f"{name}.service to be {states[0]}"
    return ""


def wait(timeout: float, left: "Callable[[], str]") -> None:
    if text := wait_empty(left, timeout, 2, lambda text: print(f"progress: {text}", file=sys.stderr, flush=True)):
        sys.exit(f"timed out after {timeout:g} s waiting for {text}")


def ban(host: str, timeout: float, names: Sequence[str]) -> None:
    if nodes := unavailable(cluster_status()):
        sys.exit(f"cannot stop {', '.join(names)}: {', '.join(nodes)} is offline, in standby or in maintenance")
    begin(cib := query(), with_bans(cib, host, names, banned=True))
    finish()
    wait(timeout, lambda: not_moved(cluster_status(), host, names) or not_in_state(names, "inactive", "failed"))


def clear(host: str, timeout: float, names: Sequence[str]) -> None:
    """Only clones start here again."""
    begin(cib := query(), with_bans(cib, host, names, banned=False))
    finish()
    wait(timeout, lambda: not_in_state([name for name in names if clone_of(cib, name)], "active"))


if __name__ == "__main__":
    print(f"progress: Pacemaker to {sys.argv[1]} {', '.join(sys.argv[4:])}", file=sys.stderr, flush=True)
    {"ban": ban, "clear": clear}[sys.argv[1]](sys.argv[2], float(sys.argv[3]), sys.argv[4:])
