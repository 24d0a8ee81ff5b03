"""A controller that serves worse than the others takes itself out of service: gray failures, which no health check
sees, since every daemon answers (`onhost/outlier.py`; its rules: `onhost/outlier_rule.py`).

With three packets of ten lost to the controller that had VIP and database writer, 37 % of the requests to a lab's APIs
failed (299 of 806 in a drill), for as long as that lasted: nobody was dead. Three controllers are needed to tell whose
packets are lost. One full disk stops more: it blocks all brokers.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping

from pydantic import Field

from fournines.model.cloud import Cloud, Host, Needs, Placement
from fournines.model.ports import Port
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Options, Remark, Said, Service, catalogue
from fournines.services.haproxy import service as haproxy
from fournines.services.openstack.common.uwsgi import DRAIN
from fournines.services.rabbitmq import service as rabbitmq
from fournines.services.render import template, unit
from fournines.state import Vault

PORT = 9202
_UNIT = "outlier.service"
_PROGRAM = "/usr/local/lib/fournines/outlier.py"
_GATE = "/usr/local/lib/fournines/outlier-gate"
_CONF = "/etc/fournines/outlier.json"
_DISKS = ("/var/lib/mysql", "/var/lib/rabbitmq")
_LEAST = 10
"""Questions to a peer before anything is known of its link."""


class OutlierOptions(Options):
    ask_every_s: float = Field(default=0.1, gt=0, le=10)
    """Between two questions to each other controller; a quarter of it while some are lost."""
    window_s: float = Field(default=2.5, gt=0, le=600)
    """Losses are counted among as many questions as are usually asked in so long."""
    limit_percent: float = Field(default=15, gt=0, le=100)
    """Of the questions to each other controller that are lost: then it leaves."""
    calm_s: float = Field(default=10, ge=0, le=86_400)
    """Almost nothing has been lost for so long: then it returns. Ever longer when it leaves again and again."""


class Outlier(Service):
    """Facts: out (this host has taken itself out of service), unfit (why Pacemaker shall run nothing there: `loss`,
    `disk`, `cpu`, `alone`, `certificate`, or empty), lost (peer -> share of the questions that were lost; null: it is
    silent), full (the folder on whose disk little room is left, or empty)."""

    name = "outlier"
    strategies = (LOCAL,)
    needs = (Needs("pacemaker", "local", soft=True), Needs("haproxy", "local", soft=True))
    ports = (Port(PORT, "udp"),)
    options = OutlierOptions
    packages = ()
    log_units = (_UNIT,)
    leaves = ()

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Nowhere where it could not be told whose packets are lost."""
        return found if len(found := super().placed(hosts)) > 2 else ()

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield Directory(path="/etc/fournines")
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=_PROGRAM, content=on_host("outlier.py"))
        gate = template("gate.sh.j2", table="outlier", address=host.management, ports=_ports(cloud, host), drain=DRAIN)
        yield File(path=_GATE, content=gate, mode=0o755)
        yield File(path=_CONF, content=self._config(cloud, host))
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=path, content=_unit())
        yield Unit(name=_UNIT, reads=(_PROGRAM, _CONF, path))

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the host to be in service", argv=("python3", "-IS", _PROGRAM, "check"))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="its own view", argv=("python3", "-IS", _PROGRAM, "check"))

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        for host, told in facts[self.name].items():
            if told.get("full"):
                does = (
                    "has taken itself out of service until there is more" if told["out"] else "may soon stop the cloud"
                )
                yield Remark(f"{host} has little room left under {told['full']}, and {does}", trouble=True)
            elif told.get("out") and told["unfit"] == "disk":
                yield Remark(f"{host} has room on its disk again, and returns to service", trouble=True)
            elif told.get("out"):
                lost = ", ".join(f"{share:.0%} to {peer}" for peer, share in told["lost"].items() if share)
                yield Remark(
                    f"{host} has taken itself out of service: packets are lost, {lost or 'none now'}", trouble=True
                )
            elif told.get("unfit") == "cpu":
                yield Remark(f"{host} is starved of processors, and leaves its clients to the others", trouble=True)
            elif told.get("unfit") == "alone":
                yield Remark(
                    f"{host} hears no other controller on the management network, and leaves the VIP to one that does",
                    trouble=True,
                )
            elif told.get("unfit") == "certificate":
                yield Remark(
                    f"{host} gives the VIP away: nobody trusts the certificate that it shows there", trouble=True
                )

    def _config(self, cloud: Cloud, host: Host) -> str:
        placement = cloud.services[self.name]
        options = OutlierOptions.model_validate(placement.options)
        here = (catalogue()[name] for name, there in cloud.services.items() if host in there.hosts)
        config = {
            "address": str(host.management),
            "port": PORT,
            "peers": {other.name: str(other.management) for other in placement.hosts if other is not host},
            "every": options.ask_every_s,
            "window": max(_LEAST, round(options.window_s / options.ask_every_s)),
            "least": _LEAST,
            "limit": options.limit_percent / 100,
            "calm": options.calm_s,
            "disks": _DISKS,
            "room": rabbitmq.disk_reserve(cloud),
            "health": f"http://127.0.0.1:{haproxy.HEALTH_PORT}/",
            "servers": sorted(f"{host.management}:{port}" for port in _ports(cloud, host)),
            "own": [one for service in here for one in service.units(cloud)],
            "first": [
                one for service, _ in _left(cloud, host) if service.leaves_first for one in _units(cloud, service)
            ],
            "units": [one for service, _ in _left(cloud, host) for one in _units(cloud, service)],
        }
        return json.dumps(config, indent=1) + "\n"


def _left(cloud: Cloud, host: Host) -> Iterator[tuple[Service, Placement]]:
    """What a controller takes part in no longer when it leaves. What Pacemaker keeps, that moves."""
    for name, placement in cloud.services.items():
        service = catalogue()[name]
        if host in placement.hosts and service.roles == ("control",) and placement.strategy.supervisor == "systemd":
            yield service, placement


def _ports(cloud: Cloud, host: Host) -> list[int]:
    """Of its APIs' servers."""
    return sorted(one.port for _, left in _left(cloud, host) for one in left.endpoints)


def _units(cloud: Cloud, service: Service) -> Iterable[str]:
    """Those that end. Servers of APIs are closed, and stay: nine that ended took the cores from the database, for whose
    end all waited, and loading them again was most of the host's return."""
    units = service.units(cloud) if service.leaves is None else service.leaves
    servers = {one for one in units if service.endpoints and service.fault_class(one) == "A"}
    return (one for one in units if one not in {*service.jobs, *servers})


def _unit() -> str:
    return unit(
        "Takes this controller out of service while it serves worse than the others",
        unit=[("After", "network.target pacemaker.service"), ("StartLimitIntervalSec", "0")],
        service=[
            ("ExecStart", f"/usr/bin/python3 {_PROGRAM} run"),
            # Who starts next has not closed it.
            ("ExecStopPost", f"-{_GATE} open"),
            ("Restart", "always"),
            ("RestartSec", "1"),
            ("OOMScoreAdjust", "-900"),
            ("Nice", "-10"),
        ],
    )
