"""Registers services, their users and their endpoints in Keystone. Idempotent.

    keystone_catalog.py < {keystone, password, region, services: [SERVICE]}

    SERVICE     {user, password, roles (in the project `service`), name, type, url, public (URL for external clients)}

A password is set only if it differs. Setting it, even to the same value, revokes the user's tokens, and RADOS Gateway
18 does not request a new token until the old one expires.
"""

import json
import sys
import urllib.error
import urllib.request
from typing import Any

from fournines.services.openstack.common.onhost.openstack_api import call_api, log_in, request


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


def password_works(name: str, password: str) -> bool:
    user = {"name": name, "domain": {"id": "default"}, "password": password}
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


log_in()
project = ensure("project", {}, name="service", domain_id="default")
roles = {name: ensure("role", {}, name=name) for name in ("admin", "service")}
users: dict[str, str] = {}
for service in request["services"]:
    name = service["user"]
    if name not in users:
        wanted = {} if password_works(name, service["password"]) else {"password": service["password"]}
        users[name] = ensure("user", wanted, name=name, domain_id="default")
        url = f"{request['keystone']}/projects/{project}/users/{users[name]}/roles"
        assigned = {role["id"] for role in call_api("GET", url)["roles"]}
        for role, role_id in roles.items():
            if (role in service["roles"]) != (role_id in assigned):
                call_api("DELETE" if role_id in assigned else "PUT", f"{url}/{role_id}")
    entry = ensure("service", {"name": service["name"]}, type=service["type"])
    for interface in ("public", "internal", "admin"):
        ensure(
            "endpoint",
            {"url": service["public" if interface == "public" else "url"]},
            service_id=entry,
            interface=interface,
            region_id=request["region"],
        )
