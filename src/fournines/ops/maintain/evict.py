"""`--evict`: ends what keeps running guests on a drained host, as gently as each case allows."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from fournines.errors import WaitError
from fournines.ops.maintain._guests import Guest
from fournines.ops.maintain._nova import Nova
from fournines.ops.maintain.site import Site

SETTLE_S = 300.0
_RELEASES = {"VERIFY_RESIZE": "confirmResize", "RESCUE": "unrescue"}
"""Status -> the action after which the guest can migrate live."""


def release(site: Site, host: str) -> None:
    """Confirm resizes and end rescues. Raises NinesError."""
    nova = Nova(site, host)
    _act(nova, {each: _RELEASES[each.status] for each in nova.guests() if each.status in _RELEASES})


def stop(site: Site, host: str) -> None:
    """Shut down the guests that still run. Raises NinesError."""
    nova = Nova(site, host)
    # Nova stops no paused guest.
    _act(nova, {each: "unpause" for each in nova.guests() if each.status == "PAUSED"})
    _act(nova, {each: "os-stop" for each in nova.guests() if each.running})


def _act(nova: Nova, actions: Mapping[Guest, str]) -> None:
    """A guest that refuses, or does not settle, is left to the next drain's list."""
    before: dict[str, str] = {}
    for guest, action in actions.items():
        error = nova.send("POST", f"/servers/{guest.id}/action", {action: None})[1]
        nova.site.note("compute", f"{guest.text}: {action} {f'failed: {error}' if error else 'requested'}", nova.host)
        if not error:
            before[guest.id] = guest.status

    def unsettled() -> str:
        guests = (each for each in nova.guests() if each.id in before)
        return ", ".join(each.name for each in guests if each.task or each.status == before[each.id])

    with contextlib.suppress(WaitError):
        nova.site.wait("compute", SETTLE_S, unsettled, "")
