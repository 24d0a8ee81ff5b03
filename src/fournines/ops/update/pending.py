"""The updates and reboots that hosts are waiting for."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fournines.deploy.preflight import upstream_release
from fournines.deploy.transport import get_host, run_parallel
from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.ops.upgrade.releases import major, project_of
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.services import StatusLine, catalogue

_BRIEF_S = 20.0


@dataclass(frozen=True, slots=True, order=True)
class Update:
    name: str
    installed: str | None
    """None: a new package that an update needs."""
    version: str
    security: bool


@dataclass(frozen=True, slots=True)
class Pending:
    packages: Sequence[Update]
    reboot: bool
    phase: str
    """How far an unfinished update of the host has come; empty if there is none."""
    suites: Mapping[str, Sequence[str]] = field(default_factory=dict[str, Sequence[str]])
    """Package -> the apt suites that offer its update."""

    def __bool__(self) -> bool:
        return bool(self.packages or self.reboot or self.phase)


def ask(fleet: Fleet, host: str, *words: str, timeout: float = 3600) -> Any:
    """Run `onhost/package_updates.py`. Raises HostError."""
    # `status` asks often, and can do without the answer.
    command = (*["nice"] * (words[0] == "brief"), "python3", "-IS", "-", *words)
    return json.loads(run(get_host(fleet, host), command, stdin=on_host("package_updates.py"), timeout=timeout))


def pending(fleet: Fleet, hosts: Iterable[str]) -> dict[str, Pending]:
    """Refreshes the hosts' package lists. Raises HostError."""
    found = run_parallel({host: lambda h=host: ask(fleet, h, "list", timeout=600) for host in hosts})
    return {
        host: Pending([Update(**one) for one in each["packages"]], each["reboot"], each["phase"], each["suites"])
        for host, each in found.items()
    }


def refuse_new_releases(cloud: Cloud, found: Mapping[str, Pending]) -> None:
    """Raise NinesError if a service's package, or any from the suite of `site.openstack`, would get a new release.

    That is another major version of an OpenStack project or of oslo, or another minor version of anything else. Pure.
    """
    own = {name for service in cloud.services for name in catalogue()[service].packages}
    release = cloud.package_source.openstack
    for host, each in found.items():
        from_suite = {name for name, suites in each.suites.items() if release and {*suites} == {release.suite}}
        if new := [one for one in each.packages if (one.name in own or one.name in from_suite) and _new_release(one)]:
            remedy = f"use only Debian 13's apt sources on {host}"
            if new[0].name in from_suite:
                remedy = "the suite has moved on: run nines upgrade, or set site.openstack.mirror to a snapshot"
            changes = some([f"{one.name} would go from {one.installed} to {one.version}" for one in new])
            raise NinesError(
                f"{host}: {changes}, a new release",
                f"{remedy}, or run on {host}: apt-mark hold {' '.join(one.name for one in new)}",
                code="UPDATE-NEW-RELEASE",
            )


def _new_release(one: Update) -> bool:
    release = major if project_of(one.name) or one.name.startswith("python3-oslo.") else upstream_release
    return one.installed is not None and release(one.installed) != release(one.version)


def status_lines(fleet: Fleet) -> list[StatusLine]:
    """Lines for `nines status`."""

    def brief(host: str) -> Mapping[str, Any]:
        with contextlib.suppress(HostError, ValueError):
            return ask(fleet, host, "brief", timeout=_BRIEF_S)
        return {}

    said = dict(zip(fleet, parallel(brief, fleet), strict=True))
    lines = remarks_of(said)
    if unread := [host for host, each in said.items() if each.get("security") is None]:
        lines.append(StatusLine(f"{some(unread)}: pending updates are unknown", code="UPDATES-UNKNOWN"))
    return lines


def remarks_of(said: Mapping[str, Mapping[str, Any]]) -> list[StatusLine]:
    """Notes, not problems: Debian publishes security updates most weeks. Pure."""

    def having(key: str) -> str:
        return some([host for host, each in said.items() if each.get(key)])

    packages = some(sorted({name for each in said.values() for name in each.get("security") or ()}))
    lines = (
        (having("security"), f"security updates of {packages}: nines update", "UPDATES-SECURITY"),
        (having("reboot"), "a reboot is pending: nines update", "UPDATES-REBOOT"),
        (having("phase"), "an update has not finished: nines update", "UPDATE-UNFINISHED"),
        (having("upgrade"), "an upgrade has not finished: nines upgrade", "UPGRADE-UNFINISHED"),
    )
    return [StatusLine(f"{hosts}: {text}", code=code) for hosts, text, code in lines if hosts]
