"""What Prometheus scrapes, in the format of its file-based service discovery."""

from __future__ import annotations

from typing import Any

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Exporter
from fournines.services import implementing
from fournines.services.monitoring import NAME, alertmanager
from fournines.services.monitoring.options import options
from fournines.services.protocols import Monitored

STATUS_PORT = 9465


def exporters(cloud: Cloud, host: Host) -> list[tuple[Monitored, Exporter]]:
    return [(it, it.exporter) for it in implementing(cloud, Monitored) if it.exporter and host in it.placement.hosts]


def targets(cloud: Cloud) -> list[dict[str, Any]]:
    """Of the targets that share a label `failover`, only one needs to be up."""

    def target(host: Host, port: int, job: str, /, **labels: str) -> dict[str, Any]:
        labels |= {"job": job, "cloud": cloud.name, "instance": host.name}
        return {"targets": [f"{host.management}:{port}"], "labels": labels}

    members = cloud.services[NAME].hosts
    # No label `host`: the problems have their own.
    found = [target(it, STATUS_PORT, "status", __scrape_interval__="5s", __scrape_timeout__="5s") for it in members]
    if not options(cloud).site_prometheus:
        found += [target(host, alertmanager.PORT, "alertmanager", host=host.name) for host in members]
    for host in cloud.hosts:
        for service, exporter in exporters(cloud, host):
            standby = {"failover": service.name} if exporter.active_only or service.placement.strategy.disk else {}
            found.append(target(host, exporter.port, exporter.job, host=host.name, **standby))
    return found
