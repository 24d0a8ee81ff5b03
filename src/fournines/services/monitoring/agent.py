"""Monitoring's part on every host: the status agent, and the exporters of the host and its services."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import get_args

from fournines.model.cloud import Cloud, Host, Needs, Role
from fournines.model.ports import Exporter, Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Package, Resource, Unit
from fournines.model.steps import Http
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import implementing, inspection, services_in
from fournines.services.monitoring import NAME
from fournines.services.monitoring.options import options
from fournines.services.monitoring.targets import exporters
from fournines.services.protocols import Monitored, Networked, Supervised
from fournines.services.render import daemon, restart_after, run_as, server_unit
from fournines.services.tls import authority_file
from fournines.state import Vault

PORT = 9466
_UNIT = "fournines-status-agent.service"
_PROGRAM, _RUNNER = (f"/usr/local/lib/fournines/{name}.py" for name in ("status_agent", "check_runner"))
_CONF = "/etc/fournines/status-agent.json"
_NODE_FLAGS = (
    "--collector.disable-defaults",
    *(f"--collector.{name}" for name in ("bonding", "conntrack", "cpu", "diskstats", "edac", "filesystem", "hwmon")),
    *(f"--collector.{name}" for name in ("loadavg", "mdadm", "meminfo", "netdev", "pressure", "stat", "timex")),
    # Each guest would add series.
    "--collector.netdev.device-exclude=^(tap|q[a-z]+-|ha-)",
    "--collector.filesystem.fs-types-include=^(ext.|xfs|btrfs|zfs|overlay)",
)


class MonitoringAgent(Scheduled, Networked, Supervised, Monitored):
    name = "monitoring-agent"
    roles = get_args(Role)
    by_default = False
    strategies = (LOCAL,)
    # For the exporter's Unix user.
    needs = (Needs("galera", soft=True, first=True, optional=True),)
    packages = ()
    log_units = (_UNIT, "fournines-exporter@*.service")
    leaves = ()
    exporter = Exporter("node", 9100, "prometheus-node-exporter", ("prometheus-node-exporter", *_NODE_FLAGS))

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return NAME in chosen

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        reach = "management" if options(cloud).site_prometheus else "control"
        numbers = {each.exporter.port for each in implementing(cloud, Monitored) if each.exporter}
        return (Port(PORT), *(Port(number, reach=reach) for number in sorted(numbers)))

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_PROGRAM, content=on_host("status_agent.py"))
        # The agent rereads both for each run.
        yield File(path=_RUNNER, content=on_host("agent.py"))
        yield File.private(_CONF, _config(replace(cloud, away=frozenset[str]()) if cloud.away else cloud, host))
        start = ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} {host.management} {PORT} {_CONF} {_RUNNER}")
        yield from daemon(_UNIT, server_unit("Health checks for alerts", start, *restart_after("2")), _PROGRAM)
        for _, each in exporters(cloud, host):
            if each.package:
                yield Package(name=each.package)
                yield Unit(name=f"{each.command[0]}.service", masked=True, enabled=None, running=None)
                command = f"/usr/bin/{' '.join(each.command)} --web.listen-address={host.management}:{each.port}"
                settings = (("ExecStart", command), *run_as(each.user), ("Nice", "10"), *restart_after("5"))
                yield from (File(path=path, content=content) for path, content in each.files)
                unit = server_unit(each.package, *settings)
                yield from daemon(f"fournines-exporter@{each.job}.service", unit, *dict(each.files))

    def health(self, cloud: Cloud, host: Host) -> Http:
        return Http(awaits="the status agent to respond", url=f"http://{host.management}:{PORT}/ping", timeout=5)


def _config(cloud: Cloud, host: Host) -> str:
    here = [services_in(cloud)[name] for name, placement in cloud.services.items() if host in placement.hosts]
    certificates = {one.name: one.path for each in here for one in Networked.of(each).certificates(cloud, host)}
    config = {
        "checks": {name: check.as_data() for name, check in inspection.checks(cloud, host).items()},
        "units": [unit for each in here for unit in each.log_units if unit not in Supervised.of(each).jobs],
        "certificates": {"ca": authority_file(cloud), **certificates},
    }
    return json.dumps(config)
