"""`--alerts`: the fault is held until its alert reaches a receiver, which must also be told that it has cleared."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field

from fournines.drills.audits import Verdict
from fournines.drills.windows import LONGEST_S
from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.ops.alerts.client import Alerting, Delivery
from fournines.ops.alerts.rule import HOST_DOWN, Alert, alerts
from fournines.polling import attempts
from fournines.services import StatusLine

_NAME = "alerts"
_POLL_S, _CLEAR_S, _APPEAR_S = 5.0, 420.0, 45.0


@dataclass
class AlertAudit:
    cloud: Cloud
    alerting: Alerting
    status: Callable[[], Sequence[StatusLine]]
    """The lines of `nines status`, read from this machine."""
    observer: Observer
    _since: float = 0.0
    _expected: set[Alert] = field(default_factory=set[Alert])
    _delivered: Delivery | None = None
    _error: str = ""

    def hold(self, injected: float) -> None:
        """During the fault, which began at that monotonic time."""
        self._since = time.time() - (time.monotonic() - injected)
        try:
            for _ in attempts(LONGEST_S - (time.time() - self._since), _POLL_S):
                self._expected = self._expected or self._problems()
                codes = self._firing(self._expected)
                self._delivered = next((it for it in self._sent(self._since) if it.firing and it.code in codes), None)
                if self._delivered or (not self._expected and time.time() - self._since > _APPEAR_S):
                    return
                self.observer(Event("wait", _NAME, "a notification", seconds=time.time() - self._since))
            # systemd or Pacemaker may have repaired it.
            self._expected &= self._problems()
        except NinesError as error:
            self._error = error.message

    def verdict(self, *, harmless: bool) -> Verdict:
        """After the recovery. `harmless`: the fault may page only for a problem that `nines status` shows."""
        try:
            return Verdict(_NAME, "unknown", self._error) if self._error else self._judge(harmless)
        except NinesError as error:
            return Verdict(_NAME, "unknown", error.message)

    def _judge(self, harmless: bool) -> Verdict:
        if not (sent := self._delivered):
            if codes := sorted({each.code for each in self._expected}):
                return Verdict(_NAME, "fail", f"no receiver got {' or '.join(codes)} within {LONGEST_S:g} s")
            pages = self._pages()
            return Verdict(
                _NAME, "fail" if harmless and pages else "ok", f"no lasting problem; pages: {pages or 'none'}"
            )
        arrived = f"{sent.code} reached {sent.receiver} after {sent.at - self._since:.0f} s"
        own, last_firing = {each for each in self._expected if each.code == sent.code}, sent.at
        for waited in attempts(_CLEAR_S, _POLL_S):
            now = time.time()
            if self._firing(own):
                # Replicas resolve an alert some seconds apart.
                last_firing = max(sent.at, now - 2 * _POLL_S)
            elif any(it.code == sent.code and it.resolved and it.at > last_firing for it in self._sent(sent.at)):
                return Verdict(_NAME, "ok", f"{arrived}, and cleared; pages: {self._pages() or 'none'}")
            self.observer(Event("wait", _NAME, f"{sent.code} to clear", seconds=waited))
        return Verdict(_NAME, "fail", f"{arrived}, but did not clear within {_CLEAR_S:g} s of the recovery")

    def _problems(self) -> set[Alert]:
        """The pages that the status calls for, or else the tickets."""
        lines = self.status()
        found = alerts(self.cloud, lines, {host: "" for it in lines if it.code == HOST_DOWN for host in it.hosts}, ())
        return {each for each in found if each.severity == "page"} or {each for each in found if not each.cause}

    def _firing(self, wanted: Collection[Alert]) -> set[str]:
        """The codes of those that fire."""
        firing = {(it["code"], it["subject"], it["host"]) for it in self.alerting.overview().alerts if not it["cause"]}
        return {each.code for each in wanted if (each.code, each.subject, each.host) in firing}

    def _sent(self, since: float) -> list[Delivery]:
        return [each for each in self.alerting.deliveries(since) if each.code and not each.error]

    def _pages(self) -> str:
        return ", ".join(sorted({it.code for it in self._sent(self._since) if it.severity == "page" and it.firing}))
