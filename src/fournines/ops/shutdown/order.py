"""The order in which services stop. Pure."""

from __future__ import annotations

import graphlib
from collections.abc import Collection, Sequence

from fournines.deploy.stages import LAST
from fournines.model.cloud import Cloud
from fournines.model.resources import Unit
from fournines.model.steps import HostPart, Stage
from fournines.ops.facts import PACEMAKER
from fournines.services import implementing
from fournines.services.protocols import QuorumBased, Supervised

Wave = tuple[Stage, ...]
"""Stages that stop concurrently."""
_BALANCER = "haproxy"
_COMPUTE = "nova-compute"


def units(part: HostPart) -> list[str]:
    """The units that systemd runs for the member, in reverse start order. Pacemaker stops its own."""
    return [each.name for each in reversed(part.resources) if isinstance(each, Unit) and each.running]


def before_guests(cloud: Cloud, stages: Sequence[Stage]) -> list[Wave]:
    """Whatever would react to the shutdown, and then nova-compute.

    Nova must not see the guests stop: it then still has them as running, and starts exactly those at the next boot.
    """
    reacting = {each.name for each in implementing(cloud, Supervised) if each.stops_first}
    return [*waves(stages, reacting), *waves(stages, {_COMPUTE})]


def after_guests(cloud: Cloud, stages: Sequence[Stage]) -> list[Wave]:
    """The remaining services that hold state or are clients of one. Others, such as Open vSwitch, stop with their host.

    Invariants: a stage stops before each stage that it depends on, unless Pacemaker runs one of its units or it depends
    only on Pacemaker. Pacemaker stops after the APIs that systemd runs, and before all that its own resources need.
    """
    stopped = {stage.name for wave in before_guests(cloud, stages) for stage in wave}
    stateful = {each.name for each in implementing(cloud, QuorumBased)}
    wanted = (stateful | dependents(stages, stateful)) - stopped
    managed = {stage.name for stage in stages for part in stage.parts if any(map(_is_managed, part.resources))}
    apis = (dependents(stages, {_BALANCER}) & wanted) - managed
    cluster = wanted & {PACEMAKER}
    return [*waves(stages, apis), *waves(stages, cluster), *waves(stages, wanted - apis - cluster)]


def _is_managed(resource: object) -> bool:
    return isinstance(resource, Unit) and resource.managed


def dependents(stages: Sequence[Stage], names: Collection[str]) -> set[str]:
    """Direct and indirect."""
    found: set[str] = set()
    while more := {stage.name for stage in stages if {*stage.after} & {*names, *found}} - found:
        found |= more
    return found


def waves(stages: Sequence[Stage], names: Collection[str]) -> list[Wave]:
    """These stages, each after those that depend on it."""
    chosen = {stage.name: stage for stage in stages if stage.name in names and stage.name != LAST}
    order = graphlib.TopologicalSorter({name: dependents(stages, {name}) & chosen.keys() for name in chosen})
    order.prepare()
    found: list[Wave] = []
    while ready := sorted(order.get_ready()):
        found.append(tuple(chosen[name] for name in ready))
        order.done(*ready)
    return found
