"""Aodh: an alarm fires on a sample that Ceilometer has polled and Prometheus has stored."""

from __future__ import annotations

import time
from typing import Any

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want

# Every project has this series, so a count of one also shows that the alarm sees no other project.
_RULE = {"query": "count(max by (project) (ceilometer_project_info))", "comparison_operator": "eq", "threshold": 1}


class Aodh(Trip):
    name = "aodh"

    def clean(self, at: Client) -> None:
        for alarm in _call(at, "GET", f"?q.field=name&q.op=eq&q.value={NAME}").json():
            _call(at, "DELETE", f"/{alarm['alarm_id']}")

    def go(self, at: Client) -> str:
        alarm = _call(at, "POST", json={"name": NAME, "type": "prometheus", "prometheus_rule": _RULE}).json()

        def fired() -> bool:
            time.sleep(1)
            state = _call(at, "GET", f"/{alarm['alarm_id']}/state").json()
            want(state != "ok", "an alarm sees the samples of other projects")
            return state == "alarm"

        at.wait(fired, "an alarm to fire on Ceilometer's samples")
        self.clean(at)
        return "an alarm on Ceilometer's samples"


def _call(at: Client, method: str, path: str = "", **more: object) -> Any:
    """openstacksdk has no client for Aodh."""
    return at.sdk.session.request(f"{at.cloud.url('aodh')}/v2/alarms{path}", method, **more)
