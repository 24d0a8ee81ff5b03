"""Configures ovn-controller in Open vSwitch's database, which is empty after each boot. Idempotent.

ovn_chassis.py FILE
"""

import json
import sys
from pathlib import Path

from fournines.services.openstack.neutron.onhost.openvswitch import detected_datapath
from fournines.services.openstack.neutron.onhost.openvswitch_commands import vsctl
from fournines.services.ovn.onhost.ovn_candidacy import publish

_MANAGER = "ptcp:6640:127.0.0.1"
"""For Nova and the metadata agent, which are not root."""


def main() -> None:
    config = json.loads(Path(sys.argv[1]).read_text())
    settings = {**config["external_ids"], "ovn-bridge-datapath-type": detected_datapath()}
    publish(config["gateway"])
    values = (f"external_ids:{key}={json.dumps(value)}" for key, value in settings.items())
    vsctl("set", "Open_vSwitch", ".", *values, wait=False)
    if _MANAGER not in vsctl("get-manager").split():
        vsctl("--inactivity-probe=0", "set-manager", _MANAGER, wait=False)


if __name__ == "__main__":
    main()
