"""Converts a cloud's predictions to the plain data of `model`."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import replace

from fournines.design.faulttree.cut_sets import CutSet
from fournines.design.predict.failovers import Loss
from fournines.design.predict.outages import outages
from fournines.design.predict.parts import Part
from fournines.design.predict.prediction import Prediction, predict
from fournines.design.predict.rates import Rate
from fournines.model.cloud import Cloud, Host
from fournines.report.posterior.model import Cut, Design, Model, Takeover

CUTS = 200
"""This many of each service's most likely cut sets determine how its outages scale with the failure rates."""
_HOST_KINDS = frozenset({"host", "rack", "feed", "switch"})
"""Kinds of parts whose failure takes hosts down."""


def design(cloud: Cloud) -> Design:
    """Runs no simulation. Raises NinesError if the cloud is too large for an exact prediction."""
    found = list(predict(cloud))
    rate = found[0].analysis.rates["failover"] if found else None
    return Design(
        cloud.name,
        tuple(_model(each) for each in found),
        {host.name: frozenset(host.roles) for host in cloud.hosts},
        (rate.coverage, *rate.range) if rate else (0.0, 0.0, 0.0),
        rate.basis if rate else "",
    )


def _model(prediction: Prediction) -> Model:
    analysis, cloud = prediction.analysis, prediction.cloud
    parts = analysis.structure.parts
    kinds = _Kinds(analysis.rates, Part.unavailability)
    return Model(
        prediction.name,
        analysis.visible.title,
        analysis.visible.column,
        prediction.budget_s,
        (*outages(analysis), *prediction.keystone_outages, *prediction.delay_streams),
        tuple(_takeover(loss, prediction) for loss in prediction.losses),
        tuple(_cut(found, parts, cloud, kinds) for found in analysis.likeliest(CUTS)),
    )


class _Kinds:
    """Splits a part's metric, such as its unavailability, by kind of failure rate."""

    def __init__(self, rates: Mapping[str, Rate], metric: Callable[[Part, Mapping[str, Rate]], float]) -> None:
        self.rates, self.metric = rates, metric
        self.off = {kind: replace(rate, counted=False) for kind, rate in rates.items()}
        self.cache: dict[Hashable, Mapping[str, float]] = {}

    def of(self, part: Part) -> Mapping[str, float]:
        """Kind of rate -> the part's metric with only that rate enabled. The same for all parts of a kind."""
        key = part.rate_key
        if key not in self.cache:
            self.cache[key] = {
                rate.kind: self.metric(part, {**self.off, rate.kind: rate}) for rate in part.rates(self.rates)
            }
        return self.cache[key]


def _shares(found: Iterable[Mapping[str, float]]) -> Mapping[str, float]:
    sums: dict[str, float] = {}
    for each in found:
        for kind, value in each.items():
            sums[kind] = sums.get(kind, 0.0) + value
    total = sum(sums.values())
    return {kind: value / total for kind, value in sorted(sums.items()) if value} if total else {}


def _takeover(loss: Loss, prediction: Prediction) -> Takeover:
    analysis = prediction.analysis
    placement = next(each for each in analysis.structure.dependencies if each.name == loss.service)
    parts, kinds = analysis.structure.parts, _Kinds(analysis.rates, Part.per_year)
    lost = {
        name: parts[name]
        for names in analysis.structure.members[loss.service]
        for name in names
        if name in parts and (parts[name].kind == "host") == (loss.what == "hosts")
    }
    return Takeover(
        loss.service,
        loss.what,
        loss.per_year,
        loss.seconds,
        loss.coverage,
        loss.failed_seconds,
        loss.share,
        placement.failover is not None and placement.failover.of == "each",
        frozenset(host.name for host in placement.hosts),
        _shares(kinds.of(part) for part in lost.values()),
    )


def _cut(found: CutSet, parts: Mapping[str, Part], cloud: Cloud, kinds: _Kinds) -> Cut:
    own = [parts[name] for name in found.events if not parts[name].chance]
    down = frozenset(host.name for host in cloud.hosts if _is_down(host, own, parts))
    daemons = frozenset(
        (part.loc[-1], each.host)
        for part in own
        if "daemon" in (part.kind, part.of)
        for each in (parts.values() if part.kind == "group" else [part])
        if each.kind == "daemon" and each.loc == part.loc
    )
    return Cut(
        tuple(part.name for part in own),
        found.probability,
        tuple(_shares([kinds.of(part)]) for part in own),
        down,
        frozenset((service, host) for service, host in daemons if host not in down),
        all("daemon" in (part.kind, part.of) or _HOST_KINDS & {part.kind, part.of} for part in own),
    )


def _is_down(host: Host, lost: Sequence[Part], parts: Mapping[str, Part]) -> bool:
    """Whether the host is down with these parts: itself, its rack, its whole group, or all its feeds or switches."""
    gone = {part.name for part in lost}
    groups = {(part.of, part.group) for part in lost if part.kind == "group"}
    mine = parts.get(f"host {host.name}")
    return (
        f"host {host.name}" in gone
        or f"rack {host.rack}" in gone
        or (mine is not None and any(host.name in part.hosts for part in lost))
        or any(
            own and (all(f"{kind} {name}" in gone for name in own) or any(of == kind for of, _ in groups))
            for kind, own in (("feed", host.feeds), ("switch", host.switches))
        )
    )
