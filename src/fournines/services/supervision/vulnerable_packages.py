"""The oldest safe version of OpenStack's packages, and security updates that have waited too long.

A deployment enforces the versions (`deploy/agent/minimum_versions.py`). Both are problems in `nines status`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.model.resources import File, MinimumVersion, Resource
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine
from fournines.services.openstack.patches.startup import startup_module
from fournines.services.render import periodic
from fournines.services.supervision.onhost.debian_versions import older

OVERDUE_DAYS = 14
"""Debian publishes security updates most weeks, so a new one is only a note."""
_PROGRAM = "/usr/local/lib/fournines/package_facts.py"


class Fix(NamedTuple):
    version: str
    flaws: str


FIXES = {
    "python3-keystone": Fix("2:27.0.0-3+deb13u6", "OSSA-2026-015, OSSA-2026-037, CVE-2026-90460"),
    "python3-keystonemiddleware": Fix("10.9.0-2+deb13u2", "OSSA-2026-050"),
    "python3-glance": Fix("2:30.0.0-3+deb13u4", "OSSA-2026-038, OSSN-0105"),
    "python3-nova": Fix("2:31.0.0-6+deb13u3", "OSSA-2026-002, OSSA-2026-022"),
    "python3-neutron": Fix("2:26.0.3-0+deb13u3", "OSSA-2026-021, OSSA-2026-032"),
    "python3-designate": Fix("1:20.0.0-2+deb13u1", "OSSA-2026-034"),
    "python3-aodh": Fix("20.0.0-2+deb13u2", "OSSA-2026-036"),
    "python3-oslo.messaging": Fix("16.1.0-3+deb13u1", "OSSN-0096"),
}
"""Only Python libraries of OpenStack's daemons: these can be replaced on all hosts at once, and restarted in turn."""


def resources(cloud: Cloud) -> Iterable[Resource]:
    """For every real host. A lab's hosts reach no mirror."""
    if not cloud.profile.operator_hosts:
        return
    for name, fix in FIXES.items():
        yield MinimumVersion(name=name, version=fix.version, loaded_with=startup_module(cloud))
    yield File(path=_PROGRAM, content=on_host("package_facts.py"))
    yield from periodic(
        "fournines-security-updates",
        "Record of pending security updates",
        "OnCalendar=daily",
        "RandomizedDelaySec=6h",
        needs=("After", "apt-daily.service"),
        service=[("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} --record"), ("Nice", "19")],
    )


def status_lines(cloud: Cloud, by_host: FactsByHost) -> Iterable[StatusLine]:
    """From the output of `onhost/package_facts.py`."""
    real = cloud.profile.operator_hosts
    remedy = "nines apply" if real else "nines down, remove the folder images from the state folder, then nines up"
    for name, fix in FIXES.items():
        hosts: defaultdict[str, list[str]] = defaultdict(list)
        for host, facts in by_host.items():
            if older(version := facts.get("versions", {}).get(name, fix.version), fix.version):
                hosts[version].append(host)
        for version, names in hosts.items():
            text = f"{some(names)}: {name} {version} is vulnerable; {fix.version} fixes {fix.flaws}: {remedy}"
            yield StatusLine(text, trouble=real, code="PACKAGE-VULNERABLE", subject=name, hosts=tuple(names))
    overdue = [
        (host, name, days)
        for host, facts in by_host.items()
        for name, days in facts.get("waiting", {}).items()
        if days >= OVERDUE_DAYS
    ]
    if overdue:
        late = tuple(dict.fromkeys(host for host, _, _ in overdue))
        packages = some(sorted({name for _, name, _ in overdue}))
        longest = max(days for _, _, days in overdue)
        text = f"{some(late)}: security updates of {packages} have been pending for up to {longest} days: nines update"
        yield StatusLine(text, trouble=True, code="UPDATES-OVERDUE", subject="updates", hosts=late)
