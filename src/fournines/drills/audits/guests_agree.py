"""Nova, libvirt, Placement and Neutron agree on each guest's host.

A guest runs on the host that Nova reports and nowhere else, and is not paused. Its allocations and port bindings are
on that host only.
"""

from __future__ import annotations

from collections.abc import Collection

from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.drills.audits._guests import Running, poll_guests
from fournines.drills.inventory import Inventory, Server
from fournines.ops.facts import AGENT

_RUNNING = frozenset({"ACTIVE", "PAUSED", "RESCUE", "PASSWORD", "VERIFY_RESIZE"})
_STOPPED = frozenset({"SHUTOFF", "SUSPENDED", "SHELVED", "SHELVED_OFFLOADED", "SOFT_DELETED"})
_KEPT_WHEN_OFF = frozenset({"RESCUE", "VERIFY_RESIZE"})
"""Only the power state tells whether such a guest runs: a stopped guest can be resized, and a rescue system halted."""
_FAILED = "ERROR"
"""A guest in this state may or may not have a process."""


class GuestsAgree(Audit):
    name = "guests-agree"
    service = AGENT

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        return poll_guests(evidence, judge)


def judge(inventory: Inventory, running: Running, unreachable: Collection[str]) -> tuple[Outcome, str]:
    """`unreachable`: hosts whose processes are unknown."""
    busy = [each for each in inventory.servers if each.task or each.status not in {*_RUNNING, *_STOPPED, _FAILED}]
    stable = [each for each in inventory.servers if each not in busy]
    wrong = [
        f"{each.text}: {', '.join(mismatches)}"
        for each in stable
        if (mismatches := _mismatches(each, inventory, running, unreachable))
    ]
    if wrong:
        return "fail", f"{len(wrong)} of {len(inventory.servers)} guests: {'; '.join(wrong[:3])}"
    if unreachable:
        return "unknown", f"could not check {', '.join(unreachable)}"
    if busy:
        examples = ", ".join(f"{each.text} {each.status} {each.task or ''}".rstrip() for each in busy[:3])
        return "unknown", f"still in transition: {examples}"
    text = f"Nova, libvirt, Placement and Neutron agree on {len(stable)} guests"
    return "ok", text if stable else "no guests"


def _mismatches(server: Server, inventory: Inventory, running: Running, unreachable: Collection[str]) -> list[str]:
    """The points on which libvirt, Placement or Neutron contradict Nova."""
    found: list[str] = []
    process_hosts = [host for host, ids in running.items() if server.id in ids]
    runs = server.status in _RUNNING and not (server.off and server.status in _KEPT_WHEN_OFF)
    wanted = [server.host] if runs else []
    text = f"{server.status} on {server.host}" if server.host else f"{server.status} on no host"
    hidden = not process_hosts and server.host in unreachable
    if server.status != _FAILED and process_hosts != wanted and not hidden:
        found.append(f"{text}, but its process is on {' and '.join(process_hosts) or 'no host'}")
    if server.status == "ACTIVE" and server.paused:
        found.append(f"{text}, but paused in libvirt")
    providers = inventory.allocations.get(server.id, frozenset[str]())
    own = frozenset({server.node} if server.host and server.node else ())
    if providers != own:
        found.append(f"{text}, but its allocations are on {' and '.join(sorted(providers)) or 'no host'}")
    bound = {port.host for port in inventory.ports if port.server == server.id}
    if server.host and bound - {server.host}:
        elsewhere = " and ".join(sorted(host or "no host" for host in bound))
        found.append(f"{text}, but its ports are bound to {elsewhere}")
    return found
