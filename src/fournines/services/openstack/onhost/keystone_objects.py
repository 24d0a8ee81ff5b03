"""Idempotent creation of Keystone's objects, for programs that have logged in."""

import json
import sys
import urllib.error
import urllib.request
from typing import Any

from fournines.services.openstack.common.onhost.openstack_api import call_api, request


def ensure(kind: str, wanted: dict[str, Any], **query: str) -> str:
    """Ensures that exactly one object matches `query` and has the `wanted` attributes. Returns its ID."""
    parameters = "&".join(f"{key}={value}" for key, value in query.items())
    url = f"{request['keystone']}/{kind}s"
    found = call_api("GET", f"{url}?{parameters}")[f"{kind}s"]
    if not found:
        return call_api("POST", url, {kind: {**query, **wanted}})[kind]["id"]
    if wanted:
        call_api("PATCH", f"{url}/{found[0]['id']}", {kind: wanted})
    for surplus in found[1:]:
        call_api("DELETE", f"{url}/{surplus['id']}")
    return found[0]["id"]


def ensure_user(name: str, password: str, domain: str) -> str:
    """Returns the user's ID. The password is set only if it differs: setting it, even to the same value, revokes the
    user's tokens, and RADOS Gateway 18 does not request a new token until the old one expires."""
    # Under a lockout, anyone could otherwise stop a service with a few wrong passwords.
    wanted: dict[str, Any] = {"options": {"ignore_lockout_failure_attempts": True}}
    if not password_works(name, password, domain):
        wanted["password"] = password
    return ensure("user", wanted, name=name, domain_id=domain)


def password_works(name: str, password: str, domain: str) -> bool:
    user = {"name": name, "domain": {"id": domain}, "password": password}
    body = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}}
    url, headers = f"{request['keystone']}/auth/tokens", {"Content-Type": "application/json"}
    try:
        urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), headers), timeout=30).close()  # noqa: S310
    except urllib.error.HTTPError as error:
        if error.code == 401:
            return False
        sys.exit(f"POST {url}: status {error.code}: {error.read()[:300]!r}")
    except OSError as error:
        sys.exit(f"POST {url}: {error}")
    return True
