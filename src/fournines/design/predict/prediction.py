"""The predicted yearly downtime of each user-visible service, and its causes.

A prediction is of the whole downtime. Its `own` is the cloud's own share: the same without site outages and operator
errors.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

from fournines.design.faulttree.importance import fussell_vesely
from fournines.design.faulttree.streams import YEAR_S, Exponential, Fixed, Stream
from fournines.design.predict import identity
from fournines.design.predict.analysis import Analysis, analyse
from fournines.design.predict.causes import Cause, causes, of_delays
from fournines.design.predict.delays import Delay, delays
from fournines.design.predict.failovers import Loss, losses
from fournines.design.predict.outages import outages
from fournines.design.predict.rates import OUTSIDE
from fournines.design.predict.remarks import remarks
from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud

if TYPE_CHECKING:
    from fournines.design.faulttree.downtime import Downtime

YEARS = 20_000
SHOWN_CUT_SETS = 20


@dataclass(frozen=True)
class Prediction:
    """The prediction for one user-visible service."""

    analysis: Analysis
    cloud: Cloud
    years: int = YEARS
    seed: int = 0
    own_only: bool = False
    """This is the `own` of another prediction."""

    @property
    def name(self) -> str:
        return self.analysis.visible.name

    @cached_property
    def losses(self) -> Sequence[Loss]:
        """The failovers that affect this service's clients."""
        return tuple(losses(self.analysis, self.cloud))

    @cached_property
    def delays(self) -> Sequence[Delay]:
        """Queues, waits for an operator, and the failovers after the loss of shared parts."""
        return delays(self.analysis, self.cloud, self.losses)

    @cached_property
    def own(self) -> Prediction:
        known = self.analysis.rates
        without = {**known, **{kind: replace(known[kind], counted=False) for kind in OUTSIDE}}
        return replace(self, analysis=replace(self.analysis, rates=without), own_only=True)

    @cached_property
    def keystone(self) -> Prediction | None:
        """Token issuance in the identity region, if this service needs it. Regions fail independently."""
        provider = self.cloud.identity
        if provider is None or not identity.depends(self.cloud, self.analysis.visible):
            return None
        tokens = _tokens(provider)
        return tokens.own if self.own_only else tokens

    @property
    def keystone_outages(self) -> Sequence[Stream]:
        if (other := self.keystone) is None:
            return ()
        named = (replace(each, name=f"{other.cloud.region}: {each.name}") for each in other.streams)
        return [identity.until_promotion(self.cloud, each) for each in named]

    @property
    def keystone_downtime_s(self) -> float:
        if self.cloud.keystone_pair:
            return math.fsum(each.per_year * each.mean_s for each in self.keystone_outages)
        return self.keystone.downtime_s if self.keystone else 0

    @property
    def delay_streams(self) -> Sequence[Stream]:
        return [Stream(each.what, each.per_year, each.mean_s, cause=each.kind) for each in self.delays]

    @cached_property
    def streams(self) -> Sequence[Stream]:
        """Every source of outages."""
        found = [*outages(self.analysis), *self.keystone_outages, *self.delay_streams]
        for loss in self.losses:
            what = f"{loss.service}: lost {loss.what}"
            yearly = loss.per_year * loss.share
            found.append(Stream(f"{what}, failover", yearly * loss.coverage, loss.seconds, Fixed()))
            failed = yearly * (1 - loss.coverage)
            found.append(Stream(f"{what}, failed failover", failed, loss.failed_seconds, Exponential()))
        return found

    @cached_property
    def downtime_s(self) -> float:
        """Mean seconds of downtime per year, computed analytically."""
        return min(YEAR_S, self.analysis.unavailability * YEAR_S + self.recovery_s + self.keystone_downtime_s)

    @property
    def recovery_s(self) -> float:
        """The part of `downtime_s` that passes in failovers and delays."""
        return math.fsum(each.yearly_s for each in (*self.losses, *self.delays))

    @property
    def availability(self) -> float:
        return 1 - self.downtime_s / YEAR_S

    @property
    def budget_s(self) -> float:
        """The error budget of the SLO, in seconds per year."""
        return (1 - self.cloud.sla) * YEAR_S

    @property
    def sla_met(self) -> bool:
        """Whether the mean downtime is within the error budget."""
        return self.downtime_s <= self.budget_s

    @cached_property
    def downtime(self) -> Downtime:
        """The distribution of yearly downtime, by Monte Carlo simulation."""
        # Imported lazily: checks never simulate, and numpy is slow to import.
        from fournines.design.faulttree.downtime import simulate

        return simulate(self.streams, self.budget_s, years=self.years, seed=self.seed)

    @cached_property
    def causes(self) -> Sequence[Cause]:
        """Largest first."""
        more = [*of_delays(self.delays)]
        if other := self.keystone:
            fix = f"improve token issuance there: nines predict {other.cloud.name}"
            more.append(Cause(f"Keystone in {other.cloud.region}", self.keystone_downtime_s, fix))
        return causes(self.analysis, self.losses, more)

    def as_json(self) -> dict[str, Any]:
        """A year has 365 days."""
        years = self.downtime
        return {
            "name": self.name,
            "availability": self.availability,
            "downtime_minutes_per_year": self.downtime_s / 60,
            "p_sla_met": years.p_met,
            "sla_met": self.sla_met,
            "sla": self.cloud.sla,
            "own": {
                "availability": self.own.availability,
                "downtime_minutes_per_year": self.own.downtime_s / 60,
                "sla_met": self.own.sla_met,
            },
            "p_sla_met_interval_95": list(years.interval_95),
            "p50_minutes": years.p50_s / 60,
            "p90_minutes": years.p90_s / 60,
            "p95_minutes": years.p95_s / 60,
            "unavailability_of_structure": self.analysis.unavailability,
            "outages_per_year": sum(stream.per_year for stream in self.streams),
            "simulated_years": years.years,
            "seed": years.seed,
            "cut_sets": [
                {"parts": list(found.events), "probability": found.probability}
                for found in self.analysis.likeliest(SHOWN_CUT_SETS)
            ],
            "causes": [self._cause_json(cause) for cause in self.causes],
        }

    @cached_property
    def importance(self) -> Mapping[Cause, tuple[float, float]]:
        """Cause -> (the highest Birnbaum importance of its parts, their joint Fussell-Vesely importance).

        Failovers and delays are omitted, since they are in no cut set.
        """
        birnbaum = self.analysis.importance.birnbaum
        found = [cause for cause in self.causes if cause.parts]
        shares = fussell_vesely(
            self.analysis.structure.cut_sets, [cause.parts for cause in found], self.analysis.probabilities
        )
        return {
            cause: (max(birnbaum[name] for name in cause.parts), share)
            for cause, share in zip(found, shares, strict=True)
        }

    def _cause_json(self, cause: Cause) -> dict[str, Any]:
        birnbaum, share = self.importance.get(cause, (None, None))
        return {
            "what": cause.what,
            "minutes_per_year": cause.yearly_s / 60,
            "fix": cause.fix,
            "birnbaum": birnbaum,
            "fussell_vesely": share,
        }


