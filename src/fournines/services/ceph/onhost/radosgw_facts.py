"""Prints a RADOS Gateway's request counters as JSON; keys in `fournines.services.ceph.radosgw.Radosgw`.

radosgw_facts.py SOCKET
"""

import json
import sys
from typing import Any

from fournines.services.ceph.onhost.ceph_client import admin_socket


def facts(counters: dict[str, Any]) -> dict[str, int]:
    own = counters["rgw"]
    return {"requests": own["req"], "failed": own["failed_req"], "active": own["qactive"]}


if __name__ == "__main__":
    print(json.dumps(facts(admin_socket(sys.argv[1], "perf dump"))))
