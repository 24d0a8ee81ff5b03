"""The outages expected from a drill, computed after the baseline and before the fault. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Any

from fournines.clients.prober.samples import Sample
from fournines.clients.probes import GUEST, Probe
from fournines.drills.bounds import Part, bound
from fournines.drills.faults import Fault
from fournines.drills.impact import classes
from fournines.model.budgets import budget, in_force
from fournines.model.cloud import Cloud
from fournines.model.columns import Letter
from fournines.model.evacuation import guests_per_host
from fournines.services.openstack.neutron.backend import distributes_floating_ips


@dataclass(frozen=True, slots=True)
class Expected:
    """One probe's timer bound and budget, in seconds."""

    probe: Probe
    bound_s: float | None
    """None: no timer bounds the outage, which may last until the heal."""
    budget_s: float | None
    """None: the fault class sets no limit."""

    def as_json(self) -> dict[str, Any]:
        return {
            "bound_s": None if self.bound_s is None else round(self.bound_s, 3),
            "budget_s": self.budget_s,
            "column": self.probe.column,
            "service": self.probe.service,
        }


@dataclass(frozen=True, slots=True)
class Forecast:
    """The expected outages of one drill."""

    hosts: tuple[str, ...]
    roles: tuple[str, ...]
    """The roles of these hosts, sorted."""
    probes: tuple[Expected, ...]
    letter: Letter
    """The fault's class on these hosts."""

    def as_json(self) -> dict[str, Any]:
        predicted = {each.probe.name: each.as_json() for each in self.probes}
        return {"hosts": list(self.hosts), "roles": list(self.roles), "letter": self.letter, "predicted": predicted}


def forecast(
    cloud: Cloud,
    fault: Fault,
    hosts: tuple[str, ...],
    lost: frozenset[Part],
    probes: Sequence[Probe],
    baseline: Iterable[Sample],
) -> Forecast:
    """The forecast for a fault that takes down `lost`, using the baseline's request latencies."""
    latencies: dict[str, list[float]] = {}
    for sample in baseline:
        if sample.ok:
            latencies.setdefault(sample.probe, []).append(sample.latency)
    letters = classes(fault, hosts, cloud)
    medians: Mapping[str, float] = {name: median(each) for name, each in latencies.items()}
    expected: list[Expected] = []
    for probe in probes:
        parts = affecting(lost, fault, probe, cloud)
        most = bound(cloud.timers, parts, probe, medians.get(probe.name, 0.0), guests_per_host(cloud))
        expected.append(
            Expected(
                probe,
                most if (fault.bounded and not fault.blocks) or not most else None,
                budget(letters, probe.columns, in_force(cloud)),
            )
        )
    roles = {role for name in hosts for role in cloud.host(name).roles}
    return Forecast(hosts, tuple(sorted(roles)), tuple(expected), fault.letter)


def affecting(lost: frozenset[Part], fault: Fault, probe: Probe, cloud: Cloud) -> frozenset[Part]:
    """The parts of `lost` that can affect the probe. Only an OVN gateway and a hang on its own are filtered.

    A hung API affects its own clients, and Keystone affects all of them through tokens. A hung queue consumer affects
    create and attach requests. Any other hung daemon serves its whole host, and so may affect every probe.
    """
    if probe.guest_endpoint == GUEST and distributes_floating_ips(cloud):
        lost -= {"gateway"}
    if lost != frozenset[Part]({"hung"}):
        return lost

    def affects(part: Fault) -> bool:
        if part.letter == "E":
            return bool({"create", "attach"} & {*probe.columns})
        placement = cloud.services.get(part.stops)
        return not (placement and placement.endpoints) or part.stops in ("keystone", probe.service)

    return lost if any(affects(part) for part, _ in fault.parts(())) else frozenset()
