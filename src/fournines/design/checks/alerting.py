"""Whether anybody learns of a failure."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.services.monitoring import NAME
from fournines.services.monitoring.options import options

NONE = Code(
    "MONITORING-NONE",
    "warning",
    "nobody is alerted",
    "Clients do not notice the first dead controller or disk. The prediction assumes that somebody repairs it.",
    "Add `monitoring: {receivers: {...}}` under services; see docs/operate/alerts.md.",
)
NO_SWITCH = Code(
    "MONITORING-NO-HEARTBEAT",
    "note",
    "monitoring has no dead man's switch",
    "Alerts are sent by the controllers. If they all fail or lose their uplink, nobody is paged.",
    "Set services.monitoring.dead_mans_switch to a service outside this cloud.",
)


class Alerting(Check):
    name = "alerting"
    codes = (NONE, NO_SWITCH)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        if not cloud.profile.operator_hosts:
            return
        if NAME not in cloud.services:
            yield NONE.found(cloud.name, "a dead host or a filling disk pages nobody", ("services",))
        elif not (options(cloud).dead_mans_switch or options(cloud).site_prometheus):
            yield NO_SWITCH.found(NAME, "the loss of all controllers pages nobody", ("services", NAME))
