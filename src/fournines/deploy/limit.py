"""`--limit`: change only some hosts, such as a canary or one rack.

The desired state is still that of the whole cloud. Other hosts are only read, and only where safety needs it: for the
health of a restarting member's peers, for obstacles, and for steps that the selected hosts rely on.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from dataclasses import replace
from fnmatch import fnmatchcase

from fournines.deploy import base
from fournines.deploy.gather import gather, steps_of
from fournines.deploy.skip_hosts import stages_without
from fournines.deploy.stages import LAST
from fournines.errors import NinesError
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud, Host
from fournines.model.spec.problems import suggest
from fournines.model.steps import HostPart, Stage

_SYNTAX = "give host names, patterns such as 'cmp1*' or 'cmp[101-120]', role=ROLE, rack=RACK, zone=ZONE or cell=CELL"
_RANGE = re.compile(r"(.*)\[([0-9]{1,9})-([0-9]{1,9})\](.*)")


def select(cloud: Cloud, limits: Iterable[str]) -> frozenset[str]:
    """The hosts that match any of the comma-separated patterns. Raises NinesError for one that matches none."""
    labels = {host.name: _labels(cloud, host) for host in cloud.hosts}
    found: set[str] = set()
    for pattern in (each.strip() for limit in limits for each in limit.split(",")):
        candidates = labels if "=" in pattern else {name: [name] for name in labels}
        wanted = pattern if "=" in pattern else pattern.lower()
        matching = {name for name, own in candidates.items() if any(_matches(each, wanted) for each in own)}
        if not matching:
            near = suggest(pattern, sorted({*labels, *(each for own in labels.values() for each in own)}))
            raise NinesError(f"--limit {pattern!r} matches no host of {cloud.name}{near}", _SYNTAX, code="HOST-UNKNOWN")
        found |= matching
    return frozenset(found)


def _labels(cloud: Cloud, host: Host) -> list[str]:
    cell = host.cell or (cloud.cell if "compute" in host.roles else None)
    values = [("rack", host.rack), ("zone", host.zone), ("cell", cell), *(("role", role) for role in host.roles)]
    return [f"{key}={value}" for key, value in values if value]


def _matches(text: str, pattern: str) -> bool:
    """A range is numeric, as in the cloud file."""
    if not (ranged := _RANGE.fullmatch(pattern)):
        return fnmatchcase(text, pattern.replace("[", "[[]"))
    before, first, last, after = ranged.groups()
    found = re.fullmatch(f"{re.escape(before)}([0-9]+){re.escape(after)}", text)
    return found is not None and int(first) <= int(found[1]) <= int(last)


def limited(cloud: Cloud, stages: tuple[Stage, ...], fleet: Fleet, names: Collection[str]) -> tuple[Stage, ...]:
    """The stages that change only these hosts. Raises NinesError if they need a change on others, and HostError."""
    present = {part.host for stage in stages for part in stage.parts}
    if present <= {*names}:
        return stages
    if present.isdisjoint(names):
        raise NinesError("--without skips every host of --limit", "remove one of the two", code="DEPLOY-LIMIT-REFUSED")
    shared = {host.name for host in cloud.hosts if not host.compute_only} & present
    _refuse_incomplete(stages, fleet, present.intersection(names), shared)
    kept = stages_without(stages, present.difference(names))
    return tuple(_guarded(stage, own, names, shared) for stage, own in zip(stages, kept, strict=True))


def _guarded(stage: Stage, own: Stage, names: Collection[str], shared: Collection[str]) -> Stage:
    """`own`, which has only the selected hosts, with the checks on the hosts that others depend on."""
    parts = {part.host: part for part in own.parts}
    if any(host in shared for host in parts):
        for part in stage.parts:
            if part.host in shared and part.health:
                parts.setdefault(part.host, HostPart(host=part.host, resources=(), health=part.health_check))
    obstacles = [
        each for each in stage.preflight_checks if each.host in names or (each.host in shared and not each.advisory)
    ]
    # An obstacle is evaluated only on a host that has a part.
    for host in (each.host for each in obstacles if each.host in shared):
        parts.setdefault(host, HostPart(host=host, resources=(), health=None))
    # The last steps retire disks and members, in a sequence over many hosts.
    steps = () if stage.name == LAST else own.steps
    return replace(own, parts=tuple(parts.values()), steps=steps, preflight_checks=tuple(obstacles))


def _refuse_incomplete(
    stages: tuple[Stage, ...], fleet: Fleet, names: Collection[str], shared: Collection[str]
) -> None:
    touched = [stage for stage in stages if any(part.host in names for part in stage.parts)]
    elsewhere = tuple(
        Stage(
            name=stage.name,
            after=(),
            parts=tuple(HostPart(host=name, resources=(), health=None) for name in sorted(names)),
            steps=tuple(
                step
                for step in (() if stage.name in (base.NAME, LAST) else stage.steps)
                if step.host in shared and step.host not in names and not step.advisory
            ),
        )
        for stage in touched
    )
    states = gather(elsewhere, fleet)
    problems = [
        f"{name} is new, and the other hosts' firewalls must admit it"
        for name in sorted(names)
        if not states[name].deployed
    ] or [
        f"{stage}: the step '{step.name}' is pending on {step.host}"
        for index, (stage, step) in enumerate(steps_of(elsewhere))
        if not states[step.host].done[index].ok
    ]
    if problems:
        more = f" (and {len(problems) - 1} more)" if len(problems) > 1 else ""
        message = f"--limit leaves out hosts that this change needs: {problems[0]}{more}"
        raise NinesError(message, "run it without --limit", code="DEPLOY-LIMIT-REFUSED")
