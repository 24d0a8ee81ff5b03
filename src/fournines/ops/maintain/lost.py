"""Hosts that are off and do not come back soon: those that wait for them go on without.

After all controllers lost power at once, database and brokers wait for each of them, for any may hold what was written
last. When one is dead, somebody must say so: that is for a human to decide.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.hosts import Power
from fournines.model.cloud import Cloud, Placement
from fournines.model.steps import Command
from fournines.ops.facts import in_short, troubles
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.parallel import parallel
from fournines.services import catalogue

_THERE = Command(awaits="an answer", argv=("true",), timeout=30)
"""No look at its services: that may take too long on a host that boots, as all do after a blackout."""


def give_up(site: Site, lost: Sequence[str]) -> tuple[str, ...]:
    """Have all others go on without these hosts, and wait until they do. The names of those others.

    Raises NinesError: refused, and nothing was changed; or they did not go on in time. Idempotent.
    """
    began = time.monotonic()
    site.observer(Event("start", "look", "who is there?"))
    services = site.cloud.services
    commands = {name: command for name in services if (command := catalogue()[name].without(lost))}
    left = _left(site, [services[name] for name in commands], lost)
    site.observer(Event("done", "look", f"{', '.join(left)} are left", seconds=time.monotonic() - began))
    for name, command in commands.items():
        for host in (each.name for each in services[name].hosts if each.name in left):
            site.observer(Event("start", name, f"goes on without {', '.join(lost)}", host=host))
            begun = time.monotonic()
            site.run(host, command)
            site.observer(Event("done", name, "was told", host=host, seconds=time.monotonic() - begun))

    def waits() -> str:
        found = troubles(site.look(left), site.cloud)
        return in_short([each for each in found if each.host in left and each.service in ("", *commands)])

    site.wait("recover", ANSWER_S, waits, "see nines status and nines logs HOST; then run it again")
    return left


def voters(cloud: Cloud) -> tuple[str, ...]:
    """Hosts that a quorum may wait for."""
    services = [each for name, each in cloud.services.items() if catalogue()[name].without(())]
    return tuple(dict.fromkeys(host.name for placement in services for host in placement.hosts))


def _left(site: Site, members: Collection[Placement], lost: Sequence[str]) -> tuple[str, ...]:
    """Who goes on. Raises NinesError when that cannot be."""
    hosts = tuple(dict.fromkeys(host.name for placement in members for host in placement.hosts))
    if strangers := [host for host in lost if host not in hosts]:
        raise NinesError(f"nobody waits for {', '.join(strangers)}", f"those that others wait for: {', '.join(hosts)}")
    left = tuple(host for host in hosts if host not in lost)
    silence = _silences(site, hosts)
    _refuse_if_on(site, {host: silence[host] for host in lost})
    if silent := [host for host in left if silence[host]]:
        raise NinesError(
            f"{', '.join(silent)} cannot be asked either ({silence[silent[0]]})",
            "switch it on, or name it too: nobody may go on while it does on its own",
        )
    for placement in members:
        own = [host.name for host in placement.hosts]
        if 2 * len({*own} - {*lost}) <= len(own):
            raise NinesError(
                f"without {', '.join(lost)} no majority of {', '.join(own)} is left: {placement.name} cannot go on",
                "repair one of them, or take the others out of the cloud file",
            )
    return left


def refuse_if_on(site: Site, lost: Sequence[str]) -> None:
    """Raises NinesError if one of these hosts takes a command, or its BMC says that it has power."""
    _refuse_if_on(site, _silences(site, lost))


def _refuse_if_on(site: Site, silence: Mapping[str, str]) -> None:
    if alive := [host for host, why in silence.items() if not why]:
        raise NinesError(
            f"{alive[0]} is on: what it has must not be given up",
            f"nines status tells what it lacks; if it cannot be mended: nines ssh {alive[0]} -- poweroff",
        )
    if powered := [*_on(site, [*silence])]:
        # It may be at work, cut off from us alone.
        raise NinesError(
            f"{powered[0]} is on, though it does not answer: what it has must not be given up",
            f"cut its power at its BMC (nines power off {powered[0]} --force) or by its plug, then run it again",
        )


def _silences(site: Site, hosts: Sequence[str]) -> dict[str, str]:
    return dict(zip(hosts, parallel(partial(_silence, site), hosts), strict=True))


def _silence(site: Site, host: str) -> str:
    """Why that host does not answer; empty when it does."""
    try:
        site.run(host, _THERE)
    except HostError as error:
        return error.message
    return ""


def _on(site: Site, lost: Sequence[str]) -> Iterator[str]:
    """Those of which the BMC says that they have power. One may have died with its host."""
    for name in lost:
        host = site.fleet[name]
        try:
            if isinstance(host, Power) and host.power() == "on":
                yield name
        except HostError as error:
            site.note("look", f"its BMC says nothing: {error.message}", name)
