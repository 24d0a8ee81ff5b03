"""Outlier ejection: a controller that performs worse than its peers takes itself out of service. This covers gray
failures, which pass every health check (`onhost/outlier.py`; the rules are in `onhost/outlier_rule.py`).

Without it, 30 % packet loss on the controller with the VIP and the database writer failed 37 % of a lab's API requests
(299 of 806 in a drill) for as long as the loss lasted. One full disk is worse: it blocks all brokers. It takes three
controllers to attribute packet loss to one of them.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping

from pydantic import Field

from fournines.model.cloud import Cloud, Endpoint, Host, Needs, Placement
from fournines.model.ports import Port
from fournines.model.protocols import LoadBalanced, Scheduled
from fournines.model.resources import File, Resource
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, Options, Service, StatusLine, services_in
from fournines.services.facts import EMPTY, Facts
from fournines.services.haproxy import service as haproxy
from fournines.services.openstack.common.uwsgi import DRAIN
from fournines.services.protocols import Monitored, Networked, Supervised
from fournines.services.rabbitmq import service as rabbitmq
from fournines.services.render import daemon, restart_after, server_unit, template
from fournines.state import Vault

PORT = 9202
_UNIT = "outlier.service"
_PROGRAM = "/usr/local/lib/fournines/outlier.py"
_GATE = "/usr/local/lib/fournines/outlier-gate"
_CONF = "/etc/fournines/outlier.json"
_DISKS = ("/var/lib/mysql", "/var/lib/rabbitmq")
_MIN_PINGS = 10
"""Pings to a peer before its loss rate counts as known."""


class OutlierOptions(Options):
    ask_every_s: float = Field(default=0.1, gt=0, le=10)
    """Interval between pings to each other controller; a quarter of it while pings are being lost."""
    window_s: float = Field(default=2.5, gt=0, le=600)
    """Window over which loss is measured, converted to a number of pings at the normal interval."""
    limit_percent: float = Field(default=15, gt=0, le=100)
    """A controller ejects itself when its loss to every other controller reaches this."""
    calm_s: float = Field(default=10, ge=0, le=86_400)
    """Time with almost no loss after which it returns to service. Doubles with repeated ejections."""


class OutlierFacts(Facts):
    out: bool = False
    """This host has ejected itself."""
    unfit: str = ""
    """Why Pacemaker should avoid the host: `loss`, `disk`, `cpu`, `alone` or `certificate`."""
    lost: Mapping[str, float | None] = EMPTY
    """Peer -> the fraction of pings lost; None if it is unresponsive."""
    full: str = ""
    """A folder whose disk is nearly full."""


class Outlier(Scheduled, Networked, Supervised, Monitored):
    name = "outlier"
    strategies = (LOCAL,)
    needs = (Needs("pacemaker", "local", soft=True), Needs("haproxy", "local", soft=True))
    ports = (Port(PORT, "udp"),)
    options = OutlierOptions
    packages = ()
    log_units = (_UNIT,)
    leaves = ()
    stops_first = True

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Only with three or more controllers: with fewer, packet loss cannot be attributed."""
        return found if len(found := super().placed(hosts)) > 2 else ()

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_PROGRAM, content=on_host("outlier.py"))
        ports = sorted(port for endpoint in _endpoints(cloud, host) for port in cloud.server_ports(endpoint))
        gate = template("gate.sh.j2", table="outlier", address=host.management, ports=ports, drain=DRAIN)
        yield File(path=_GATE, content=gate, mode=0o755)
        yield File(path=_CONF, content=self._config(cloud, host))
        yield from daemon(_UNIT, _unit(), _PROGRAM, _CONF)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the host to be in service", argv=("python3", "-IS", _PROGRAM, "check"))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the outlier detector's status", argv=("python3", "-IS", _PROGRAM, "check"))

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for host, status in OutlierFacts.by_host(facts[self.name]).items():
            if status.full:
                effect = "out of service until space is freed" if status.out else "a full disk may stop the cloud"
                yield StatusLine(
                    f"{host} is low on disk space under {status.full}: {effect}",
                    trouble=True,
                    code="OUTLIER-DISK-FULL" if status.out else "OUTLIER-DISK-LOW",
                )
            elif status.out and status.unfit == "disk":
                yield StatusLine(
                    f"{host} has disk space again and is returning to service", trouble=True, code="OUTLIER-RETURNING"
                )
            elif status.out:
                lost = ", ".join(f"{share:.0%} to {peer}" for peer, share in status.lost.items() if share)
                yield StatusLine(
                    f"{host} is out of service after packet loss: {lost or 'none now'}",
                    trouble=True,
                    code="OUTLIER-PACKET-LOSS",
                )
            elif status.unfit == "cpu":
                yield StatusLine(
                    f"{host} is starved of CPU: other controllers serve its API clients",
                    trouble=True,
                    code="OUTLIER-CPU-STARVED",
                )
            elif status.unfit == "alone":
                yield StatusLine(
                    f"{host} gives up the VIP: it reaches no other controller on the management network",
                    trouble=True,
                    code="OUTLIER-ISOLATED",
                )
            elif status.unfit == "certificate":
                yield StatusLine(
                    f"{host} gives up the VIP: its TLS certificate fails verification",
                    trouble=True,
                    code="OUTLIER-CERTIFICATE",
                )

    def _config(self, cloud: Cloud, host: Host) -> str:
        placement = cloud.services[self.name]
        options = OutlierOptions.model_validate(placement.options)
        here = (services_in(cloud)[name] for name, placed in cloud.services.items() if host in placed.hosts)
        config = {
            "address": str(host.management),
            "port": PORT,
            "peers": {other.name: str(other.management) for other in placement.hosts if other is not host},
            "every": options.ask_every_s,
            "window": max(_MIN_PINGS, round(options.window_s / options.ask_every_s)),
            "least": _MIN_PINGS,
            "limit": options.limit_percent / 100,
            "calm": options.calm_s,
            "disks": _DISKS,
            "room": rabbitmq.disk_reserve(cloud),
            "health": f"http://127.0.0.1:{haproxy.HEALTH_PORT}/",
            "servers": sorted(f"{host.management}:{each.port}" for each in _endpoints(cloud, host)),
            "own": [one for service in here for one in Supervised.of(service).units(cloud)],
            "first": [
                one
                for service, _ in _ejected_services(cloud, host)
                if Supervised.of(service).leaves_first
                for one in _units(cloud, service)
            ],
            "units": [one for service, _ in _ejected_services(cloud, host) for one in _units(cloud, service)],
        }
        return json.dumps(config, indent=1) + "\n"


