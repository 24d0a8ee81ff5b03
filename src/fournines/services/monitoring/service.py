"""The status exporter, Prometheus and Alertmanager. Metering has a Prometheus of its own, whose data must not be
evicted by host metrics."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError, Scheduled, Validated
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Command, Http
from fournines.model.strategies import SPREAD
from fournines.programs import on_host
from fournines.services.external import read_authority
from fournines.services.facts import EMPTY, Facts
from fournines.services.haproxy.service import PUBLIC_CERTIFICATE
from fournines.services.monitoring import NAME, alertmanager, payload
from fournines.services.monitoring.options import MonitoringOptions
from fournines.services.monitoring.rules import rules
from fournines.services.monitoring.targets import STATUS_PORT, targets
from fournines.services.protocols import Monitored, Networked, Provisioned, Supervised
from fournines.services.render import daemon, restart_after, run_as, server_unit
from fournines.state import Vault

PROMETHEUS_PORT = 9095
_EXPORTER, _PROMETHEUS = "fournines-status-exporter.service", "fournines-prometheus.service"
_LIBRARY, _ETC = "/usr/local/lib/fournines", "/etc/prometheus/fournines-monitoring"
_CLOUD = "/etc/fournines/status-exporter.json"


class MonitoringFacts(Facts):
    compute: Mapping[str, Sequence[float]] = EMPTY
    """Resource -> (used, capacity without the largest compute host)."""


class Monitoring(Scheduled, Validated, Provisioned, Networked, Supervised, Monitored):
    name = NAME
    by_default = False
    at_most = 3
    strategies = (SPREAD,)
    # Late, so that a first build does not page.
    needs = tuple(Needs(it, soft=True, first=True, optional=True) for it in ("monitoring-agent", "nova-compute"))
    packages = ("python3-cryptography", "python3-prometheus-client", "python3-pydantic", "python3-ruamel.yaml")
    options = MonitoringOptions
    settings: MonitoringOptions
    log_units = (_EXPORTER, _PROMETHEUS, alertmanager.UNIT)
    leaves = ()
    stops_first = True

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        own, key = self.settings, ("services", NAME)
        if own.site_prometheus and (own.receivers or own.dead_mans_switch):
            yield ConfigError(key, "services.monitoring: with site_prometheus, set receivers in your own Alertmanager")
        elif not own.site_prometheus and not any("page" in each.severity for each in own.receivers.values()):
            yield ConfigError(
                key, "services.monitoring: nobody would be paged; add receivers, or site_prometheus: true"
            )

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        return (_EXPORTER,) if self.settings.site_prometheus else self.log_units

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return () if self.settings.site_prometheus else ("prometheus", "prometheus-alertmanager")

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        if self.settings.site_prometheus:
            return (Port(STATUS_PORT, reach="management"),)
        gossip = Port(alertmanager.GOSSIP_PORT), Port(alertmanager.GOSSIP_PORT, "udp")
        return Port(STATUS_PORT), Port(PROMETHEUS_PORT, reach="host"), Port(alertmanager.PORT), *gossip

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from _exporter(cloud, host)
        if not self.settings.site_prometheus:
            yield from self._prometheus(cloud)
            yield from self._alertmanager(host)

    def health(self, cloud: Cloud, host: Host) -> Http:
        url = f"http://{host.management}:{STATUS_PORT}/metrics"
        return Http(awaits="the status exporter to respond", url=url, units=self.units(cloud), timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        command = Command.python("compute_capacity.py", flags="-c", awaits="the compute capacity")
        return command if cloud.having("compute") else None

    def _prometheus(self, cloud: Cloud) -> Iterable[Resource]:
        peers = [f"{each.management}:{alertmanager.PORT}" for each in self.placement.hosts]
        config = {
            "global": {"scrape_interval": "1m", "scrape_timeout": "30s"},
            "rule_files": [f"{_ETC}-rules.yml"],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": peers}], "timeout": "3s"}]},
            "scrape_configs": [{"job_name": "fournines", "file_sd_configs": [{"files": [f"{_ETC}-targets.json"]}]}],
        }
        # Prometheus watches the targets' file, so a new host restarts nothing.
        yield File(path=f"{_ETC}-targets.json", content="[\n" + ",\n".join(map(json.dumps, targets(cloud))) + "\n]\n")
        yield File(path=f"{_ETC}-rules.yml", content=json.dumps(rules(cloud.name), indent=1))
        yield File(path=f"{_ETC}.yml", content=json.dumps(config, indent=1))
        if "prometheus" not in cloud.services:
            yield Unit(name="prometheus.service", enabled=False, running=False)
        content = _unit(
            "prometheus",
            f"--config.file={_ETC}.yml",
            f"--web.listen-address=127.0.0.1:{PROMETHEUS_PORT}",
            "--storage.tsdb.path=%S/fournines-prometheus",
            f"--storage.tsdb.retention.time={self.settings.retention_days}d",
            f"--storage.tsdb.retention.size={self.settings.retention_gigabytes}GB",
            "--log.level=warn",
        )
        yield from daemon(_PROMETHEUS, content, f"{_ETC}.yml", f"{_ETC}-rules.yml")

    def _alertmanager(self, host: Host) -> Iterable[Resource]:
        path = f"{_ETC}-alertmanager.yml"
        config = json.dumps(alertmanager.config(self.settings), indent=1, ensure_ascii=False)
        yield File.private(path, config, group="prometheus")
        if authority := self.settings.ca_file:
            yield File(path=alertmanager.RECEIVER_CA, content=read_authority(authority, "services.monitoring.ca_file"))
        yield Unit(name="prometheus-alertmanager.service", masked=True, enabled=None, running=None)
        gossip = {each: f"{each.management}:{alertmanager.GOSSIP_PORT}" for each in self.placement.hosts}
        content = _unit(
            "prometheus-alertmanager",
            f"--config.file={path}",
            f"--web.listen-address={host.management}:{alertmanager.PORT}",
            "--storage.path=%S/fournines-prometheus-alertmanager",
            f"--cluster.listen-address={gossip.pop(host)}",
            *(f"--cluster.peer={each}" for each in gossip.values()),
            # A peer waits this long for each one before it, and then sends what was firing before the wait. With the
            # default of 15 s, the third would outlast `group_interval`, and page again for a resolved alert.
            "--cluster.peer-timeout=5s",
            # Only this level records each delivery, which `nines alerts --test` and drills read.
            "--log.level=debug",
            "--log.format=json",
        )
        yield from daemon(alertmanager.UNIT, content, path)


def _exporter(cloud: Cloud, host: Host) -> Iterable[Resource]:
    program, sources = f"{_LIBRARY}/status_exporter.py", f"{_LIBRARY}/sources.json"
    if cloud.public and cloud.public.certificate:
        cloud = replace(cloud, public=replace(cloud.public, certificate=PUBLIC_CERTIFICATE))
    yield File(path=program, content=on_host("status_exporter.py"))
    # Private only to keep its diff out of plans.
    yield File.private(sources, payload.sources())
    # The exporter rereads it.
    yield File.private(_CLOUD, payload.dumps(cloud))
    content = server_unit(
        "The problems of nines status as metrics",
        ("ExecStart", f"/usr/bin/python3 -ISB {program} {sources} %t/fournines-status {_CLOUD} {host.management}"),
        ("RuntimeDirectory", "fournines-status"),
        *restart_after("5"),
    )
    yield from daemon(_EXPORTER, content, program, sources)


def _unit(program: str, *flags: str) -> str:
    return server_unit(
        program,
        ("ExecStart", " ".join((f"/usr/bin/{program}", *flags))),
        *run_as("prometheus"),
        ("StateDirectory", f"fournines-{program}"),
        ("LogFilterPatterns", '~"level":"DEBUG"(?!.*Notify)'),
        *restart_after("2"),
        ("LimitNOFILE", "65536"),
        ("OOMScoreAdjust", "500"),
    )
