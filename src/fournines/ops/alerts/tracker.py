"""Follows problems from one round of checks to the next, and decides which of them fire. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from fournines.model.cloud import Cloud
from fournines.ops.alerts.rule import HOST_DOWN, Alert, alerts
from fournines.services import StatusLine


@dataclass
class Tracker:
    """Times are monotonic."""

    firing: set[Alert] = field(default_factory=set[Alert])
    pending: set[Alert] = field(default_factory=set[Alert])
    last_down: dict[str, float] = field(default_factory=dict[str, float])
    """Host that is down or still recovering -> when it was last down."""
    _since: dict[Alert, float] = field(default_factory=dict[Alert, float])

    def update(
        self,
        cloud: Cloud,
        lines: Sequence[StatusLine],
        *,
        silent: Mapping[str, float],
        drained: Collection[str],
        during: tuple[float, float],
        pending_s: float,
    ) -> None:
        """Take a round's lines. `silent`: unreachable host -> since when. `during`: the round's start and end.

        A problem fires once a round that began `pending_s` after its first sighting still has it. A returning host
        keeps its one alert until it has no problem, or has had the time to start.
        """
        began, ended = during
        troubled = {host for line in lines if line.trouble for host in line.hosts}
        deadline = ended - cloud.timers.member_start
        self.last_down = {host: at for host, at in self.last_down.items() if host in troubled and at > deadline}
        self.last_down |= dict.fromkeys(silent, ended)
        down = {host: f"{host} is back, but not yet healthy" for host in self.last_down}
        down |= {host: line.text for line in lines if line.code == HOST_DOWN for host in line.hosts}
        found = alerts(cloud, lines, down, drained)
        self._since = {each: self._since.get(each, ended) for each in found}
        self.firing = {
            each
            for each in found
            if each in self.firing
            or each.cause
            or began - self._since[each] >= pending_s
            or (each.code == HOST_DOWN and ended - silent.get(each.host, ended) >= pending_s)
        }
        self.pending = found - self.firing