def _ejected_services(cloud: Cloud, host: Host) -> Iterator[tuple[Service, Placement]]:
    """The services that an ejected controller withdraws from. Pacemaker moves its own resources."""
    for name, placement in cloud.services.items():
        service = services_in(cloud)[name]
        if host in placement.hosts and service.roles == ("control",) and placement.strategy.supervisor == "systemd":
            yield service, placement


def _endpoints(cloud: Cloud, host: Host) -> list[Endpoint]:
    return [one for _, placement in _ejected_services(cloud, host) for one in placement.endpoints]


def _units(cloud: Cloud, service: Service) -> Iterable[str]:
    """The units to stop on ejection. API servers only refuse connections: stopping nine of them slows the database's
    shutdown, which all clients wait for, and starting them again dominates the host's return."""
    own, serves = Supervised.of(service), LoadBalanced.of(service).endpoints
    units = own.units(cloud) if own.leaves is None else own.leaves
    return (one for one in units if one not in own.jobs and not (serves and own.fault_class(one) == "A"))


def _unit() -> str:
    return server_unit(
        "Takes this controller out of service while it serves worse than the others",
        ("ExecStart", f"/usr/bin/python3 {_PROGRAM} run"),
        # The next process assumes that the gate is open.
        ("ExecStopPost", f"-{_GATE} open"),
        *restart_after("1"),
        ("OOMScoreAdjust", "-900"),
        ("Nice", "-10"),
        after="network.target pacemaker.service",
    )
