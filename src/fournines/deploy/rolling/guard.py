"""Stops an operation once the cloud has a problem that it did not have when the operation first began."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field

from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.hosts import timeout_factor
from fournines.polling import Pacer

SETTLE_S = 300.0
"""How long a new problem may last after a batch."""
_POLL_S = 2.0
_SHOWN = 5


@dataclass(frozen=True, slots=True)
class Problem:
    code: str
    subject: str
    host: str
    """Empty if the whole service has it."""
    text: str = field(compare=False)

    @property
    def key(self) -> str:
        return f"{self.code}:{self.subject}:{self.host}"


def new_problems(now: Iterable[Problem], baseline: Collection[str], accepted: Collection[str]) -> list[Problem]:
    """Invariant: a problem is hidden only by one of the same code, subject and host, or by the operator.

    `baseline` holds keys. `accepted` holds CODE, CODE:SUBJECT or keys.
    """
    return [
        each
        for each in now
        if each.key not in baseline and {each.code, f"{each.code}:{each.subject}", each.key}.isdisjoint(accepted)
    ]


@dataclass(frozen=True, slots=True)
class Guard:
    problems: Callable[[str, Collection[str]], Iterable[Problem]]
    """The current problems in a scope; see `Phase.scope`. Also gets the hosts that have just changed."""
    accepted: Collection[str] = ()
    failing_probes: Callable[[], Sequence[str]] = tuple
    failed_requests: Callable[[], Sequence[str]] = tuple
    """Those of the probes since the last call."""
    tolerated: int = 0
    """Failed requests for each batch."""

    def judge(
        self, step: str, scope: str, hosts: Collection[str], baseline: Collection[str], emit: Observer, *, outage: bool
    ) -> None:
        """Raise NinesError if the cloud stays worse than the baseline. `outage`: failed requests were expected."""
        began, waited, pacer = time.monotonic(), False, Pacer(_POLL_S)
        remedy = "find the cause with nines status and nines logs; the same command then continues"
        while True:
            passed, failing = time.monotonic() - began, self.failing_probes()
            timed_out = passed >= SETTLE_S * timeout_factor()
            # An inspection would only load the hosts while their APIs are starting.
            now = () if failing and not timed_out else self.problems(scope, hosts)
            new = new_problems(now, baseline, self.accepted)
            if not (texts := [*dict.fromkeys(it.text for it in new), *(f"the probe {it} fails" for it in failing)]):
                break
            if timed_out:
                flags = " ".join(dict.fromkeys(f"--accept {each.code}:{each.subject}".rstrip(":") for each in new))
                remedy += f"; to go on regardless: {flags}" if flags else ""
                raise NinesError(f"stopped after {step}: {'; '.join(texts)}", remedy, code="ROLLOUT-STOPPED")
            emit(Event("wait", "guard", f"the end of: {'; '.join(texts)}", seconds=passed))
            waited = True
            pacer.sleep()
        if waited:
            emit(Event("done", "guard", "no new problem", seconds=time.monotonic() - began))
        if len(errors := self.failed_requests()) > self.tolerated and not outage:
            shown = ", ".join(sorted({*errors})[:_SHOWN])
            message = f"stopped after {step}: {len(errors)} probe requests failed ({shown})"
            raise NinesError(message, f"{remedy}, and --tolerate allows some", code="ROLLOUT-STOPPED")
