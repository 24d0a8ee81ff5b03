"""What the drains of both network backends share: unknown router lists, and waits that no customer can prolong."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from typing import Any

from fournines.errors import NinesError, WaitError
from fournines.events import Event
from fournines.hosts import timeout_factor
from fournines.ops.facts import Views, facts
from fournines.ops.maintain.site import Site

_UNKNOWN_S = 300.0


def require_routers(views: Views, host: str, service: str) -> Mapping[str, Any]:
    """The host's router facts. Raises NinesError if they are unknown."""
    if (found := facts(views, host, service)) is None:
        raise NinesError(
            f"cannot drain {host}: its routers cannot be listed",
            f"see nines status and nines logs {host} {service}, then run it again",
            code="MAINTAIN-ROUTERS-UNKNOWN",
        )
    return found


def read_routers(site: Site, stage: str, host: str, service: str) -> Mapping[str, Any]:
    """The host's current router facts. Raises WaitError if they stay unknown."""
    found: dict[str, Any] = {}

    def left() -> str:
        found.update(facts(site.look([host]), host, service) or {})
        return "" if found else f"the router list of {host}"

    site.wait(stage, _UNKNOWN_S, left, f"see nines logs {host} {service}")
    return found


def settle(site: Site, stage: str, timeout: float, pending: Callable[[], Collection[str]], awaits: str) -> set[str]:
    """Waits for what is `pending` now, and returns what is left after `timeout` seconds without progress.

    What becomes pending later is ignored, so the wait ends even while customers keep creating routers.
    """
    left = set(pending())
    began = progressed = time.monotonic()
    while left and time.monotonic() - progressed <= timeout * timeout_factor():
        site.observer(Event("wait", stage, f"{len(left)} {awaits}", seconds=time.monotonic() - began))
        time.sleep(1)
        if (still := left.intersection(pending())) != left:
            left, progressed = still, time.monotonic()
    return left


def label(resource: Any) -> str:
    """A router's or network's name, quoted because a customer chose it, and its ID."""
    return f"{resource.name!r} ({resource.id})" if resource.name else str(resource.id)


def timed_out(stage: str, awaits: str, routers: Collection[str], remedy: str) -> WaitError:
    names = ", ".join(sorted(routers)[:10]) + (f" and {len(routers) - 10} more" if len(routers) > 10 else "")
    return WaitError(f"{stage}: timed out waiting for routers {awaits}: {names}", remedy, code="TIMEOUT")
