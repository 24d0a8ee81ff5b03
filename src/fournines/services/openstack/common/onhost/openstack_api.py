"""A minimal OpenStack API client for on-host programs.

Importing it reads `request`, a JSON object, from standard input. It has at least `keystone` (a URL) and `password` (the
admin user's). With `dry_run`, the program fails at its first change instead of making it.
"""

import json
import sys
import urllib.error
import urllib.request
from typing import Any

request: dict[str, Any] = json.load(sys.stdin)
headers = {"Content-Type": "application/json"}


def call_api(method: str, url: str, body: object = None) -> dict[str, Any]:
    if request.get("dry_run") and method != "GET" and not url.endswith("/auth/tokens"):
        sys.exit(f"pending: {method} {url}")
    data = None if body is None else json.dumps(body).encode()
    http_request = urllib.request.Request(url, data, headers, method=method)  # noqa: S310 - the cloud's own URL
    try:
        with urllib.request.urlopen(http_request, timeout=30) as response:  # noqa: S310
            if token := response.headers.get("X-Subject-Token"):
                headers["X-Auth-Token"] = token
            return json.loads(response.read() or b"{}")
    except urllib.error.HTTPError as error:
        sys.exit(f"{method} {url}: status {error.code}: {error.read()[:300]!r}")
    except OSError as error:
        sys.exit(f"{method} {url}: {error}")


def log_in() -> None:
    domain = {"name": "Default"}
    user = {"name": "admin", "domain": domain, "password": request["password"]}
    identity = {"methods": ["password"], "password": {"user": user}}
    scope = {"project": {"name": "admin", "domain": domain}}
    call_api("POST", f"{request['keystone']}/auth/tokens", {"auth": {"identity": identity, "scope": scope}})
