"""Finds every problem that blocks an apply, and reports them together before anything is written.

These are: unreachable hosts, hosts built from another state folder, a wrong host name, interface, route or clock, a
full disk, mixed package versions, a disk with foreign data, a BMC that cannot fence, and the obstacles that services
declare. All but the BMC checks use the state that a plan gathers anyway.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from fournines.deploy import base
from fournines.deploy.gather import HostState, gather_reachable
from fournines.deploy.transport import combine_errors, run_parallel
from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet
from fournines.hosts.ssh import BmcSshHost
from fournines.model.resources import Package
from fournines.model.steps import Stage
from fournines.services.instance_ha.onhost.instance_ha_guests import SKEW_S
from fournines.services.tls import CA_FILE_PREFIX
from fournines.state.masking import mask

MAX_CLOCK_SKEW = 5.0
"""Seconds. A service counts as down 15 s after its last report, which is timestamped by the reporting host."""
MIN_FREE_BYTES = 64 << 20
"""No daemon runs for long with less: journals and logs alone take this much."""
MIN_FREE_INODES = 1000
BMC_TIMEOUT = 15.0
"""Seconds for one request. A dead BMC delays every plan by this long."""

BmcChecks = Mapping[str, Callable[[], None]]
"""Host -> a function that raises HostError if the host's BMC could not fence it."""


def preflight(
    stages: tuple[Stage, ...], fleet: Fleet, bmcs: BmcChecks | None = None
) -> tuple[dict[str, HostState], tuple[str, ...]]:
    """Gather and check all hosts. Returns their states, and warnings.

    NTP and BMC problems are only warnings on deployed hosts: their cause is outside the cloud, and must not block
    changes. Raises one NinesError that lists every other problem, with its host, service and remedy.
    """
    with ThreadPoolExecutor(1) as pool:
        bmc_errors = pool.submit(_bmc_errors, bmcs or {})
        states, unreachable = gather_reachable(stages, fleet)
        advisory = [*bmc_errors.result(), *_advisory(states)]
    # Report this alone: with the wrong secrets everything else differs too, and disks look foreign.
    raise_if_any(_built_elsewhere(states))
    deployed = {host for host, state in states.items() if state.deployed}
    raise_if_any(
        [
            *unreachable,
            *clock_skew_errors({host: state.clock_off for host, state in states.items()}),
            *_full_disks(states),
            *_refused(states),
            *_blocking(states),
            *(error for error in advisory if error.host not in deployed),
            *mixed_versions(stages, {host: state.versions for host, state in states.items()}),
        ]
    )
    warnings = ["; ".join(filter(None, (error.message, error.remedy))) for error in advisory]
    return states, (*warnings, *(each for stage in stages for each in stage.warnings))


def bmc_checks(fleet: Fleet, without: Collection[str] = ()) -> BmcChecks:
    """For each real host with a BMC, a check that its account may control the power."""
    return {
        name: replace(host.bmc, timeout=BMC_TIMEOUT).check_privileges
        for name, host in fleet.items()
        if isinstance(host, BmcSshHost) and name not in without
    }


def _bmc_errors(bmcs: BmcChecks) -> list[HostError]:
    def attempt(host: str) -> HostError | None:
        try:
            bmcs[host]()
        except HostError as error:
            return HostError(host, mask(error.message.removeprefix(f"{host}: ")), error.remedy, code=error.code)
        return None

    return [error for error in run_parallel({host: lambda h=host: attempt(h) for host in bmcs}).values() if error]


def raise_if_any(errors: list[NinesError]) -> None:
    """Raise the errors, if there are any, as one."""
    if errors:
        raise combine_errors(errors)


def _built_elsewhere(states: Mapping[str, HostState]) -> list[NinesError]:
    """Hosts that trust a different CA under this cloud's name. A rotation only adds a CA, or only removes one."""
    errors: list[NinesError] = []
    for host, state in states.items():
        for change in state.changes:
            signs = {*re.findall(r"^([+-])[A-Za-z0-9+/=]{64}$", change.diff, re.M)}
            if not change.subject.startswith(CA_FILE_PREFIX) or signs != {"+", "-"}:
                continue
            cloud = change.subject.removeprefix(CA_FILE_PREFIX).removesuffix(".crt")
            errors.append(
                HostError(
                    host,
                    "this host was built from another state folder: applying this folder's keys and passwords would "
                    "break authentication between services and take the cloud down",
                    f"run nines where the cloud was built, or restore {cloud}/vault in the state folder "
                    "($NINES_STATE): move it away, then run nines restore --vault --key FILE. "
                    "To rebuild the cloud and lose all its data: reinstall its hosts "
                    f"(a lab: nines down). If its CA was replaced on purpose: remove {change.subject} on each host",
                    code="PREFLIGHT-STATE-MISMATCH",
                )
            )
    return errors


