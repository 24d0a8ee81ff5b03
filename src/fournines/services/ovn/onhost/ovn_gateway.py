"""The uplink monitor of an OVN gateway: withdraws this host while another one has a better uplink.

ovn_gateway.py FILE
"""

import json
import sys
import time
from pathlib import Path
from typing import Any

from fournines.services.openstack.neutron.onhost import uplinks
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import HEALTHY
from fournines.services.ovn.onhost.ovn_candidacy import WITHDRAWN, mark, offered, publish
from fournines.services.ovn.onhost.ovn_rule import should_withdraw


class Monitor:
    def __init__(self, config: "dict[str, Any]") -> None:
        self.networks, self._tunnels = uplinks.networks(config), uplinks.Links(*config["tunnel"])
        self._peers = [(address, config["port"]) for address in config["others"]]
        self._tunneled = False

    def status(self) -> "dict[str, Any]":
        # Peers get the worse of both levels, and are compared with the better: noticing later must not look better.
        levels = {name: min(each.state.level, each.state.seen) for name, each in self.networks.items()}
        level = min(levels.values(), default=HEALTHY)
        return {"level": level, "levels": levels, "tunnels": self._tunneled, "offered": offered()}

    def poll(self) -> None:
        self._tunneled = self._tunnels.up()
        for network in self.networks.values():
            network.poll(time.monotonic())
        levels = {name: max(each.state.level, each.state.seen) for name, each in self.networks.items()}
        peers = (status for peer in self._peers if (status := uplinks.query(*peer)))
        withdraw = min(levels.values(), default=HEALTHY) < HEALTHY and should_withdraw(levels, peers)
        if withdraw != WITHDRAWN.exists():
            print("withdrawing: another gateway has a better uplink" if withdraw else "no longer withdrawn", flush=True)
            mark(WITHDRAWN, withdraw)


def main() -> None:
    config = json.loads(Path(sys.argv[1]).read_text())
    monitor = Monitor(config)
    publish()
    uplinks.run(config, monitor.networks, monitor.status, monitor.poll)


if __name__ == "__main__":
    main()
