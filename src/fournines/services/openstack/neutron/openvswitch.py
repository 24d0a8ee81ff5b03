"""Open vSwitch on network and compute hosts.

The datapath is detected on the host at each boot; see `onhost/openvswitch.py`. The database is in /run, so that program
and Neutron's agent rebuild all of it after a reboot.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from ipaddress import IPv4Address

from fournines.model.cloud import Cloud, Host
from fournines.model.columns import Letter
from fournines.model.networks import EXTERNAL as EXTERNAL
from fournines.model.ports import LivenessProbe, Port
from fournines.model.protocols import ConfigError, Validated
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command, Disruption
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services.openstack.neutron import backend, physical, switch_restart
from fournines.services.openstack.neutron.onhost.openvswitch_beside import VXLAN_PORT
from fournines.services.ovn.common import chassis_name
from fournines.services.protocols import Drainable, Networked, Provisioned, Supervised
from fournines.services.render import restart_after, unit
from fournines.state import Vault

EXTERNAL_BRIDGE = physical.bridge(EXTERNAL)
TUNNEL = "tunnel"
TUNNEL_BRIDGE = "br-underlay"
"""Exists only with the userspace datapath."""
DETECTED_CONF = "/run/fournines-found/openvswitch.conf"
"""Options for Neutron's agents that depend on the detected datapath. Exists once ovs-vswitchd runs."""
UNIT = "ovs-vswitchd.service"
_PROGRAM = "/usr/local/lib/fournines/openvswitch.py"
_CONFIGURATION = "/etc/fournines/openvswitch.json"
_DATABASE_UNIT = "/etc/systemd/system/ovsdb-server.service"
_SWITCH_UNIT = f"/etc/systemd/system/{UNIT}"
_SOCKET = "/run/openvswitch/db.sock"
_DATABASE = "/run/openvswitch/conf.db"
_LOGS = "-vconsole:warn -vfile:off -vsyslog:off"


class OpenVSwitch(Validated, Provisioned, Networked, Supervised, Drainable):
    name = "openvswitch"
    roles = ("network", "compute")
    strategies = (LOCAL,)
    ports = (Port(VXLAN_PORT, "udp", "links"),)
    packages = ("openvswitch-switch", "iproute2", "ethtool")
    masked = ("openvswitch-switch.service",)
    log_units = (UNIT, "ovsdb-server.service")
    # ovs-vswitchd keeps forwarding without its database.
    helpers = ("ovsdb-server.service",)
    liveness_probe = LivenessProbe("/run/openvswitch/ovs-vswitchd.{pid}.ctl", '{"id":0,"method":"version","params":[]}')
    primary = "router"

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        # Without any physical network, routers would lead nowhere.
        external = EXTERNAL in cloud.networks or not cloud.physical_networks
        for host in cloud.services[self.name].hosts:
            wanted = [cloud.network(TUNNEL).name, *([EXTERNAL] if external and "network" in host.roles else [])]
            if missing := [network for network in wanted if network not in host.addresses]:
                roles = " and ".join(role for role in self.roles if role in host.roles)
                text = f"hosts.{host.name}: the role {roles} needs an address on the network {' and '.join(missing)}"
                if EXTERNAL in missing and EXTERNAL not in cloud.networks:
                    text += "; or declare an interface without an address under physical_networks"
                yield ConfigError(("hosts", host.name), text)

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        return (Port(backend.encapsulation(cloud).port, "udp", "links"),)

    def fault_class(self, unit: str) -> Letter:
        return "S" if unit == UNIT else "A"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_PROGRAM, content=on_host("openvswitch.py"), mode=0o755)
        yield File(path=_CONFIGURATION, content=_configuration(cloud, host))
        yield File(path=_DATABASE_UNIT, content=_database_unit())
        yield File(path=_SWITCH_UNIT, content=_switch_unit())
        yield Unit(name="ovsdb-server.service", reads=(_DATABASE_UNIT,))
        yield Unit(name=UNIT, reads=(_SWITCH_UNIT, _DATABASE_UNIT, _PROGRAM, _CONFIGURATION))

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        yield switch_restart.disruption(cloud, host, UNIT)
        yield Disruption(units=self.helpers, impact="new ports on the host wait; traffic continues")

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command.piped("openvswitch_links.py", awaits="ovs-vswitchd to respond and its links to be up", timeout=8)


