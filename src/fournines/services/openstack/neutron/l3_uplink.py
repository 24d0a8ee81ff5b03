"""The uplink monitor on network hosts (`onhost/l3_uplink.py`).

VRRP runs over the tunnels, which leaves two gaps. A router stays active on a host whose uplink is dead, so its floating
IPs are unreachable until an operator moves it: the monitor fails it over. A host without tunnels causes a split-brain,
with 27 s of outage in a lab: the monitor isolates that host's routers from the external network.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource
from fournines.model.steps import Check, Command, Http
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine
from fournines.services.openstack.neutron import physical, provider_networks, switch_restart
from fournines.services.openstack.neutron.backend import chooses_ovn
from fournines.services.openstack.neutron.l3 import L3Options, NeutronL3
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import HEALTHY
from fournines.services.openstack.neutron.openvswitch import EXTERNAL, EXTERNAL_BRIDGE, TUNNEL_BRIDGE, tunnel_address
from fournines.services.protocols import Drainable, Monitored, Networked
from fournines.services.render import daemon, restart_after, server_unit
from fournines.state import Vault

PORT = switch_restart.MONITOR_PORT
_UNIT = "l3-uplink.service"
_PROGRAM = "/usr/local/lib/fournines/l3_uplink.py"
_CONF = "/etc/fournines/l3-uplink.json"


class L3Uplink(Scheduled, Networked, Monitored, Drainable):
    """Facts: see `Uplink.status` in `onhost/l3_uplink.py`."""

    name = "l3-uplink"
    roles = ("network",)
    strategies = (LOCAL,)
    needs = (Needs("neutron-l3", "local", soft=True, first=True),)
    ports = (Port(PORT, reach="cluster"),)
    packages = ("iputils-arping",)
    log_units = (_UNIT,)
    restart_impact = ""

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return not chooses_ovn(chosen)

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Not deployed on a single network host, where routers cannot fail over."""
        return found if len(found := super().placed(hosts)) > 1 else ()

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the uplink monitor to respond", url=f"http://{host.management}:{PORT}/", timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.get(f"http://{host.management}:{PORT}/", "the uplink's state")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        return uplink_remarks(cloud, facts[self.name])

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        spread = L3Options.model_validate(cloud.services[NeutronL3.name].options).spread
        config = monitor_config(cloud, host, self.name) | ({"spread": True} if spread else {})
        yield File(path=_PROGRAM, content=on_host("l3_uplink.py"))
        yield File(path=_CONF, content=json.dumps(config, indent=1) + "\n")
        yield from daemon(_UNIT, _unit(), _PROGRAM, _CONF)


def uplink_remarks(cloud: Cloud, by_host: FactsByHost) -> Iterable[StatusLine]:
    only = next(iter([EXTERNAL] if EXTERNAL in cloud.networks else _unnumbered(cloud)), EXTERNAL)
    levels: dict[str, dict[str, int]] = {}
    for host, status in sorted(by_host.items()):
        if "level" in status:
            for network, level in status.get("levels", {only: status["level"]}).items():
                levels.setdefault(network, {})[host] = level
    for network, hosts in levels.items():
        for host, level in hosts.items():
            if level < HEALTHY:
                fault = "the gateway does not respond" if level else "link down"
                effect = "routers fail over to another host"
                if level == max(hosts.values()):
                    effect = "no host has a better uplink, so floating IPs may be unreachable"
                yield StatusLine(
                    f"uplink of {host} to the network {network}: {fault}; {effect}",
                    trouble=True,
                    code="L3-GATEWAY-UNREACHABLE" if level else "L3-UPLINK-DOWN",
                )


def monitor_config(cloud: Cloud, host: Host, service: str) -> dict[str, object]:
    """For `onhost/uplinks.py`. The peers are the other members of `service`."""
    external, unnumbered = cloud.networks.get(EXTERNAL), _unnumbered(cloud)
    return {
        "address": str(host.management),
        "port": PORT,
        "others": [str(other.management) for other in cloud.services[service].hosts if other is not host],
        **({"external": [EXTERNAL_BRIDGE, str(host.addresses[EXTERNAL])]} if external else {}),
        "tunnel": [TUNNEL_BRIDGE, str(tunnel_address(cloud, host))],
        "gateway": str(external.gateway) if external and external.gateway else None,
        **({"unnumbered": unnumbered} if unnumbered else {}),
    }


def _unnumbered(cloud: Cloud) -> dict[str, dict[str, object]]:
    """The networks that routers depend on, and on which the hosts have no address."""
    found: dict[str, dict[str, object]] = {
        name: {
            "bridge": physical.bridge(each.physical),
            "vlan": each.vlan,
            "gateway": each.gateway and str(each.gateway),
        }
        for name, each in cloud.provider_networks.items()
        if each.external and provider_networks.maintained(cloud, each)
    }
    for name, each in cloud.physical_networks.items():
        if each.tenant_vlans:
            found[f"{name} (tenant VLANs)"] = {"bridge": physical.bridge(name), "vlan": None, "gateway": None}
    return found


def _unit() -> str:
    return server_unit(
        "Moves routers away while this host's uplink is dead",
        ("ExecStart", f"/usr/bin/python3 {_PROGRAM}"),
        *restart_after("1"),
        after="network.target ovs-vswitchd.service",
    )
