"""Whether this host offers itself as a gateway. Neutron reschedules routers whenever that changes.

ovn_candidacy.py drain|restore
"""

import fcntl
import sys
from pathlib import Path

from fournines.services.openstack.neutron.onhost.openvswitch_commands import vsctl

DRAINED = Path("/var/lib/fournines/ovn-gateway-drained")
WITHDRAWN = Path("/run/fournines-ovn-gateway-withdrawn")
"""Exists while another gateway has a better uplink."""
RESTARTING = Path("/run/fournines-ovn-gateway-restarting")
"""Exists around a restart of the switch."""
IN_MAINTENANCE = "nines-maintenance"
"""Reaches the southbound database, and so is visible while the host is off."""


def offered() -> bool:
    return not any(marker.exists() for marker in (DRAINED, WITHDRAWN, RESTARTING))


def publish(gateway: bool = True) -> None:
    with open("/run/fournines-ovn-gateway.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        options = IN_MAINTENANCE if DRAINED.exists() else "enable-chassis-as-gw" if offered() else ""
        vsctl("set", "Open_vSwitch", ".", f'external_ids:ovn-cms-options="{options if gateway else ""}"', wait=False)


def mark(marker: Path, present: bool) -> None:
    if present:
        marker.touch()
    else:
        marker.unlink(missing_ok=True)
    publish()


if __name__ == "__main__":
    mark(DRAINED, sys.argv[1] == "drain")
