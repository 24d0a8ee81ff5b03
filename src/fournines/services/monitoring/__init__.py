"""Alerts without an operator's machine.

    status agent (each host) -> status exporter -> Prometheus -> Alertmanager -> receivers

The last three run on up to three controllers. The exporter is the code of `nines status` itself (`ops/alerts/`).
"""

NAME = "monitoring"
