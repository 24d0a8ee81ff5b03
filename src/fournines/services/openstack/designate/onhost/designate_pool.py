"""Updates Designate's pools from the file in the first argument, with designate-central's code in this process.

`designate-manage pool update` cannot remove an NS record from a pool with a catalog zone: it fails with
RecordSetNotFound. It also overwrites the primaries of customers' secondary zones, and must change all zones within one
RPC timeout.
"""

import json
import os
import sys
from importlib import import_module
from typing import Any


def _central() -> Any:
    """A central service that does not serve, and sees only the zones that have the pool's NS records."""
    module: Any = import_module("designate.central.service")
    import_module("designate.utils").read_config("designate", ["designate-manage"])
    central = module.Service()
    central.notifier = import_module("designate.rpc").get_notifier("central")
    find = central.find_zones

    def primary_zones(context: object, criterion: "dict[str, str]") -> object:
        return find(context, {**criterion, "type": "PRIMARY", "action": "!DELETE"})

    central.find_zones = primary_zones
    return central


def main(path: str) -> None:
    # oslo.messaging reads the start time of the process group's leader.
    os.setpgrp()
    central = _central()
    context = import_module("designate.context").DesignateContext.get_admin_context(request_id="designate-manage")
    adapter = import_module("designate.objects.adapters").DesignateAdapter
    with open(path) as file:
        for wanted in json.load(file):
            pool = central.find_pool(context, {"name": wanted["name"]})
            central.update_pool(context, adapter.parse("YAML", wanted, pool))


if __name__ == "__main__":
    main(sys.argv[1])
