"""The work of `nines up`: power the hosts on, deploy, verify every API, and in a lab start a guest."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.cli import build
from fournines.cli.build import Built
from fournines.cli.clouds import load
from fournines.clients import demo
from fournines.clients.demo.ensure import ensure
from fournines.clients.demo.find import Guest
from fournines.deploy import hardware, stages
from fournines.drills import request_rate
from fournines.errors import HostError, SpecError, WaitError
from fournines.events import Event, Observer
from fournines.hosts import lab
from fournines.hosts.fleet import fleet
from fournines.model import Cloud
from fournines.ops.maintain.power import power_on_all
from fournines.ops.maintain.site import Site
from fournines.polling import attempts
from fournines.state import State

ATTEMPTS = 3
OFF_WITHIN_S = 5.0
"""Maximum time from a lab host's first killed process until it is reported off, even on a busy machine."""
MIN_CPU_SPEED = 0.4
"""Relative CPU speed below which slow cores may explain a failed build. Two cores at 0.45 built the default lab. At 0.2
to 0.3 the idle lab used most of the CPU, and three builds failed."""


@dataclass(frozen=True, slots=True)
class RunningCloud:
    """The result of `bring_up`."""

    built: Built
    guest: Guest | None
    seconds: float
    """Total duration, up to the guest's first response if there is a guest."""

    def as_json(self) -> dict[str, Any]:
        seconds = round(self.seconds, 3)
        guest = self.guest and {"url": self.guest.url, "host": self.guest.host, "seconds": seconds}
        return self.built.as_json() | {"guest": guest, "seconds": seconds, "fidelity": self.built.cloud.fidelity}

    def text(self) -> str:
        cloud = self.built.cloud
        verified = [each for each in self.built.verified or () if each.ok]
        guest = f"; the guest on {self.guest.host} answers over TCP" if self.guest else ""
        containers = [host.name for host in cloud.hosts if host.container and host.ssh]
        skipped = (
            f"\nfidelity: container. Skipped on {', '.join(containers)}: kernel-wide sysctls, clock\n"
            "synchronization, libvirt's limits and cgroups."
        )
        return (
            f"{self.built.text()}\n{cloud.name} is up after {self.seconds:.1f} s: {len(cloud.hosts)} hosts, "
            f"{len(cloud.services)} services, {len(verified)} APIs verified{guest}.{skipped if containers else ''}"
        )


def bring_up(
    cloud: Cloud,
    state: State,
    observer: Observer,
    began: float,
    *,
    guest: bool,
    regions: Sequence[Cloud] = (),
    accepted: Collection[str] = (),
) -> RunningCloud:
    """Idempotent. The caller holds the lock. Raises HostError, WaitError, NinesError.

    `began` is the monotonic time from which the duration counts. `guest`: start the demo guest, in a lab that can.
    `regions`: other labs, with which this one shares an image. `accepted`: new problems that stop no restart.
    """
    built, demo_guest = _attempt(
        cloud, state, observer, guest and cloud.provider == "lab" and demo.possible(cloud), regions, accepted
    )
    return RunningCloud(built, demo_guest, time.monotonic() - began)


def start_lab(cloud: Cloud, state: State, observer: Observer, regions: Sequence[Cloud] = ()) -> None:
    """Creates and powers on a lab's hosts, with nothing deployed on new ones. Leaves real hosts alone."""
    if cloud.provider != "lab":
        return
    packages, masked = (
        sorted({name for each in (cloud, *regions) for name in of(each)}) for of in (stages.packages, stages.masked)
    )
    lab.up(cloud, packages, masked, state, observer, _small_cloud)


def _attempt(
    cloud: Cloud,
    state: State,
    observer: Observer,
    guest: bool,
    regions: Sequence[Cloud],
    accepted: Collection[str],
    attempts_left: int = ATTEMPTS,
) -> tuple[Built, Guest | None]:
    """Retries if a lab host was powered off meanwhile: peers that lost a host may fence it just after it returns."""
    try:
        hosts = fleet(cloud, state)
        if cloud.provider == "lab":
            start_lab(cloud, state, observer, regions)
        else:
            power_on_all(Site(cloud, hosts, state.vault(), observer))
        built = build.build(
            hardware.gather(cloud, hosts, state), state, hosts, observer, always_verify=True, accepted=accepted
        )
        return built, ensure(cloud, state, observer) if guest else None
    except (HostError, WaitError) as error:
        off = _powered_off_hosts(state)
        if not off or attempts_left == 1:
            error.remedy = "; ".join(filter(None, [error.remedy, _slow_cpu_hint(cloud)]))
            raise
        note = f"{', '.join(off)} powered off, possibly fenced; retrying after: {error.message}"
        observer(Event("note", "hosts", note))
        return _attempt(cloud, state, observer, guest, regions, accepted, attempts_left - 1)


def _slow_cpu_hint(cloud: Cloud) -> str:
    """A hint if this machine's CPUs are unusually slow, which no host's status or log shows. Otherwise empty."""
    if (speed := request_rate.now(cloud)) >= MIN_CPU_SPEED:
        return ""
    return f"this machine's cores run at {speed:.0%} of their usual speed: try a lab with fewer hosts"


def _small_cloud() -> Cloud | None:
    """The cloud to suggest when this machine has too little memory."""
    try:
        return load("small")
    except SpecError:
        return None


def _powered_off_hosts(state: State) -> list[str]:
    """The lab hosts that are off. Waits briefly, because a host's processes die before it is reported off."""
    for _ in attempts(OFF_WITHIN_S, 0.1):
        if off := [name for name, power in lab.running(state).items() if power == "off"]:
            return off
    return []
