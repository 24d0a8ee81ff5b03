"""Polling for the guest audits.

Guests may still be in transition after a drill, and their remains on the old host disappear only when that host's
agents are back.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from fournines.deploy.inspect import inspect
from fournines.drills import inventory
from fournines.drills.audits import Evidence, Outcome
from fournines.drills.audits._polling import poll_until_ok
from fournines.drills.inventory import Inventory
from fournines.drills.request_rate import now
from fournines.hosts import timeout_factor
from fournines.model.evacuation import guests_per_host
from fournines.ops.facts import AGENT, guests, members

Running = Mapping[str, Collection[str]]
"""Host -> ids of the guests that have a process there."""
Judge = Callable[[Inventory, Running, Collection[str]], tuple[Outcome, str]]
"""Takes the API inventory, the running processes and the hosts that could not be inspected."""


def poll_guests(evidence: Evidence, judge: Judge) -> tuple[Outcome, str]:
    """Repeat `judge` until it returns ok or the guest failover time has passed. Returns its last result."""
    views = [evidence.views]

    def look() -> tuple[Outcome, str]:
        hosts = members(evidence.cloud, AGENT)
        seen = views.pop() if views else inspect(evidence.cloud, evidence.fleet, hosts, retry=False)
        return judge(inventory.take(evidence.api), *guests(seen, evidence.cloud))

    timeout = evidence.cloud.timers.guest_failover(guests_per_host(evidence.cloud)) * timeout_factor()
    return poll_until_ok(look, timeout, pace=lambda: now(evidence.cloud))
