"""Moves resources off this node before a restart.

    pacemaker_drain.py drain|drained NODE        put it into standby, or check that
                       undrain|undrained NODE    wait until it has rejoined and undo that, or check that
                       drainable NODE            check that another node can take over
                       move-vip NODE             move only the VIPs, if another node can take them
                       halt|resume NODE          put all nodes into standby, for `nines shutdown`; or undo that here

A shutdown of Pacemaker would move them too, but the node is fenced if that outlasts systemd's stop timeout. The standby
is transient: it ends with the restart, and leaves that of `nines maintain` alone.
"""

import copy
import sys
from xml.etree.ElementTree import Element, SubElement

from fournines.polling import wait_until
from fournines.services.pacemaker.onhost.cib_transition import (
    SETTLE_S,
    begin,
    child,
    failed,
    finish,
    is_guarded,
    outstanding,
    parse,
    program,
    query,
    settle,
    transition,
)

MOVE = "vip-move"
NOT_CONNECTED = 102


def is_stopped() -> bool:
    state = program("systemctl", "show", "--value", "--property=ActiveState,Job", "pacemaker.service")
    return state.split() in (["inactive"], ["failed"])


def online() -> "dict[str, Element]":
    """The online nodes by name; none while Pacemaker is starting."""
    status = parse(program("crm_mon", "--one-shot", "--output-as=xml", good=(0, NOT_CONNECTED)))
    nodes = status.iterfind("nodes/node[@online='true'][@pending='false']")
    return {each.get("name", ""): each for each in nodes}


def in_standby(cib: Element, node: str) -> bool:
    return cib.find(f"status/node_state[@uname='{node}']/transient_attributes//nvpair[@name='standby']") is not None


def set_standby(node: str, on: bool) -> None:
    change = ("--update", "on") if on else ("--delete",)
    program("crm_attribute", "--node", node, "--name", "standby", "--lifetime", "reboot", *change)
    # The attribute manager writes to the CIB later.
    if not wait_until(lambda: in_standby(query(), node) == on, 60, 0.5):
        sys.exit(f"Pacemaker has not recorded the standby attribute of {node}")


def drained(node: str) -> bool:
    own = online().get(node)
    return own is not None and own.get("standby") == "true" and own.get("resources_running") == "0"


def require_peer(node: str) -> None:
    if not any(each.get("standby") == "false" for name, each in online().items() if name != node):
        sys.exit(f"refused: no other node can take over from {node}; all are offline or in standby")


def drain(node: str) -> None:
    require_peer(node)
    begin(cib := query(), cib)
    set_standby(node, True)
    finish()


def undrained(node: str) -> bool:
    """Includes that its clones have started: they must serve before the next node is drained."""
    if node not in online() or in_standby(cib := query(), node) or is_guarded(cib):
        return False
    return not outstanding(cib, transition(cib), failed(cib))


def undrain(node: str) -> None:
    if not wait_until(lambda: node in online(), SETTLE_S, 1):
        sys.exit(f"{node} has not rejoined the Pacemaker cluster in {SETTLE_S} s")
    set_standby(node, False)
    finish()


def halt(node: str) -> None:
    """Nodes without resources go first, so that few resources move on their way down."""
    running = {name: int(each.get("resources_running", 0)) for name, each in online().items()}
    if not (nodes := [name for name in sorted(running, key=running.__getitem__) if not drained(name)]):
        return
    begin(cib := query(), cib)
    for each in nodes:
        set_standby(each, True)
    finish()


def resume(node: str) -> None:
    """A node that is starting has no transient attributes."""
    if node in online() and in_standby(query(), node):
        set_standby(node, False)


def move_vip(node: str) -> None:
    new = copy.deepcopy(old := query())
    constraints = child(child(new, "configuration"), "constraints")
    constraints[:] = [each for each in constraints if each.get("id") != MOVE]
    # Outweighs stickiness, but not another node's being unfit. Unlike a ban it never stops the VIP.
    SubElement(constraints, "rsc_location", id=MOVE, rsc="vip", node=node, score="-500")
    begin(old, new)
    try:
        settle()
    finally:
        program("cibadmin", "--delete", "--xml-text", f'<rsc_location id="{MOVE}"/>')
    finish()


if __name__ == "__main__":
    verbs = {
        "drainable": require_peer,
        "drain": drain,
        "drained": drained,
        "undrain": undrain,
        "undrained": undrained,
        "move-vip": move_vip,
        "halt": halt,
        "resume": resume,
    }
    sys.exit(not is_stopped() and verbs[sys.argv[1]](sys.argv[2]) is False)
