"""Exits 0 when a table of br-int has flows, or the daemon that installs them is not running.

openvswitch_forwards.py UNIT TABLE
"""

import sys

from fournines.services.openstack.neutron.onhost.openvswitch_commands import run


def main(unit: str, table: str) -> None:
    if run("systemctl", "is-active", unit, check=False) and not run(
        "ovs-ofctl", "--timeout=10", "--no-stats", "dump-flows", "br-int", f"table={table}"
    ):
        sys.exit(f"{unit} has not installed its flows in br-int")


if __name__ == "__main__":
    main(*sys.argv[1:])
