"""ovn-controller on network and compute hosts: switching, distributed routing, security groups, DHCP and DNS.

It keeps serving from its copy of the southbound database while that is down. The switch keeps its flows while
ovn-controller is down, but DHCP and DNS then get no response.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import ConfigError, Validated
from fournines.model.resources import Directory, File, Resource, Unit, User
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate
from fournines.services.openstack.neutron import backend, openvswitch, physical
from fournines.services.ovn import common
from fournines.services.ovn.common import CHASSIS_PEM, OvnService
from fournines.services.protocols import Drainable, Networked, Provisioned, Supervised
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

UNIT = "ovn-controller.service"
_PROGRAM = "/usr/local/lib/fournines/ovn_chassis.py"
_CONFIG = f"{common.FOLDER}/ovn-chassis.json"


class OvnController(OvnService, Validated, Provisioned, Networked, Supervised, Drainable):
    name = "ovn-controller"
    roles = ("network", "compute")
    strategies = (LOCAL,)
    needs = (
        Needs("openvswitch", "local"),
        Needs(common.DATABASE, "majority", changes=True),
        Needs("ovn-northd", changes=True),
    )
    packages = ("ovn-host",)
    masked = ("ovn-host.service",)
    log_units = (UNIT,)
    letter = "S"
    restart_impact = "DHCP, DNS and network changes on the host wait; traffic continues"

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        external = {each.physical for each in cloud.provider_networks.values() if each.external}
        for name in sorted(external) if backend.distributes_floating_ips(cloud) else ():
            attached = cloud.physical_networks[name].devices
            if lacking := [host.name for host in cloud.having("compute") if host.name not in attached]:
                yield ConfigError(
                    ("hosts", lacking[0]),
                    f"hosts.{lacking[0]}: distributed floating IPs need every compute host on the network {name}; "
                    "attach them, or set services.neutron.distributed_floating_ips to false",
                )

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate]:
        return (Certificate(common.chassis_name(host), (host.name,), CHASSIS_PEM, None, node=True),)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name=common.USER)
        yield Directory(path=common.FOLDER)
        yield pem_file(vault, *self.certificates(cloud, host), readers=common.USER)
        yield File(path=_CONFIG, content=json.dumps(_settings(cloud, host), indent=1) + "\n")
        yield File(path=_PROGRAM, content=on_host("ovn_chassis.py"))
        configure = f"/usr/bin/python3 -IS {_PROGRAM} {_CONFIG}"
        # No ExecStop: after a signal the chassis stays registered, with its ports and routers.
        settings = [
            ("RuntimeDirectory", "ovn"),
            ("ExecStartPre", configure),
            (
                "ExecStart",
                f"/usr/bin/ovn-controller --pidfile {common.tls_arguments(cloud, CHASSIS_PEM)} {common.LOGS}",
            ),
            ("ExecReload", configure),
        ]
        path = f"/etc/systemd/system/{UNIT}"
        yield File(path=path, content=common.daemon_unit(self.name, settings, after=openvswitch.UNIT))
        yield Unit(name=UNIT, reads=(path, authority_file(cloud)), reload_reads=(_CONFIG, _PROGRAM))

    def health(self, cloud: Cloud, host: Host) -> Command:
        script = 'state=$(ovn-appctl -T 8 -t ovn-controller connection-status); echo "$state"; [ "$state" = connected ]'
        return Command.shell(script, awaits="ovn-controller to connect to the southbound database")


def _settings(cloud: Cloud, host: Host) -> dict[str, object]:
    networks = [each.name for each in physical.on(cloud, host)]
    external_ids = {
        "hostname": host.name,
        "ovn-remote": common.remotes(cloud, common.CHASSIS_PORT),
        "ovn-remote-probe-interval": str(1000 * cloud.timers.ovn_slow_probe),
        "ovn-encap-type": backend.GENEVE.network_type,
        "ovn-encap-ip": str(openvswitch.tunnel_address(cloud, host)),
        "ovn-bridge-mappings": ",".join(f"{name}:{physical.bridge(name)}" for name in networks),
        # Otherwise a distributed router's MAC address would flap between the ports of a VLAN's switch.
        "ovn-chassis-mac-mappings": ",".join(f"{name}:{_mac(cloud, host, name)}" for name in networks),
    }
    return {"gateway": "network" in host.roles, "external_ids": external_ids}


def _mac(cloud: Cloud, host: Host, network: str) -> str:
    return "02:" + hashlib.sha256(f"{cloud.name} {host.name} {network}".encode()).digest()[:5].hex(":")
