"""The `rates` section of a cloud file: overrides of the failure and repair rates that `nines predict` uses."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field, field_validator, model_validator

from fournines.model.spec.base import Model

Hours = Annotated[float, Field(ge=0.01, le=1e9, allow_inf_nan=False)]
Fraction = Annotated[float, Field(ge=0, le=1, allow_inf_nan=False)]


def _ordered(bounds: tuple[float, float]) -> tuple[float, float]:
    if bounds[0] > bounds[1]:
        raise ValueError(f"the lower bound must come first: [{bounds[1]:g}, {bounds[0]:g}]")
    return bounds


_Frequency = Annotated[float, Field(ge=1e-6, le=1e6, allow_inf_nan=False)]
_Duration = Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)]


class Rate(Model):
    """Failure and repair rates of one kind of component. An omitted key keeps its default."""

    mttf_hours: Hours | None = None
    """Mean time to failure (MTTF), in hours. Give this or `per_year`, not both."""
    per_year: Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)] | None = None
    """Failures per year. Give this or `mttf_hours`, not both."""
    repair_hours: Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)] | None = None
    """Mean time to repair (MTTR), in hours, for failures that need an operator."""
    restart_seconds: Annotated[float, Field(ge=0, le=1e6, allow_inf_nan=False)] | None = None
    """Mean time to recover, in seconds, for failures that recover automatically."""
    coverage: Fraction | None = None
    """Fraction of failures that recover automatically, by restart or failover."""
    beta: Fraction | None = None
    """Common-cause fraction (beta factor): failures that hit all components of a group at once."""
    range: Annotated[tuple[_Frequency, _Frequency], AfterValidator(_ordered)] | None = None
    """Uncertainty range [low, high] of the failures per year; under `failover`, of `coverage`."""
    repair_range: Annotated[tuple[_Duration, _Duration], AfterValidator(_ordered)] | None = None
    """Uncertainty range [low, high] of `repair_hours`."""
    beta_range: Annotated[tuple[Fraction, Fraction], AfterValidator(_ordered)] | None = None
    """Uncertainty range [low, high] of `beta`."""
    counted: bool | None = None
    """Whether predictions include this kind of failure."""

    @model_validator(mode="after")
    def _one_rate(self) -> Rate:
        if self.mttf_hours is not None and self.per_year is not None:
            raise ValueError("give mttf_hours or per_year, not both")
        return self


class Takeover(Rate):
    """The probability that a failover succeeds (`coverage`), and an operator's response time (`repair_hours`). Only
    these two keys, their ranges and `counted` apply."""

    @field_validator("range")
    @classmethod
    def _range_is_a_fraction(cls, value: tuple[float, float] | None) -> tuple[float, float] | None:
        if value is not None and value[1] > 1:
            raise ValueError("for failovers this is the fraction that succeeds, at most 1")
        return value

    @field_validator("mttf_hours", "per_year", "restart_seconds", "beta", "beta_range")
    @classmethod
    def _not_for_failovers(cls, value: object) -> object:
        if value is not None:
            raise ValueError(
                "does not apply to failovers, whose rate follows from host and daemon failures; set coverage and "
                "repair_hours instead"
            )
        return value


class BmcRate(Model):
    """The hardware failures that take the host's BMC too."""

    beta: Fraction | None = None
    """Their fraction of all hardware failures."""
    beta_range: Annotated[tuple[Fraction, Fraction], AfterValidator(_ordered)] | None = None
    """Uncertainty range [low, high] of `beta`."""
    counted: bool | None = None
    """Whether predictions include them."""


class Rates(Model):
    """Failure rates by kind of component. The defaults and their sources are in fournines/design/predict/rates.yaml."""

    hardware: Rate | None = None
    """Hardware failures of a host."""
    system: Rate | None = None
    """Operating system failures of a host."""
    daemon: Rate | None = None
    """Failures of one service's daemons on one host."""
    disk: Rate | None = None
    """Failures of one disk."""
    rack: Rate | None = None
    """Failures of a whole rack, such as its PDU, breaker or cabling."""
    feed: Rate | None = None
    """Outages of one power feed, despite its UPS and generator."""
    switch: Rate | None = None
    """Failures of one top-of-rack switch."""
    failover: Takeover | None = None
    """The probability that a failover succeeds, and an operator's response time: to a failed failover, and wherever the
    cloud waits for `nines lost` or `nines promote`."""
    bmc: BmcRate | None = None
    """Hardware failures that take the host's BMC too, so that it cannot be fenced."""
    site: Rate | None = None
    """Outages of the whole site, until the cloud serves again. Not part of the cloud's own share."""
    operator: Rate | None = None
    """Major operator errors that take the cloud down. Not part of the cloud's own share."""
