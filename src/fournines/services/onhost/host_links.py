"""The interfaces that connect this host to a network, and whether they have carrier."""

import json
import subprocess
import sys
from pathlib import Path

INTERFACES = Path("/sys/class/net")


def interfaces(bridge: str, address: str) -> "list[str]":
    """The bridge's ports that are interfaces of this host; without that bridge, the interface that has the address.

    Exits if OVSDB does not respond, because the address may then be on a bridge whose ports are unknown.
    """
    done = _run("ovs-vsctl", "--timeout=5", "list-ports", bridge)
    if done.returncode == 0:
        return [port for port in done.stdout.split() if (INTERFACES / port).exists()]
    if "no bridge named" not in done.stderr:
        sys.exit(done.stderr.strip()[-300:] or "ovs-vsctl: no response")
    output = _run("ip", "-json", "address", "show", "to", address).stdout
    holders = [each["ifname"] for each in json.loads(output or "[]") if each]
    # When several networks share one interface, another bridge may hold all their addresses.
    return holders if bridge in holders else [port for holder in holders for port in interfaces(holder, address)]


def has_link(interface: str) -> bool:
    try:
        return (INTERFACES / interface / "carrier").read_text().strip() == "1"
    except OSError:
        # The interface is administratively down, or gone.
        return False


def _run(*argv: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(argv, capture_output=True, text=True, check=False, timeout=10)
