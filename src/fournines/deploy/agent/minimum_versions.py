"""Keeps vulnerable versions of packages off a host: upgrades those that it has, and refuses to install others."""

from __future__ import annotations

import contextlib
import os
import re

from fournines.deploy.agent import apt_output, programs
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.machine import Data, Machine, Refusal
from fournines.deploy.agent.packages import versions
from fournines.deploy.agent.units import restamp
from fournines.services.supervision.onhost.debian_versions import major, older

KIND = "minimum-version"
_PLANNED = re.compile(r"^Inst (\S+) (?:\[\S+\] )?\((\S+) ", re.M)
_PLAN_TIMEOUT_S = 300


def minimums(resources: list[Data]) -> dict[str, str]:
    """Package -> its oldest safe version."""
    return {each["name"]: each["version"] for each in resources if each["kind"] == KIND}


def outdated(resources: list[Data]) -> dict[str, str]:
    """Package -> installed version, for those to upgrade. One that the operator holds stays as it is."""
    wanted = minimums(resources)
    found = {name: version for name, version in versions(list(wanted)).items() if older(version, wanted[name])}
    held = programs.execute(["apt-mark", "showhold"]).out.split() if found else []
    return {name: version for name, version in found.items() if name not in held}


def loaders(resources: list[Data], packages: dict[str, str]) -> set[str]:
    """The files that are read by every unit which may have loaded one of these packages."""
    return {each["loaded_with"] for each in resources if each["kind"] == KIND and each["name"] in packages}


def mark_stale(machine: Machine, resources: list[Data], packages: dict[str, str], channel: Channel) -> None:
    """Must precede the upgrade: afterwards nothing else shows that a daemon runs the old code."""
    paths = loaders(resources, packages)
    units = [each["name"] for each in resources if each["kind"] == "unit" and paths.intersection(each["reads"])]
    if units:
        restamp(machine, channel, dict.fromkeys(units))
    # Units that Pacemaker starts go by the file's time.
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            os.utime(machine.at(path))


def refuse_vulnerable(resources: list[Data], packages: dict[str, str], install: list[str]) -> None:
    """Raise Refusal unless the apt command `install` brings only safe versions, and upgrades these packages."""
    wanted = minimums(resources)
    if not wanted:
        return
    plan = programs.execute([install[0], "--simulate", *install[1:]], timeout=_PLAN_TIMEOUT_S)
    if plan.exit is None:
        message = f"apt-get --simulate install timed out after {_PLAN_TIMEOUT_S} s"
        raise Refusal(message, "run nines again", code="APT-INSTALL-FAILED")
    if plan.exit != 0:
        # The installation fails in the same way, and explains it.
        return
    offered = {**packages, **dict(_PLANNED.findall(plan.out))}
    vulnerable = [name for name in wanted if name in offered and older(offered[name], wanted[name])]
    if vulnerable:
        details = ", ".join(f"{name} {offered[name]} (fixed in {wanted[name]})" for name in vulnerable)
        remedy = "update the mirror, with Debian's security archive, then run nines again"
        if packages.keys() >= set(vulnerable):
            remedy += f"; to apply other changes first, run on the host: apt-mark hold {' '.join(vulnerable)}"
        raise Refusal(f"apt offers only vulnerable versions: {details}", remedy, code="APT-VULNERABLE")
    if packages and (removed := re.findall(r"^Remv (\S+)", plan.out, re.M)):
        message = f"the security update of {', '.join(packages)} would remove {', '.join(removed)}"
        raise Refusal(message, apt_output.SOURCES_REMEDY, code="APT-DEPENDENCIES")
    for name, installed in packages.items():
        if major(offered[name]) != major(installed):
            message = f"the security update of {name} would go from {installed} to {offered[name]}, a new release"
            raise Refusal(message, apt_output.SOURCES_REMEDY, code="APT-SOURCES")
