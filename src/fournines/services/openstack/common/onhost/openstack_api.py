"""The admin user's session in a deployment step. An error ends the program.

Importing it reads `request`, a JSON object, from standard input. It has at least `keystone` (a URL) and `password` (the
admin user's). With `dry_run`, the program fails at its first change instead of making it.
"""

import json
import sys
from typing import Any

from fournines.services.openstack.common.onhost.openstack_client import ApiError, OpenStackClient

request: dict[str, Any] = json.load(sys.stdin)
_client = OpenStackClient({**request, "user": "admin", "ca": None}, "")
_client.project, _client.timeout = "admin", 30
headers = _client.headers


def call_api(method: str, url: str, body: object = None) -> dict[str, Any]:
    if request.get("dry_run") and method != "GET":
        sys.exit(f"pending: {method} {url}")
    try:
        return _client.request(method, url, body)
    except ApiError as error:
        sys.exit(str(error))
