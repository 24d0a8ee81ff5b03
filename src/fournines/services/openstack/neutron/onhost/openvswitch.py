"""Sets up Open vSwitch on this host from /etc/fournines/openvswitch.json. Idempotent.

    openvswitch.py datapath   before ovs-vswitchd starts: detect the datapath, and write it for Neutron's agents to
                              /run/fournines-found/openvswitch.conf
    openvswitch.py bridges    once it runs: restore its flows, and create the bridges that hold the host's interfaces
    openvswitch.py attach     in the background: wait for an address that was missing, and attach its interface
    openvswitch.py save       before it stops: save its flows (`openvswitch_flows.py`)

The kernel datapath is detected by creating one. Without it ovs-vswitchd forwards in userspace (`netdev`), and sees only
traffic on its own bridges, so the tunnel address must be on a bridge too.

After a crash the switch starts without flows, and flushes the kernel's too. Another host takes the routers over before
Neutron's agent restores the tunnels, and both would answer for the same addresses (8 to 10 s of outage, up to 36 s,
instead of 3.5 s). So this host gives up its routers then.

In a clean restart, with either datapath, active routers stay: they may have no standby. Standby routers stop, or they
would become active for lack of advertisements.

When an interface becomes a bridge port, its addresses and routes move to the bridge. An interface that carries tunnels
and other traffic, such as Corosync's or Ceph's, never becomes one: see `openvswitch_beside.py`.
"""

import json
import os
import subprocess
import sys
import time
from typing import Any

from fournines.atomic import write_atomic
from fournines.polling import wait_until
from fournines.services.onhost.host_links import OWN_PORTS, VXLAN_VETH
from fournines.services.openstack.neutron.onhost import openvswitch_flows
from fournines.services.openstack.neutron.onhost.l3_keepalived import CONFIGURATIONS, primaries, resign
from fournines.services.openstack.neutron.onhost.openvswitch_addresses import move_addresses
from fournines.services.openstack.neutron.onhost.openvswitch_beside import VXLAN_PORT, attach_beside, detach_beside
from fournines.services.openstack.neutron.onhost.openvswitch_commands import (
    add_bridge,
    await_interface_with,
    await_link,
    global_addresses,
    interface_with,
    links,
    ports_of,
    run,
    vsctl,
)
from fournines.services.openstack.neutron.onhost.openvswitch_devices import attach_devices, release_devices

CONFIGURATION = "/etc/fournines/openvswitch.json"
DETECTED_CONF = "/run/fournines-found/openvswitch.conf"
TUNNEL_BRIDGE = "br-underlay"
_TEST_DATAPATH = "nines-trial"
_ATTACH_UNIT = "fournines-bridge-attach.service"
ADDRESS_WAIT_S = 30
ZONE_LIMIT = 1 << 18
"""Connections in one conntrack zone: a network's guests, or with OVN a port. They share the host's table."""


def has_kernel_datapath() -> bool:
    run("modprobe", "openvswitch", check=False)
    run("ovs-dpctl", "del-dp", _TEST_DATAPATH, check=False)
    created = subprocess.run(["ovs-dpctl", "add-dp", _TEST_DATAPATH], capture_output=True, check=False, timeout=30)
    run("ovs-dpctl", "del-dp", _TEST_DATAPATH, check=False)
    return created.returncode == 0


def datapath(wanted: "dict[str, Any]") -> None:
    snapshot = openvswitch_flows.claim()
    kernel = detected_datapath() == "system" if snapshot else has_kernel_datapath()
    routers = {each.name.partition(".")[0] for each in CONFIGURATIONS.glob("*.pid.keepalived")}
    resign(routers.difference(snapshot["active_routers"] if snapshot else ()))
    settings = (
        # TSO passes guests' TCP segments whole. Without it, nothing fills in their offloaded checksums.
        f"other_config:userspace-tso-enable={str(not kernel).lower()}",
        # Always set: an interrupted restart may have left it on.
        f"other_config:flow-restore-wait={str(bool(snapshot)).lower()}",
        f"external_ids:system-id={wanted.get('chassis', wanted['host'])}",
    )
    vsctl("init", "--", "set", "Open_vSwitch", ".", *settings, wait=False)
    # With netdev, internal ports vanish with ovs-vswitchd, along with what agents configured on them. veths survive.
    text = f"[DEFAULT]\novs_use_veth = {str(not kernel).lower()}\n\n[ovs]\ndatapath_type = {datapath_type(kernel)}\n"
    os.makedirs(os.path.dirname(DETECTED_CONF), exist_ok=True)
    write_atomic(DETECTED_CONF, text)


def datapath_type(kernel: bool) -> str:
    return "system" if kernel else "netdev"


def detected_datapath() -> str:
    with open(DETECTED_CONF) as file:
        return file.read().split("datapath_type = ")[1].strip()


