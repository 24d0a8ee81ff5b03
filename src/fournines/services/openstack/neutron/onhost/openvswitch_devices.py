"""The bridges of physical networks whose interface has no address.

A missing or unusable interface leaves its bridge empty, which the health check reports. Failing instead would stop
ovs-vswitchd, and with it the host's other networks.
"""

import contextlib
import hashlib
import sys
from pathlib import Path
from typing import Any

from fournines.polling import wait_until
from fournines.services.openstack.neutron.onhost.openvswitch_commands import (
    add_bridge,
    global_addresses,
    links,
    run,
    vsctl,
)

_MARK = "external_ids:fournines-bridge"
_SILENT = {"ipv6/conf/{}/disable_ipv6": "1", "ipv4/conf/{}/arp_ignore": "8", "ipv4/conf/{}/rp_filter": "1"}
"""With the userspace datapath the kernel sees a port's packets too. It must neither respond nor use SLAAC."""
_SYSCTLS = Path("/proc/sys/net")
APPEAR_S = 20
"""At boot a bond may be created late."""


def attach_devices(host: str, wanted: "dict[str, dict[str, Any]]", kind: str) -> None:
    """`wanted`: bridge -> {device, mtu}."""
    wait_until(lambda: {each["device"] for each in wanted.values()} <= links().keys(), APPEAR_S, 0.2)
    for bridge, each in sorted(wanted.items()):
        # The datapath ID derives from this address, and must not change with the ports.
        add_bridge(bridge, kind, "02:" + hashlib.sha256(f"{host} {bridge}".encode()).digest()[:5].hex(":"))
        device = each["device"]
        link = links().get(device)
        # An address from SLAAC is nobody's intention, and goes when IPv6 is disabled.
        if link is None or any(one["family"] == "inet" or not one.get("dynamic") for one in global_addresses(link)):
            print(f"{device} {'has an address' if link else 'does not exist'}: not added to {bridge}", file=sys.stderr)
            continue
        for key, value in _SILENT.items():
            with contextlib.suppress(FileNotFoundError):  # IPv6 may be disabled
                (_SYSCTLS / key.format(device)).write_text(value)
        # Never lowered: the host's own VLAN interfaces on this device would shrink with it.
        if link["mtu"] < each["mtu"]:
            run("ip", "link", "set", device, "mtu", str(each["mtu"]), check=False)
        run("ip", "link", "set", device, "up", check=False)
        vsctl("--may-exist", "add-port", bridge, device, "--", "set", "Port", device, f"{_MARK}={bridge}")


def release_devices(wanted: "dict[str, dict[str, Any]]") -> None:
    """Takes the devices that are no longer wanted out of their bridges.

    An empty bridge stays until the next boot: Neutron's agent exits if one is missing that it still has a mapping for.
    """
    for device in vsctl("--bare", "--columns=name", "find", "Port", f'{_MARK}!=""').split():
        if wanted.get(vsctl("port-to-br", device), {}).get("device") != device:
            vsctl("del-port", device)
            for key in _SILENT:
                with contextlib.suppress(FileNotFoundError):
                    (_SYSCTLS / key.format(device)).write_text((_SYSCTLS / key.format("default")).read_text())
