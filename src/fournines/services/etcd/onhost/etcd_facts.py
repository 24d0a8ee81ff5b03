"""Prints this etcd member's state as one JSON object; see `fournines.services.etcd.service.Etcd` for the keys.

etcd_facts.py URL AUTHORITY CERTIFICATE
"""

import json
import ssl
import sys
import urllib.request
from typing import Any

url, authority, certificate = sys.argv[1:]
context = ssl.create_default_context(cafile=authority)
context.load_cert_chain(certificate)
client = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))


def call(endpoint: str) -> dict[str, Any]:
    """Calls an endpoint that the member answers locally, without quorum."""
    with client.open(f"{url}/v3/{endpoint}", b"{}", timeout=2) as response:
        return json.load(response)


facts: dict[str, object] = {"members": [], "leader": None, "term": None, "megabytes": None, "errors": []}
try:
    names = {each["ID"]: each.get("name", "") for each in call("cluster/member/list")["members"]}
    status = call("maintenance/status")
    facts["members"] = sorted(names.values())
    facts["leader"] = names.get(status.get("leader", "0"))
    facts["term"] = int(status.get("raftTerm", 0))
    facts["megabytes"] = round(int(status.get("dbSize", 0)) / 2**20, 1)
    facts["errors"] = status.get("errors", [])
except (OSError, ValueError, KeyError) as error:
    facts["errors"] = [str(error)[:200]]
print(json.dumps(facts))