def interface_in(bridge: str) -> "str | None":
    """The host's interface that is a port of the bridge."""
    ports = [each for each in ports_of(bridge) if not each.startswith(OWN_PORTS)]
    return next((each for each in ports if each in links()), None)


def ensure_bridge(name: str, address: str, prefix: int, kind: str) -> None:
    """Ensures that the bridge has the address, and has the interface that held the address as a port."""
    port = interface_in(name) or await_interface_with(address)
    if port == name:
        sys.exit(f"{name} has the address {address}, but no interface of this host as a port")
    link = links()[port]
    add_bridge(name, kind, link["address"])
    vsctl("--may-exist", "add-port", name, port)
    await_link(name)
    run("ip", "link", "set", name, "mtu", str(link["mtu"]), "up")
    run("ip", "link", "set", port, "up")
    move_addresses(link, name, f"{address}/{prefix}")


def attach_or_defer(name: str, address: str, prefix: int, kind: str) -> None:
    """systemd-networkd assigns no address without carrier. One dead cable must not stop the host's other bridges."""
    if interface_in(name) or wait_until(lambda: interface_with(address), ADDRESS_WAIT_S, 0.2):
        ensure_bridge(name, address, prefix, kind)
        return
    print(f"no interface has the address {address}: {name} stays empty until one does")
    add_bridge(name, kind, "02:" + os.urandom(5).hex(":"))
    options = ("--no-block", "--collect", f"--unit={_ATTACH_UNIT}", "--property=Restart=on-failure")
    # Fails if it still waits since an earlier start.
    run("systemd-run", *options, sys.executable, "-IS", sys.argv[0], "attach", check=False)


def ensure_tunnel_bridge(
    address: str, prefix: int, shared: bool, gateway: "str | None", udp_port: int = VXLAN_PORT
) -> None:
    """For the userspace datapath. `shared`: the address serves other traffic too."""
    if shared and (port := interface_in(TUNNEL_BRIDGE)):
        # The cloud had a tunnel network.
        if TUNNEL_BRIDGE in links():
            move_addresses(links()[TUNNEL_BRIDGE], port)
        vsctl("del-br", TUNNEL_BRIDGE)
    if VXLAN_VETH in ports_of(TUNNEL_BRIDGE):
        # The address or its interface may have changed. The switch has just started, so no traffic is lost.
        detach_beside(TUNNEL_BRIDGE)
    if not interface_in(TUNNEL_BRIDGE):
        interface = await_interface_with(address, besides=TUNNEL_BRIDGE)
        if shared or sum(each["family"] == "inet" for each in global_addresses(links()[interface])) > 1:
            attach_beside(TUNNEL_BRIDGE, interface, address, prefix, gateway, udp_port)
            return
    ensure_bridge(TUNNEL_BRIDGE, address, prefix, "netdev")


def bridges(wanted: "dict[str, Any]") -> None:
    openvswitch_flows.restore()
    kind, devices = detected_datapath(), wanted.get("devices", {})
    release_devices(devices)
    for name, bridge in sorted(wanted["bridges"].items()):
        if not bridge["netdev_only"]:
            attach_or_defer(name, bridge["address"], bridge["prefix"], kind)
        elif kind == "netdev":
            ensure_tunnel_bridge(
                bridge["address"],
                bridge["prefix"],
                bridge.get("shared", False),
                bridge.get("gateway"),
                wanted.get("port", VXLAN_PORT),
            )
    attach_devices(wanted["host"], devices, kind)
    if kind == "netdev":
        # The default is 15 minutes, for which a peer that returns with another MAC address would be unreachable.
        run("ovs-appctl", "tnl/neigh/aging", "30", check=False)
    else:
        # The datapath exists only with a bridge, and a compute host has none before its agent starts.
        run("ovs-dpctl", "add-dp", "ovs-system", check=False)
        run("ovs-dpctl", "ct-set-limits", "system@ovs-system", f"default={ZONE_LIMIT}", check=False)


def attach(wanted: "dict[str, Any]") -> None:
    for name, bridge in wanted["bridges"].items():
        if not bridge["netdev_only"] and not interface_in(name):
            while not (port := interface_with(bridge["address"])):
                time.sleep(1)
            # Its routes follow the address.
            time.sleep(2)
            # The datapath ID would change with the MAC address, and Neutron's agent would lose the bridge.
            pinned = f"other-config:datapath-id={vsctl('get', 'Bridge', name, 'datapath_id')}"
            vsctl("set", "Bridge", name, pinned, f'other-config:hwaddr="{links()[port]["address"]}"')
            ensure_bridge(name, bridge["address"], bridge["prefix"], detected_datapath())


def save(_: "dict[str, Any]") -> None:
    # systemd also runs this after a crash, without MAINPID.
    if os.environ.get("MAINPID"):
        openvswitch_flows.save(primaries())


if __name__ == "__main__":
    with open(CONFIGURATION) as file:
        content = json.load(file)
    {"datapath": datapath, "bridges": bridges, "attach": attach, "save": save}[sys.argv[1]](content)
