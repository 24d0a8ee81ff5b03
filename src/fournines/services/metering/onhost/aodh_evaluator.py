"""Aodh's evaluator and notifier in one process, made safe for tenants.

    aodh_evaluator.py CONF WEBHOOKS PORT CURRENT

WEBHOOKS    an `outbound.rules_file`
PORT        of the local Prometheus
CURRENT     a query that has a result while that replica has the recent polls

Aodh 20 limits a query to the project of its own service user, or not at all, and posts to any address without a
timeout. Here a query sees the alarm's project, and a webhook cannot reach the cloud's internal networks.
"""

import logging
import os
import signal
import sys
import threading
from datetime import UTC, datetime, timedelta
from importlib import import_module
from types import SimpleNamespace
from typing import Any

import requests

from fournines.services.metering.onhost.alarm_rule import scoped
from fournines.services.openstack.common.onhost.outbound_guard import guard

_QUERY_S, _WEBHOOK_S = 5, 10
_UNKNOWN = "insufficient data"
_thread = threading.local()


def _query(port: int, query: str) -> list[Any]:
    """Raises ValueError if the query is to blame, and OSError if Prometheus is."""
    form = {"query": query, "timeout": _QUERY_S}
    answer = requests.post(f"http://127.0.0.1:{port}/api/v1/query", form, timeout=2 * _QUERY_S)
    if answer.status_code in (400, 422):
        raise ValueError(answer.json()["error"])
    answer.raise_for_status()
    data = answer.json()["data"]
    if data["resultType"] != "vector":
        raise ValueError(f"the query must return an instant vector, not a {data['resultType']}")
    return [SimpleNamespace(value=each["value"][1]) for each in data["result"]]


def _scope_queries(port: int) -> None:
    service = import_module("aodh.evaluator").AlarmEvaluationService
    prometheus = import_module("aodh.evaluator.prometheus")
    evaluate = service._evaluate_alarm

    def evaluate_alarm(self: Any, alarm: Any) -> None:
        _thread.project = alarm.project_id or ""
        evaluate(self, alarm)

    def metric_data(self: Any, query: str) -> list[Any]:
        try:
            return _query(port, scoped(query, _thread.project))
        except ValueError as error:
            raise prometheus.threshold.InsufficientDataError(str(error), []) from None

    service._evaluate_alarm = evaluate_alarm
    prometheus.PrometheusBase._get_metric_data = metric_data


def _prefer_current_replicas(port: int, current: str) -> None:
    """An evaluator whose replica lacks recent polls, as after a boot, takes only alarms that the others have left,
    or that have insufficient data anyway. Otherwise alarms would flap to that state."""
    service = import_module("aodh.evaluator").AlarmEvaluationService
    assigned = service._assigned_alarms

    def assigned_alarms(self: Any) -> list[Any]:
        alarms = assigned(self)
        if not alarms or _query(port, current):
            return alarms
        overdue = datetime.now(UTC) - timedelta(seconds=2 * self.conf.evaluator.evaluation_interval)
        return [
            each for each in alarms if each.state == _UNKNOWN or each.evaluate_timestamp.replace(tzinfo=UTC) < overdue
        ]

    service._assigned_alarms = assigned_alarms


def _guard_webhooks(rules: str) -> None:
    class Session(requests.Session):
        def get_redirect_target(self, resp: Any) -> None:
            """Redirects are not followed, and their bodies not read."""

        def request(self, *args: Any, **more: Any) -> requests.Response:
            more |= {"timeout": _WEBHOOK_S, "stream": True}
            with guard(rules), self, super().request(*args, **more) as response:
                return response

    rest: Any = import_module("aodh.notifier.rest")
    rest.requests = SimpleNamespace(Session=Session, adapters=rest.requests.adapters)


def main(path: str, webhooks: str, port: str, current: str) -> None:
    os.environ.update(PROMETHEUS_HOST="127.0.0.1", PROMETHEUS_PORT=port)
    conf = import_module("aodh.service").prepare_service([], [path])
    # It warns about Aodh's sort keys at every cycle.
    logging.getLogger("oslo_db.sqlalchemy.utils").setLevel(logging.ERROR)
    _scope_queries(int(port))
    _prefer_current_replicas(int(port), current)
    _guard_webhooks(webhooks)
    notifier = import_module("aodh.notifier").AlarmNotifierService(0, conf)
    evaluator = import_module("aodh.evaluator").AlarmEvaluationService(0, conf)
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda number, frame: stop.set())
    stop.wait()
    evaluator.terminate()
    notifier.terminate()


if __name__ == "__main__":
    main(*sys.argv[1:])