def clock_skew_errors(off: Mapping[str, float]) -> list[NinesError]:
    """Errors for skewed clocks. `off`: host -> seconds that its clock is ahead of this machine's."""
    # Instance HA tolerates less between hosts. That is measurable only if this machine agrees with most of them.
    limit = SKEW_S if 2 * sum(abs(by) < 0.5 for by in off.values()) > len(off) else MAX_CLOCK_SKEW
    wrong = {host: by for host, by in off.items() if abs(by) > limit}
    if len(off) > 1 and len(wrong) == len(off) and max(off.values()) - min(off.values()) <= MAX_CLOCK_SKEW:
        by = -sum(off.values()) / len(off)
        return [
            NinesError(
                f"this machine's clock is {_seconds(by)} all hosts: they may reject the certificates that it issues",
                "synchronize it: timedatectl set-ntp true",
                code="CLOCK-SKEW-LOCAL",
            )
        ]
    return [
        HostError(
            host,
            f"clock is {_seconds(by)} this machine's: other hosts would reject its tokens and certificates, "
            "and count its services as down",
            f"synchronize it with NTP: apt-get install chrony on {host}",
            code="CLOCK-SKEW",
        )
        for host, by in wrong.items()
    ]


def _seconds(by: float) -> str:
    return f"{abs(by):.0f} s {'ahead of' if by > 0 else 'behind'}"


def _full_disks(states: Mapping[str, HostState]) -> list[NinesError]:
    errors: list[NinesError] = []
    for host, state in states.items():
        for space in state.free_space:
            what = f"{space.bytes >> 20} MiB" if space.bytes < MIN_FREE_BYTES else ""
            if not what and space.inodes is not None and space.inodes < MIN_FREE_INODES:
                what = f"{space.inodes} inodes"
            if what:
                errors.append(
                    HostError(
                        host,
                        f"the disk is full: {what} free in {space.path}, used by {_first_three(space.services)}",
                        f"free at least {MIN_FREE_BYTES >> 20} MiB and {MIN_FREE_INODES} inodes in {space.path}, "
                        "then run nines again",
                        code="DEPLOY-DISK-FULL",
                    )
                )
    return errors


def _refused(states: Mapping[str, HostState]) -> list[NinesError]:
    """Resources that the agent refuses to change, such as a disk with foreign data."""
    errors: list[NinesError] = []
    for host, state in states.items():
        for change in state.changes:
            if change.action == "refuse" and change.kind == "identity":
                errors.append(HostError(host, *change.diff.split("\n", 1), code=change.code))
            elif change.action == "refuse":
                remedy = f"correct hosts.{host}.disks in the cloud file, or the disk on {host}"
                message = f"{change.service}: {change.subject}: {change.diff}"
                errors.append(HostError(host, message, remedy, code=change.code))
    return errors


def _advisory(states: Mapping[str, HostState]) -> list[HostError]:
    """Advisory obstacles. The base stage's only one is the clock."""
    return [
        HostError(
            host,
            output.strip(),
            obstacle.remedy,
            code="CLOCK-UNSYNCHRONIZED" if stage == base.NAME else "PREFLIGHT-BLOCKED",
        )
        for host, state in states.items()
        for stage, obstacle, output in state.preflight_checks
        if obstacle.advisory
    ]


def _blocking(states: Mapping[str, HostState]) -> list[NinesError]:
    """Blocking obstacles. The errors name no host, since several hosts may report the same one."""
    return [
        NinesError(f"{service}: {line}", obstacle.remedy, code="PREFLIGHT-BLOCKED")
        for state in states.values()
        for service, obstacle, output in state.preflight_checks
        if not obstacle.advisory
        for line in output.splitlines()
    ]


def mixed_versions(stages: Iterable[Stage], installed: Mapping[str, Mapping[str, str]]) -> list[NinesError]:
    """Members whose package versions differ from the rest of their service. `installed`: host -> package -> version.

    Debian's stable updates may be mixed: a new or replacement host gets the current ones, and the archive no longer
    has the older ones.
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
                if version != usual[0][0] and not _is_stable_update(version, usual[0][0]):
                    odd.setdefault(host, {})[name] = version, usual[0][0]
        for host, packages in odd.items():
            details = [f"{name} {version} (others: {usual})" for name, (version, usual) in packages.items()]
            same = " ".join(f"{name}={usual}" for name, (_, usual) in packages.items())
            errors.append(
                HostError(
                    host,
                    f"{stage.name}: mixed package versions: {_first_three(details)}",
                    f"use one version on all hosts: apt-get install {same} on {host}, or upgrade the others too; "
                    "after an interrupted nines upgrade, run that again",
                    code="PREFLIGHT-MIXED-VERSIONS",
                )
            )
    return errors


def _is_stable_update(one: str, other: str) -> bool:
    """Whether one is a Debian stable update of the other, as 1:11.8.3-0+deb13u1 is of 1:11.8.2-1."""
    return upstream_release(one) == upstream_release(other) and any(
        re.search(r"[+~]deb\d+u\d", each) for each in (one, other)
    )


def upstream_release(version: str) -> str:
    """The major version, with the minor one if there is one. Never Debian's epoch or revision."""
    found = re.match(r"(?:\d+:)?(\d+(?:\.\d+)?)", version)
    return found[1] if found else version


def _first_three(names: Iterable[str]) -> str:
    names = list(names)
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
