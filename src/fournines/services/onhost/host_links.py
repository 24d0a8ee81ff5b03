"""The interfaces that connect this host to a network, and whether they have carrier."""

import json
import subprocess
import sys
from pathlib import Path

INTERFACES = Path("/sys/class/net")
OWN_PORTS = "nines-"
"""Name prefix of the bridge ports that we create. They lead to no cable."""
VXLAN_VETH = f"{OWN_PORTS}vxlan"
"""The only port of a bridge that is beside its interface (`openvswitch_beside.py`)."""


def interfaces(bridge: str, address: str) -> "list[str]":
    """The bridge's ports that are interfaces of this host; without that bridge, the interface that has the address.

    Exits if OVSDB does not respond, because the address may then be on a bridge whose ports are unknown.
    """
    done = _run("ovs-vsctl", "--timeout=5", "list-ports", bridge)
    if VXLAN_VETH in done.stdout.split():
        return [holder for holder in holders(address) if holder != bridge]
    if done.returncode == 0:
        return [port for port in done.stdout.split() if (INTERFACES / port).exists() and not port.startswith(OWN_PORTS)]
    if "no bridge named" not in done.stderr:
        sys.exit(done.stderr.strip()[-300:] or "ovs-vsctl: no response")
    found = holders(address) if address else []
    # When several networks share one interface, another bridge may hold all their addresses.
    return found if bridge in found else [port for holder in found for port in interfaces(holder, address)]


def holders(address: str) -> "list[str]":
    output = _run("ip", "-json", "address", "show", "to", address).stdout
    return [each["ifname"] for each in json.loads(output or "[]") if each]


def has_link(interface: str) -> bool:
    try:
        return (INTERFACES / interface / "carrier").read_text().strip() == "1"
    except OSError:
        # The interface is administratively down, or gone.
        return False


def _run(*argv: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(argv, capture_output=True, text=True, check=False, timeout=10)
