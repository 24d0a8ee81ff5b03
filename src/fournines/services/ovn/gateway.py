"""OVN's gateway chassis, which carry SNAT, load balancers and any floating IP that is not distributed.

Each router is active on one network host, and BFD fails it over without the control plane. BFD watches only the
tunnels, so this service's daemon watches the uplinks (`onhost/ovn_gateway.py`).
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Failover, Host, Needs, Strategy
from fournines.model.ports import Port
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Command, Http
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine
from fournines.services.openstack.neutron import l3_uplink
from fournines.services.openstack.neutron.l3_uplink import PORT
from fournines.services.ovn import common, controller
from fournines.services.ovn.common import OvnService
from fournines.services.protocols import Drainable, Monitored, Networked, Supervised
from fournines.state import Vault

NAME = "ovn-gateway"
_UNIT = f"{NAME}.service"
_PROGRAM = "/usr/local/lib/fournines/ovn_gateway.py"
_CONFIG = f"{common.FOLDER}/{NAME}.json"
_BFD = Strategy("active-backup", "systemd", "members", "any", Failover("gateway_failover", killed=""))


class OvnGateway(OvnService, Networked, Supervised, Monitored, Drainable):
    """Facts: `ready` (IDs of the routers that are scheduled to this host), `active` (those that its switch serves),
    `level` and `levels` (of its uplinks, as for `l3-uplink`), `offered` (whether Neutron may schedule routers here)."""

    name = NAME
    roles = ("network",)
    strategies = (_BFD,)
    needs = (Needs("ovn-controller", "local"),)
    ports = (Port(PORT, reach="cluster"),)
    packages = ("iputils-arping",)
    log_units = (_UNIT,)
    primary = "router"
    restart_impact = ""

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        path = f"/etc/systemd/system/{_UNIT}"
        settings = [("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} {_CONFIG}")]
        yield File(path=_PROGRAM, content=on_host("ovn_gateway.py"))
        yield File(path=_CONFIG, content=json.dumps(l3_uplink.monitor_config(cloud, host, self.name), indent=1) + "\n")
        yield File(path=path, content=common.daemon_unit("OVN gateway's uplink monitor", settings, controller.UNIT))
        yield Unit(name=_UNIT, reads=(_PROGRAM, _CONFIG, path))

    def health(self, cloud: Cloud, host: Host) -> Http:
        return Http(awaits="the uplink monitor to respond", url=f"http://{host.management}:{PORT}/", timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        config = common.gateway_config(cloud, host, PORT)
        return Command.piped("ovn_routers.py", json.dumps(config), awaits="the router list")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        return l3_uplink.uplink_remarks(cloud, facts[self.name])


def drain(*, on: bool) -> Command:
    """Withdraws the host from Neutron's gateway scheduling, also across a reboot; or offers it again."""
    return Command.piped("ovn_candidacy.py", "drain" if on else "restore", timeout=60)
