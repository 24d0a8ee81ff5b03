"""Sets up Open vSwitch on this host from /etc/fournines/openvswitch.json. Idempotent.

    openvswitch.py datapath   before ovs-vswitchd starts: detect the datapath, and write it for Neutron's agents to
                              /run/fournines-found/openvswitch.conf
    openvswitch.py bridges    once it runs: create the bridges that hold the host's interfaces

The kernel datapath is detected by creating one. Without it ovs-vswitchd forwards in userspace (`netdev`), which has two
consequences:

- It sees only traffic on its own bridges, so the tunnel address must be on a bridge too.
- While it is down, so are the routers' networks. Another host takes the routers over before Neutron's agent restores
  the tunnels, and both would answer for the same addresses (8 to 10 s of outage, up to 36 s, instead of 3.5 s). So this
  host gives up its routers when ovs-vswitchd starts.

When an interface becomes a bridge port, its addresses and routes move to the bridge.
"""

import json
import os
import subprocess
import sys
import time
from typing import Any

from fournines.services.openstack.neutron.onhost.l3_keepalived import CONFIGURATIONS, resign

CONFIGURATION = "/etc/fournines/openvswitch.json"
DETECTED_CONF = "/run/fournines-found/openvswitch.conf"
_TEST_DATAPATH = "nines-trial"


def run(*argv: str, check: bool = True) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=60)
    if check and done.returncode:
        sys.exit(f"{' '.join(argv)}: {(done.stderr or done.stdout).strip()[-500:]}")
    return done.stdout if done.returncode == 0 else ""


def vsctl(*argv: str, wait: bool = True) -> str:
    return run("ovs-vsctl", "--timeout=30", *(() if wait else ("--no-wait",)), *argv).strip()


def has_kernel_datapath() -> bool:
    run("modprobe", "openvswitch", check=False)
    run("ovs-dpctl", "del-dp", _TEST_DATAPATH, check=False)
    created = subprocess.run(["ovs-dpctl", "add-dp", _TEST_DATAPATH], capture_output=True, check=False, timeout=30)
    run("ovs-dpctl", "del-dp", _TEST_DATAPATH, check=False)
    return created.returncode == 0


def datapath(wanted: "dict[str, Any]") -> None:
    kernel = has_kernel_datapath()
    if not kernel:
        resign(each.name.partition(".")[0] for each in CONFIGURATIONS.glob("*.pid.keepalived"))
    vsctl("init", wait=False)
    # TSO passes guests' TCP segments whole. Without it, nothing fills in their offloaded checksums.
    tso = f"other_config:userspace-tso-enable={str(not kernel).lower()}"
    vsctl("set", "Open_vSwitch", ".", tso, f"external_ids:system-id={wanted['host']}", wait=False)
    # With netdev, internal ports vanish with ovs-vswitchd, along with what agents configured on them. veths survive.
    text = f"[DEFAULT]\novs_use_veth = {str(not kernel).lower()}\n\n[ovs]\ndatapath_type = {datapath_type(kernel)}\n"
    os.makedirs(os.path.dirname(DETECTED_CONF), exist_ok=True)
    with open(f"{DETECTED_CONF}.new", "w") as file:
        file.write(text)
    os.rename(f"{DETECTED_CONF}.new", DETECTED_CONF)


def datapath_type(kernel: bool) -> str:
    return "system" if kernel else "netdev"


def detected_datapath() -> str:
    with open(DETECTED_CONF) as file:
        return file.read().split("datapath_type = ")[1].strip()


def links() -> "dict[str, dict[str, Any]]":
    return {link["ifname"]: link for link in json.loads(run("ip", "-json", "address", "show"))}


def interface_with(address: str) -> "str | None":
    """The interface that has that address."""
    for name, link in links().items():
        if any(each.get("local") == address for each in link["addr_info"]):
            return name
    return None


def await_interface_with(address: str) -> str:
    """Waits for an interface with the address: at boot it may not be configured yet."""
    end = time.monotonic() + 30
    while (name := interface_with(address)) is None:
        if time.monotonic() > end:
            sys.exit(f"no interface has the address {address}")
        time.sleep(0.2)
    return name


def await_link(name: str) -> None:
    end = time.monotonic() + 20
    while name not in links():
        if time.monotonic() > end:
            sys.exit(f"ovs-vswitchd has not created {name} after 20 s: {vsctl('get', 'Bridge', name, 'status')}")
        time.sleep(0.05)


def ensure_bridge(name: str, address: str, prefix: int, kind: str) -> None:
    """Ensures that the bridge has the address, and has the interface that held the address as a port."""
    exists = name in vsctl("list-br").split()
    ports = vsctl("list-ports", name).split() if exists else []
    port = next((each for each in ports if each in links()), None) or await_interface_with(address)
    if port == name:
        sys.exit(f"{name} has the address {address}, but no interface of this host as a port")
    link = links()[port]
    if not exists:
        # Only on creation: Neutron's agent takes over the external bridge, and its settings must stay.
        vsctl(
            *("add-br", name, "--", "set", "Bridge", name, f"datapath_type={kind}", "fail_mode=standalone"),
            # A stable MAC address, so that neighbours need not relearn it whenever the bridge is recreated.
            f'other-config:hwaddr="{link["address"]}"',
        )
    vsctl("--may-exist", "add-port", name, port)
    await_link(name)
    others = [each for each in link["addr_info"] if each["scope"] == "global" and each["local"] != address]
    routes = [each for each in json.loads(run("ip", "-json", "route", "show", "dev", port)) if "gateway" in each]
    run("ip", "link", "set", name, "mtu", str(link["mtu"]), "up")
    run("ip", "link", "set", port, "up")
    run("ip", "address", "flush", "dev", port, "scope", "global")
    run("ip", "address", "replace", f"{address}/{prefix}", "brd", "+", "dev", name)
    for each in others:
        run("ip", "address", "replace", f"{each['local']}/{each['prefixlen']}", "dev", name)
    for route in routes:
        run("ip", "route", "replace", route["dst"], "via", route["gateway"], "dev", name)


def bridges(wanted: "dict[str, Any]") -> None:
    kind = detected_datapath()
    for name, bridge in sorted(wanted["bridges"].items()):
        if kind == "netdev" or not bridge["netdev_only"]:
            ensure_bridge(name, bridge["address"], bridge["prefix"], kind)
    if kind == "netdev":
        # The default is 15 minutes, for which a peer that returns with another MAC address would be unreachable.
        run("ovs-appctl", "tnl/neigh/aging", "30", check=False)


if __name__ == "__main__":
    with open(CONFIGURATION) as file:
        content = json.load(file)
    {"datapath": datapath, "bridges": bridges}[sys.argv[1]](content)
