"""What the operator reads before and after a shutdown."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from fournines.model.names import some
from fournines.ops.maintain.lost import voters
from fournines.ops.maintain.site import Site
from fournines.ops.shutdown import guests
from fournines.ops.shutdown.run import Outcome, live_hosts


def impact(site: Site) -> Iterable[str]:
    """Raises HostError."""
    cloud, active = site.cloud, guests.active(site)
    yield f"{cloud.name}: {len(active.running)} guests and {len(live_hosts(site))} hosts will be shut down."
    if active.paused:
        yield f"Paused guests lose their memory, and stay stopped: {some(sorted(active.paused))}."
    if cloud.away:
        yield f"Already off, or skipped: {some(sorted(cloud.away))}."
    if missing := [name for name in voters(cloud) if name in cloud.away]:
        yield f"The database starts only with {some(missing)}. If one is dead: nines lost HOST"
    if cloud.regions:
        yield f"These regions lose Keystone, and with it their APIs: {some(sorted(cloud.regions.values()))}."
        if pair := cloud.keystone_pair:
            yield f"To avoid that, first run: nines promote -c {pair.standby.cloud}"


def result(cloud: str, hosts: Sequence[str], outcome: Outcome, seconds: float) -> Iterable[str]:
    if hosts:
        yield f"{cloud} is off after {seconds:.1f} s: {outcome.guests} guests, {len(hosts)} hosts."
    else:
        yield f"{cloud} is already off."
    if outcome.interrupted:
        yield f"  Interrupted: {some(outcome.interrupted)}"
    if outcome.powered_off:
        yield f"  Powered off after the timeout: {some(outcome.powered_off)}"
    yield "To start it again: nines up"
