"""The verdicts of `nines drill --alerts`."""

import time
from unittest.mock import Mock

import pytest
import views

from fournines.drills import alerts
from fournines.events import silent
from fournines.ops.alerts.client import Delivery, Overview
from fournines.services import StatusLine

CODE = "HOST-UNREACHABLE"
DOWN = [StatusLine("", trouble=True, code=CODE, hosts=("c1",))]


@pytest.mark.parametrize(
    ("lines", "host", "error", "clears", "verdict"),
    [
        (DOWN, "c1", "", True, "ok"),
        (DOWN, "c2", "", True, "fail"),
        (DOWN, "c1", "connection refused", True, "fail"),
        (DOWN, "c1", "", False, "fail"),
        ([], "c1", "", True, "fail"),
    ],
)
def test_the_right_alert_must_arrive_and_clear(monkeypatch, lines, host, error, clears, verdict):
    monkeypatch.setattr(alerts, "attempts", lambda *_: range(2))
    firing = [{"code": CODE, "subject": "", "host": host, "cause": ""}]
    sent = [Delivery(time.time() + 40, "oncall", "webhook", CODE, "page", error, True, False)]
    audit = alerts.AlertAudit(
        views.cloud(), Mock(overview=lambda: Overview(firing, {}), deliveries=lambda _: sent), lambda: lines, silent
    )
    audit.hold(time.monotonic())
    firing.clear()
    sent.append(Delivery(time.time() + 90, "oncall", "webhook", CODE, "page", "", not clears, clears))
    assert audit.verdict(harmless=not lines).verdict == verdict