def has_external_bridge(host: Host) -> bool:
    """Whether the host's routers or guests can be attached to the external network."""
    return EXTERNAL in host.addresses and not host.roles.isdisjoint(OpenVSwitch.roles)


def tunnel_address(cloud: Cloud, host: Host) -> IPv4Address:
    return host.addresses[cloud.network(TUNNEL).name]


def _devices(cloud: Cloud, host: Host) -> dict[str, str]:
    """Physical network -> the host's interface, where that has no address."""
    return {each.name: device for each in physical.on(cloud, host) if (device := each.devices[host.name])}


def _configuration(cloud: Cloud, host: Host) -> str:
    def addressed(purpose: str, netdev_only: bool) -> dict[str, object]:
        network = cloud.network(purpose)
        address = host.addresses[network.name]
        return {
            "address": str(address),
            "prefix": network.subnet_of(address).cidr.prefixlen,
            "netdev_only": netdev_only,
        }

    bridges = {EXTERNAL_BRIDGE: addressed(EXTERNAL, netdev_only=False)} if has_external_bridge(host) else {}
    bridges[TUNNEL_BRIDGE] = addressed(TUNNEL, netdev_only=True)
    if TUNNEL not in cloud.networks:
        gateway = cloud.network(TUNNEL).subnet_of(tunnel_address(cloud, host)).gateway
        bridges[TUNNEL_BRIDGE] |= {"shared": True, "gateway": gateway and str(gateway)}
    devices = {
        physical.bridge(name): {"device": device, "mtu": cloud.physical_networks[name].mtu}
        for name, device in sorted(_devices(cloud, host).items())
    }
    content = {"host": host.name, "bridges": bridges, **({"devices": devices} if devices else {})}
    ovn = {"chassis": chassis_name(host), "port": backend.GENEVE.port} if backend.uses_ovn(cloud) else {}
    return json.dumps(content | ovn, indent=1) + "\n"


_COMMON_SETTINGS = (
    *restart_after("0.2"),
    ("LimitNOFILE", "65536"),
    ("OOMScoreAdjust", "-900"),
)


def _database_unit() -> str:
    make = f"test -e {_DATABASE} || ovsdb-tool create {_DATABASE} /usr/share/openvswitch/vswitch.ovsschema"
    return unit(
        "Open vSwitch's database",
        unit=[("Before", "network.target"), ("StartLimitIntervalSec", "0")],
        service=[
            ("Type", "simple"),
            ("RuntimeDirectory", "openvswitch"),
            ("RuntimeDirectoryPreserve", "yes"),
            ("ExecStartPre", f"/bin/sh -c '{make}'"),
            (
                "ExecStart",
                f"/usr/sbin/ovsdb-server {_DATABASE} --remote=punix:{_SOCKET} --pidfile {_LOGS}"
                " --remote=db:Open_vSwitch,Open_vSwitch,manager_options",
            ),
            ("ExecStartPost", f"/bin/sh -c 'until [ -S {_SOCKET} ]; do sleep 0.05; done'"),
            ("TimeoutStartSec", "60"),
            *_COMMON_SETTINGS,
        ],
    )


def _switch_unit() -> str:
    return unit(
        "Open vSwitch",
        unit=[
            # The interfaces must be configured first: the bridges take over their addresses and routes.
            ("After", "ovsdb-server.service network-pre.target networking.service"),
            # Not `Requires`, with which a restart of the database would restart the switch too.
            ("Wants", "ovsdb-server.service"),
            ("Before", "network.target"),
            ("StartLimitIntervalSec", "0"),
        ],
        service=[
            ("Type", "simple"),
            ("ExecStartPre", f"/usr/bin/python3 -IS {_PROGRAM} datapath"),
            ("ExecStart", f"/usr/sbin/ovs-vswitchd unix:{_SOCKET} --pidfile {_LOGS} --mlockall"),
            ("ExecStartPost", f"/usr/bin/python3 -IS {_PROGRAM} bridges"),
            ("ExecStop", f"-/usr/bin/timeout 10 /usr/bin/python3 -IS {_PROGRAM} save"),
            ("TimeoutStartSec", "120"),
            ("LimitMEMLOCK", "infinity"),
            # The default of ovs-ctl. It also shortens a restart on a busy host.
            ("Nice", "-10"),
            *_COMMON_SETTINGS,
        ],
    )