@per_cloud
def _tokens(cloud: Cloud) -> Prediction:
    return next(each for each in predict(cloud) if each.name == "token")


def attainable_sla(predictions: Iterable[Prediction]) -> float:
    """The highest SLO that all these services meet, as a fraction. Its unavailability is rounded up to two digits."""
    down = max((each.downtime_s / YEAR_S for each in predictions), default=0.0)
    if not down:
        return 1.0
    digits = 1 - math.floor(math.log10(down))
    return max(0.0, round(1 - math.ceil(down * 10**digits) / 10**digits, digits))


def predict(cloud: Cloud, *, years: int = YEARS, seed: int = 0) -> Iterator[Prediction]:
    """A prediction for each user-visible service that the cloud runs itself."""
    for analysis in analyse(cloud):
        yield Prediction(analysis, cloud, years, seed)


def as_json(cloud: Cloud, found: Iterable[Prediction]) -> dict[str, Any]:
    """The output of `nines predict --json`."""
    predictions = list(found)
    services = [each.as_json() for each in predictions]
    return {
        "cloud": cloud.name,
        "sla": cloud.sla,
        "services": services,
        "remarks": remarks(cloud),
        "sla_met": all(each["sla_met"] for each in services),
        "own_sla_met": all(each.own.sla_met for each in predictions),
        "attainable_sla": attainable_sla(predictions),
    }
