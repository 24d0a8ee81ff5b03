"""Preflight: everything that makes hosts unfit, reported at once and before anything is written.

Unreachable hosts, another state folder's secrets, a wrong name, interface or clock, no room, mixed versions, another's
disk, a BMC that cannot fence, what a service has found in the way. All but the BMCs is seen by the one look that a plan
needs anyway.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from fournines.deploy import base
from fournines.deploy.gather import HostLook, look_where_possible
from fournines.deploy.transport import together, united
from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet
from fournines.hosts.ssh import SwitchedSshHost
from fournines.model.resources import Package
from fournines.model.steps import Stage
from fournines.services.tls import AUTHORITIES
from fournines.state.masking import mask

CLOCK_BOUND = 5.0
"""Seconds. A service counts as gone after 15 s without a report, by the clock of the host that reported."""
ROOM = 64 << 20
"""Bytes. With less no daemon can be started for long: journals and logs alone take that."""
INODES = 1000
BMC_TIMEOUT = 15.0
"""Seconds for one request. Every plan waits so long for a dead BMC."""

BmcChecks = Mapping[str, Callable[[], None]]
"""Host -> what raises HostError when its BMC could not fence it."""


def preflight(
    stages: tuple[Stage, ...], fleet: Fleet, bmcs: BmcChecks | None = None
) -> tuple[dict[str, HostLook], tuple[str, ...]]:
    """Looks at all hosts. Returns what was seen, and warnings: NTP servers and BMCs are outside the cloud, and their
    failure must not keep an operator from changing hosts that are deployed already.

    Raises one NinesError that tells everything that is wrong, each with host, service and remedy.
    """
    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(_bmc_errors, bmcs or {})
        looks, unreachable = look_where_possible(stages, fleet)
        advisory = [*asking.result(), *_advisory(looks)]
    # Alone: with the wrong secrets everything else differs too, and disks seem to be somebody else's.
    refuse(_built_elsewhere(looks))
    deployed = {host for host, seen in looks.items() if seen.deployed}
    refuse(
        [
            *unreachable,
            *clocks({host: seen.clock_off for host, seen in looks.items()}),
            *_rooms(looks),
            *_refused(looks),
            *_in_the_way(looks),
            *(error for error in advisory if error.host not in deployed),
            *mixed_versions(stages, {host: seen.versions for host, seen in looks.items()}),
        ]
    )
    return looks, tuple("; ".join(filter(None, (error.message, error.remedy))) for error in advisory)


def bmc_checks(fleet: Fleet, without: Collection[str] = ()) -> BmcChecks:
    """For each real host with a BMC: whether its account may switch the power."""
    return {
        name: replace(host.bmc, timeout=BMC_TIMEOUT).check_rights
        for name, host in fleet.items()
        if isinstance(host, SwitchedSshHost) and name not in without
    }


def _bmc_errors(bmcs: BmcChecks) -> list[HostError]:
    def attempt(host: str) -> HostError | None:
        try:
            bmcs[host]()
        except HostError as error:
            return HostError(host, mask(error.message.removeprefix(f"{host}: ")), error.remedy)
        return None

    return [error for error in together({host: lambda h=host: attempt(h) for host in bmcs}).values() if error]


def refuse(errors: list[NinesError]) -> None:
    """Raises them as one, when there is any."""
    if errors:
        raise united(errors)


def _built_elsewhere(looks: Mapping[str, HostLook]) -> list[NinesError]:
    """Hosts that trust another authority by the name of this cloud's. Nothing here ever replaces one."""
    errors: list[NinesError] = []
    for host, seen in looks.items():
        for change in seen.changes:
            # In a diff of two certificates their first line is alike.
            if not change.subject.startswith(AUTHORITIES) or " -----BEGIN CERTIFICATE" not in change.diff:
                continue
            cloud = change.subject.removeprefix(AUTHORITIES).removesuffix(".crt")
            errors.append(
                HostError(
                    host,
                    "it was built from another state folder: with the keys and passwords of this one, services would "
                    "refuse each other, and the cloud would be down",
                    f"run nines where the cloud was built, or restore {cloud}/vault in the state folder ($NINES_STATE) "
                    "from there or from a backup. To build the cloud anew, without anything that it holds: reinstall "
                    "its hosts (a lab: nines down). If its authority was replaced on purpose: remove "
                    f"{change.subject} on each host",
                )
            )
    return errors


