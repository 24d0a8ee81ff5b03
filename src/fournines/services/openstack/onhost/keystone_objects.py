"""Idempotent creation of Keystone's objects, for programs that have logged in."""

import sys
import urllib.parse
from typing import Any

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.common.onhost.openstack_client import ApiError, OpenStackClient


def find(kind: str, **query: str) -> list[dict[str, Any]]:
    return call_api("GET", f"{request['keystone']}/{kind}s?{urllib.parse.urlencode(query)}")[f"{kind}s"]


def grant(role: str, user: str, scope: str) -> None:
    """`role`: a name. `user`: an ID. `scope`: `projects/ID` or `domains/ID`."""
    url, role_id = f"{request['keystone']}/{scope}/users/{user}/roles", ensure("role", {}, name=role)
    if role_id not in {each["id"] for each in call_api("GET", url)["roles"]}:
        call_api("PUT", f"{url}/{role_id}")


def _has(found: Any, wanted: Any) -> bool:
    """Keystone merges a nested object, such as a user's options, into the existing one."""
    if found and hasattr(wanted, "items"):
        return all(_has(found.get(key), value) for key, value in wanted.items())
    return found == wanted


def ensure(kind: str, wanted: dict[str, Any], **query: str) -> str:
    """Ensures that exactly one object matches `query` and has the `wanted` attributes. Returns its ID."""
    url, found = f"{request['keystone']}/{kind}s", find(kind, **query)
    if not found:
        return call_api("POST", url, {kind: {**query, **wanted}})[kind]["id"]
    if not _has(found[0], wanted):
        call_api("PATCH", f"{url}/{found[0]['id']}", {kind: wanted})
    for surplus in found[1:]:
        call_api("DELETE", f"{url}/{surplus['id']}")
    return found[0]["id"]


def ensure_user(name: str, password: str, domain: str) -> str:
    """Returns the user's ID. The password is set only if it differs: setting it, even to the same value, revokes the
    user's tokens, and RADOS Gateway 18 does not request a new token until the old one expires."""
    # Each of these policies would stop the service: a lockout after anyone's wrong passwords, the others in time.
    policies = ("lockout_failure_attempts", "password_expiry", "change_password_upon_first_use", "user_inactivity")
    wanted: dict[str, Any] = {"options": {f"ignore_{each}": True for each in policies}}
    if not password_works(name, password, domain):
        wanted["password"] = password
    return ensure("user", wanted, name=name, domain_id=domain)


def password_works(name: str, password: str, domain: str) -> bool:
    user = {"name": name, "domain": {"id": domain}, "password": password}
    client = OpenStackClient({"keystone": request["keystone"], "ca": None}, "")
    client.timeout = 30
    try:
        client.authenticate(user)
    except ApiError as error:
        return False if error.status == 401 else sys.exit(str(error))
    return True
