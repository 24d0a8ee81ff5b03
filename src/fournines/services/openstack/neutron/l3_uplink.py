"""Routers leave a network host whose uplink is dead, and one without tunnels cuts its own off (`onhost/l3_uplink.py`).

VRRP goes through the tunnels and knows no better. In the first case floating addresses would be dark until somebody
moves the routers; in the second they were for 27 s in a lab.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Http
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Remark, Said, Service
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import WHOLE
from fournines.services.openstack.neutron.openvswitch import EXTERNAL, EXTERNAL_BRIDGE, TUNNEL, TUNNEL_BRIDGE
from fournines.services.render import unit
from fournines.state import Vault

PORT = 9203
_UNIT = "l3-uplink.service"
_PROGRAM = "/usr/local/lib/fournines/l3_uplink.py"
_CONF = "/etc/fournines/l3-uplink.json"
_ASK = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1], timeout=5).read().decode())"


class L3Uplink(Service):
    """Facts: as `Uplink.told` in `onhost/l3_uplink.py` has them."""

    name = "l3-uplink"
    roles = ("network",)
    strategies = (LOCAL,)
    needs = (Needs("neutron-l3", "local", soft=True, first=True),)
    ports = (Port(PORT, reach="cluster"),)
    packages = ("iputils-arping",)
    log_units = (_UNIT,)

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Nowhere where a router could not move."""
        return found if len(found := super().placed(hosts)) > 1 else ()

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="it to watch the uplink", url=f"http://{host.management}:{PORT}/", timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="its uplink", argv=("python3", "-ISc", _ASK, f"http://{host.management}:{PORT}/"))

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        levels = {host: told["level"] for host, told in facts[self.name].items() if "level" in told}
        for host, level in sorted(levels.items()):
            if level < WHOLE:
                ill = "its gateway is silent" if level else "it has no link"
                left = "routers leave for another host"
                if level == max(levels.values()):
                    left = "and no other host has a better one: floating addresses may be dark"
                yield Remark(f"the uplink of {host} to the network {EXTERNAL}: {ill}, {left}", trouble=True)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        gateway = cloud.networks[EXTERNAL].gateway
        config = {
            "address": str(host.management),
            "port": PORT,
            "others": [str(other.management) for other in cloud.services[self.name].hosts if other is not host],
            "external": [EXTERNAL_BRIDGE, str(host.addresses[EXTERNAL])],
            "tunnel": [TUNNEL_BRIDGE, str(host.addresses[TUNNEL])],
            "gateway": str(gateway) if gateway else None,
        }
        yield Directory(path="/etc/fournines")
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=_PROGRAM, content=on_host("l3_uplink.py"))
        yield File(path=_CONF, content=json.dumps(config, indent=1) + "\n")
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=path, content=_unit())
        yield Unit(name=_UNIT, reads=(_PROGRAM, _CONF, path))


def _unit() -> str:
    return unit(
        "Moves routers away while this host's uplink is dead",
        unit=[("After", "network.target ovs-vswitchd.service"), ("StartLimitIntervalSec", "0")],
        service=[("ExecStart", f"/usr/bin/python3 {_PROGRAM}"), ("Restart", "always"), ("RestartSec", "1")],
    )
