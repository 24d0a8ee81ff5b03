"""Every name server has the current serial of each DNS zone."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, cast

from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.drills.audits._polling import poll_until_ok
from fournines.hosts import run
from fournines.services import services_in
from fournines.services.bind.service import Bind, catch_up_s

_IN_FLIGHT_S = 15
"""A younger change is still on its way: customers keep changing zones during an audit."""


class NameServersCurrent(Audit):
    name = "name-servers-current"
    service = Bind.name

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        cloud = evidence.cloud
        commands = {
            host.name: cast("Bind", services_in(cloud)[Bind.name]).facts(cloud, host)
            for host in cloud.services[Bind.name].hosts
        }

        def facts(host: str) -> Any:
            command = commands[host]
            return json.loads(run(evidence.fleet[host], command.argv, stdin=command.stdin, timeout=command.timeout))

        return poll_until_ok(lambda: judge({host: facts(host) for host in commands}), catch_up_s(cloud), every_s=5)


def judge(facts: Mapping[str, Any]) -> tuple[Outcome, str]:
    """`facts`: those of `Bind`, by host."""
    late = [
        f"{zone} on {host}"
        for host, each in facts.items()
        for zone, age in each["behind"].items()
        if age > _IN_FLIGHT_S
    ]
    if late:
        return "fail", f"out of date: {', '.join(late[:3])}"
    if not (zones := min(each["zones"] for each in facts.values())):
        return "unknown", "nothing to check: no zones"
    return "ok", f"{zones} zones are current on {', '.join(facts)}"
