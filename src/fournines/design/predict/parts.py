"""The components of a cloud that fail independently: the basic events of its fault trees."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal

from fournines.design.predict.rates import Rate

Kind = Literal["host", "daemon", "disk", "rack", "feed", "switch", "group", "site", "operator", "condition"]

_RATES: Mapping[str, tuple[str, ...]] = {"host": ("hardware", "system"), "condition": ()}
"""Kind of part -> its rates, for kinds that do not use the rate of the same name."""


@dataclass(frozen=True, slots=True)
class Part:
    """One component or, with `kind` "group", the common-cause failure of a whole group."""

    name: str
    """Unique, and part of the JSON output: `host c1`, `galera on c1`, `feed a`, `all of galera at once`."""
    kind: Kind
    group: str
    """Its common-cause group, such as `galera`; empty if it has none. For a host, its roles: `control hosts`."""
    loc: tuple[str, ...]
    """The key path in the cloud file."""
    of: Kind | None = None
    """For a group: the kind of its members."""
    host: str = ""
    """The host that the part is or runs on."""
    hosts: frozenset[str] = frozenset()
    """For a group of hosts: their names. A host with several roles may be in several groups."""
    rate: str = ""
    """For a group of hosts: the one rate, `hardware` or `system`, whose common cause it is."""
    chance: Callable[[Mapping[str, Rate]], float] | None = None
    """For a condition, which is no failure and has no frequency: its probability under these rates."""

    @property
    def rate_key(self) -> Hashable:
        """Equal for parts with the same rates and the same shares of them."""
        return self.kind, self.of, bool(self.group), self.rate

    def unavailability(self, rates: Mapping[str, Rate]) -> float:
        """The fraction of time in which the part is down."""
        if self.chance:
            return self.chance(rates)
        shares = [self._share(rate) * rate.unavailability for rate in self.rates(rates)]
        return -math.expm1(sum(math.log1p(-share) if share < 1 else -math.inf for share in shares))

    def per_year(self, rates: Mapping[str, Rate]) -> float:
        """Failures per year."""
        return math.fsum(frequency for _, frequency in self.failures(rates))

    def failures(self, rates: Mapping[str, Rate]) -> Iterator[tuple[Rate, float]]:
        """Failures per year, for each of the part's rates."""
        return ((rate, self._share(rate) * rate.failures_per_year) for rate in self.rates(rates))

    def rates(self, rates: Mapping[str, Rate]) -> tuple[Rate, ...]:
        """The entries of `rates` that apply to this part."""
        kind = self.rate or self.of or self.kind
        return tuple(rates[name] for name in _RATES.get(kind, (kind,)))

    def _share(self, rate: Rate) -> float:
        """The fraction of the rate under the beta-factor model: beta for a group, 1 - beta for one of its members."""
        if not rate.counted:
            return 0.0
        if self.kind == "group":
            return rate.beta
        return 1 - rate.beta if self.group else 1.0


SITE = Part("the whole site", "site", "", ())
HUMAN_ERROR = Part("a human error that stops the cloud", "operator", "", ())
