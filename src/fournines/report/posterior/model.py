"""The inputs of a prediction as plain data: each service's outage sources, takeovers and minimal cut sets.

A `kinds` field splits a frequency or an unavailability by the rates of the rates file: kind -> share, summing to 1.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from fournines.design.faulttree.streams import Stream
from fournines.model.columns import Column


@dataclass(frozen=True, slots=True)
class Takeover:
    """The failovers of one service, and their cost to one user-visible service."""

    service: str
    what: str
    """What fails: `hosts` or `daemons`."""
    per_year: float
    seconds: float
    """The timer bound of a successful takeover."""
    coverage: float
    """The predicted probability of success; 0 if the design has no automatic failover."""
    failed_seconds: float
    """Mean outage of a failed takeover."""
    share: float
    """The share of clients affected."""
    each: bool
    """Whether losing any member causes an outage, rather than only the active one."""
    members: frozenset[str]
    """Hosts of the service."""
    kinds: Mapping[str, float]

    @property
    def key(self) -> tuple[str, str]:
        """The same for all user-visible services that the takeover affects."""
        return self.service, self.what


@dataclass(frozen=True, slots=True)
class Cut:
    """A minimal cut set: the service is down when all of these parts are."""

    parts: tuple[str, ...]
    probability: float
    kinds: tuple[Mapping[str, float], ...]
    """One for each part."""
    hosts: frozenset[str]
    """The hosts that are down with these parts."""
    daemons: frozenset[tuple[str, str]]
    """(service, host) of the daemons that are down on running hosts."""
    drillable: bool
    """Whether taking down these hosts and daemons is equivalent to losing the parts."""


@dataclass(frozen=True, slots=True)
class Model:
    """One user-visible service."""

    name: str
    title: str
    column: Column
    budget_s: float
    """The downtime that the SLO allows in a year."""
    outages: tuple[Stream, ...]
    """Those that no drill measures: from too few parts being up, and the delays; see `fournines.design.predict`."""
    takeovers: tuple[Takeover, ...]
    cuts: tuple[Cut, ...]
    """Most likely first; a long list is truncated."""


@dataclass(frozen=True, slots=True)
class Design:
    """The prediction models of one cloud."""

    cloud: str
    models: tuple[Model, ...]
    roles: Mapping[str, frozenset[str]]
    """Host -> its roles."""
    failover: tuple[float, float, float]
    """Failover coverage from the rates file: mean, low, high."""
    failover_basis: str
