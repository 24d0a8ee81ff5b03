"""Prometheus, as the store of Ceilometer's samples: an independent replica on every controller.

It has no authentication, so it listens only on 127.0.0.1. Aodh asks the local replica; `nines usage` merges them all.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence

from pydantic import Field

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Http
from fournines.model.strategies import LOCAL
from fournines.services import FactsByHost, Options, StatusLine
from fournines.services.facts import Facts
from fournines.services.metering import ceilometer
from fournines.services.protocols import Monitored, Networked, Supervised
from fournines.services.render import restart_after, run_as, server_unit
from fournines.state import Vault

PORT = 9090
URL = f"http://127.0.0.1:{PORT}"
_CONF = "/etc/prometheus/fournines.yml"
_TARGETS = "/etc/prometheus/fournines-compute.json"
_DATA = "/var/lib/prometheus/fournines"
_UNIT = "/etc/systemd/system/prometheus.service"


class PrometheusOptions(Options):
    retention_days: int = Field(default=400, ge=1, le=36_500)
    """How long samples are stored, and so how far back `nines usage` reaches."""
    retention_gigabytes: int = Field(default=20, ge=1, le=1_000_000)
    """Size on each controller's system disk above which the oldest samples are deleted early."""


class PrometheusFacts(Facts):
    unscraped: Sequence[str] = ()
    """The compute hosts whose last scrape failed."""


class Prometheus(Scheduled, Networked, Supervised, Monitored):
    name = "prometheus"
    by_default = False
    strategies = (LOCAL,)
    ports = (Port(PORT, reach="host"),)
    packages = ("prometheus",)
    options = PrometheusOptions
    log_units = ("prometheus.service",)
    leaves = ()

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return "ceilometer" in chosen

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        agents = cloud.services.get("ceilometer-compute")
        targets = [
            {"targets": [f"{each.management}:{ceilometer.COMPUTE_PORT}"], "labels": {"host": each.name}}
            for each in (agents.hosts if agents else ())
        ]
        yield Directory(path=_DATA, owner="prometheus", group="prometheus", mode=0o700)
        # Prometheus watches this file, so a new compute host restarts nothing.
        yield File(path=_TARGETS, content="[\n" + ",\n".join(map(json.dumps, targets)) + "\n]\n")
        yield File(path=_CONF, content=_config(cloud))
        yield File(path=_UNIT, content=_unit(cloud))
        yield Unit(name="prometheus.service", reads=(_CONF, _UNIT))

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="Prometheus to be ready", url=f"{URL}/-/ready", timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped("prometheus_facts.py", URL, awaits="Prometheus' targets")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Only about agents that run: one that does not fails its own health check."""
        agents = facts.get("ceilometer-compute", {})
        for replica, its in PrometheusFacts.by_host(facts[self.name]).items():
            if hosts := [host for host in its.unscraped if agents.get(host)]:
                yield StatusLine(
                    f"Prometheus on {replica} cannot scrape {', '.join(hosts)}", code="METERING-SCRAPE-FAILED"
                )


def _config(cloud: Cloud) -> str:
    # An agent serves each poll for at least half an interval.
    every = f"{min(30, ceilometer.interval(cloud) // 3)}s"
    config = {
        "global": {"scrape_interval": every, "scrape_timeout": every},
        "scrape_configs": [
            {"job_name": "central", "static_configs": [{"targets": [f"127.0.0.1:{ceilometer.CENTRAL_PORT}"]}]},
            {"job_name": "compute", "file_sd_configs": [{"files": [_TARGETS]}]},
        ],
    }
    return json.dumps(config, indent=1) + "\n"


def _unit(cloud: Cloud) -> str:
    options = PrometheusOptions.model_validate(cloud.services["prometheus"].options)
    flags = {
        "config.file": _CONF,
        "web.listen-address": f"127.0.0.1:{PORT}",
        "storage.tsdb.path": _DATA,
        "storage.tsdb.retention.time": f"{options.retention_days}d",
        "storage.tsdb.retention.size": f"{options.retention_gigabytes}GB",
        # An alarm survives one missed poll.
        "query.lookback-delta": f"{3 * ceilometer.interval(cloud)}s",
        "log.level": "warn",
    }
    return server_unit(
        "Prometheus",
        *run_as("prometheus"),
        ("ExecStart", " ".join(["/usr/bin/prometheus", *(f"--{name}={value}" for name, value in flags.items())])),
        *restart_after("2"),
        ("LimitNOFILE", "65536"),
        # A large query must cost a replica, not the database.
        ("OOMScoreAdjust", "500"),
    )
