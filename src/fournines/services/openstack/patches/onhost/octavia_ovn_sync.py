"""octavia-ovn-db-sync-util, without its crash after each load balancer that it recreates.

Version 8.0.0 nests the status reports of listeners, pools and members where Octavia expects entries with an ID.
"""

import sys
from importlib import import_module
from typing import Any


def main() -> "int | None":
    utility: Any = import_module("ovn_octavia_provider.cmd.octavia_ovn_db_sync_util")
    helper: Any = import_module("ovn_octavia_provider.helper").OvnProviderHelper
    report = helper._update_status_to_octavia

    def flattened(self: object, status: "dict[str, list[dict[str, Any]]]") -> None:
        report(self, {kind: [it for each in own for it in each.get(kind, [each])] for kind, own in status.items()})

    helper._update_status_to_octavia = flattened
    return utility.main()


if __name__ == "__main__":
    sys.exit(main())