def clocks(off: Mapping[str, float]) -> list[NinesError]:
    """Those that are wrong. `off`: host -> seconds, as `HostLook.clock_off`."""
    wrong = {host: by for host, by in off.items() if abs(by) > CLOCK_BOUND}
    if len(off) > 1 and len(wrong) == len(off) and max(off.values()) - min(off.values()) <= CLOCK_BOUND:
        by = -sum(off.values()) / len(off)
        return [
            NinesError(
                f"the clock of this machine is {_seconds(by)} that of all hosts: they would take its certificates for "
                "those of another time",
                "set it: timedatectl set-ntp true",
            )
        ]
    return [
        HostError(
            host,
            f"its clock is {_seconds(by)} this machine's: other hosts would refuse its tokens and certificates, "
            "and count its services as gone",
            f"set it, and keep it set: apt-get install chrony on {host}",
        )
        for host, by in wrong.items()
    ]


def _seconds(by: float) -> str:
    return f"{abs(by):.0f} s {'ahead of' if by > 0 else 'behind'}"


def _rooms(looks: Mapping[str, HostLook]) -> list[NinesError]:
    errors: list[NinesError] = []
    for host, seen in looks.items():
        for room in seen.room:
            what = f"{room.bytes >> 20} MiB" if room.bytes < ROOM else ""
            if not what and room.inodes is not None and room.inodes < INODES:
                what = f"{room.inodes} inodes"
            if what:
                errors.append(
                    HostError(
                        host,
                        f"the disk is full: {what} free in {room.path}, where {_some(room.services)} write",
                        f"make room in {room.path} (at least {ROOM >> 20} MiB and {INODES} inodes), then run it again",
                    )
                )
    return errors


def _refused(looks: Mapping[str, HostLook]) -> list[NinesError]:
    """What a host's agent will not touch, such as a disk with somebody's data."""
    errors: list[NinesError] = []
    for host, seen in looks.items():
        for change in seen.changes:
            if change.action == "refuse" and change.kind == "identity":
                errors.append(HostError(host, *change.diff.split("\n", 1)))
            elif change.action == "refuse":
                remedy = f"correct hosts.{host}.disks in the cloud file, or the disk on {host}"
                errors.append(HostError(host, f"{change.service}: {change.subject}: {change.diff}", remedy))
    return errors


def _advisory(looks: Mapping[str, HostLook]) -> list[HostError]:
    return [
        HostError(host, told.strip(), obstacle.remedy)
        for host, seen in looks.items()
        for _, obstacle, told in seen.in_the_way
        if obstacle.advisory
    ]


def _in_the_way(looks: Mapping[str, HostLook]) -> list[NinesError]:
    """What services found. Several hosts may be asked the same."""
    return [
        NinesError(f"{service}: {line}", obstacle.remedy)
        for seen in looks.values()
        for service, obstacle, told in seen.in_the_way
        if not obstacle.advisory
        for line in told.splitlines()
    ]


def mixed_versions(stages: Iterable[Stage], installed: Mapping[str, Mapping[str, str]]) -> list[NinesError]:
    """A member of a service that was upgraded, or left behind, alone. `installed`: host -> package -> version.

    Debian's updates of one release go together: a host that is new, or replaces a dead one, gets today's, and the old
    ones are in no archive any more.
    """
    errors: list[NinesError] = []
    for stage in stages:
        if stage.name == base.NAME:
            continue
        wanted = {part.host: [r.name for r in part.resources if isinstance(r, Package)] for part in stage.parts}
        odd: dict[str, dict[str, tuple[str, str]]] = {}
        for name in dict.fromkeys(name for names in wanted.values() for name in names):
            have = {host: installed[host][name] for host in wanted if name in installed.get(host, {})}
            usual = Counter(have.values()).most_common(1)
            for host, version in have.items():
                if version != usual[0][0] and not _updated(version, usual[0][0]):
                    odd.setdefault(host, {})[name] = version, usual[0][0]
        for host, packages in odd.items():
            told = [f"{name} {version} (others: {usual})" for name, (version, usual) in packages.items()]
            same = " ".join(f"{name}={usual}" for name, (_, usual) in packages.items())
            errors.append(
                HostError(
                    host,
                    f"{stage.name}: half upgraded: {_some(told)}",
                    f"have one version on all hosts: apt-get install {same} on {host}, or upgrade the others too",
                )
            )
    return errors


def _updated(one: str, other: str) -> bool:
    """Whether one is Debian's update of the other, such as 1:11.8.3-0+deb13u1 of 1:11.8.2-1."""
    return _release(one) == _release(other) and any(re.search(r"[+~]deb\d+u\d", each) for each in (one, other))


def _release(version: str) -> str:
    """Its first two numbers, where it has them."""
    found = re.match(r"(?:\d+:)?(\d+\.\d+)", version)
    return found[1] if found else version


def _some(names: Iterable[str]) -> str:
    names = list(names)
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
