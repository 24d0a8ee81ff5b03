"""Runs ip(8) and ovs-vsctl(8) for the programs that set up Open vSwitch."""

import json
import subprocess
import sys
from typing import Any

from fournines.polling import attempts, wait_until


def run(*argv: str, check: bool = True) -> str:
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=60)
    if check and done.returncode:
        sys.exit(f"{' '.join(argv)}: {(done.stderr or done.stdout).strip()[-500:]}")
    return done.stdout if done.returncode == 0 else ""


def vsctl(*argv: str, wait: bool = True) -> str:
    return run("ovs-vsctl", "--timeout=30", *(() if wait else ("--no-wait",)), *argv).strip()


def links() -> "dict[str, dict[str, Any]]":
    return {link["ifname"]: link for link in json.loads(run("ip", "-json", "address", "show"))}


def global_addresses(link: "dict[str, Any]") -> "list[dict[str, Any]]":
    return [each for each in link["addr_info"] if each["scope"] == "global"]


def interface_with(address: str, besides: str = "") -> str:
    """Empty if none has the address."""
    found = (name for name, link in links().items() if any(each.get("local") == address for each in link["addr_info"]))
    return next((name for name in found if name != besides), "")


def await_interface_with(address: str, besides: str = "") -> str:
    """Waits for an interface with the address: at boot it may not be configured yet."""
    for _ in attempts(30, 0.2):
        if name := interface_with(address, besides):
            return name
    sys.exit(f"no interface has the address {address}")


def await_link(name: str) -> None:
    if not wait_until(lambda: name in links(), 20, 0.05):
        sys.exit(f"ovs-vswitchd has not created {name} after 20 s: {vsctl('get', 'Bridge', name, 'status')}")


def ports_of(bridge: str) -> "list[str]":
    """Empty if the bridge does not exist."""
    return vsctl("list-ports", bridge).split() if bridge in vsctl("list-br").split() else []


def add_bridge(name: str, kind: str, mac: str) -> None:
    """Creates the bridge if it is missing. Neutron's agent takes bridges over, and its settings must stay."""
    if name not in vsctl("list-br").split():
        vsctl(
            *("add-br", name, "--", "set", "Bridge", name, f"datapath_type={kind}", "fail_mode=standalone"),
            # A stable MAC address, so that neighbours need not relearn it whenever the bridge is recreated.
            f'other-config:hwaddr="{mac}"',
        )
