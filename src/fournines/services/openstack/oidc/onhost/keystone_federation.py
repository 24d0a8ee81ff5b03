"""Creates or updates each identity provider with its domain, groups, projects, mapping and protocol. Idempotent.

keystone_federation.py < {keystone, password, protocol, providers: [{name, mapping, issuer, minutes, claims, groups}]}

`claims`: id, name, groups and issuer -> its WSGI variable. `groups`: name -> [[domain, project, role]].
"""

import sys
from functools import cache
from typing import Any

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.oidc.onhost.federated_groups import GRANTS, delete_groups
from fournines.services.openstack.onhost.keystone_objects import ensure, find

KEYSTONE = request["keystone"]
PROVIDERS = "identity_providers"


def listed(path: str) -> "dict[str, dict[str, Any]]":
    found = call_api("GET", f"{KEYSTONE}/OS-FEDERATION/{path}")[path.rpartition("/")[2]]
    return {each["id"]: each for each in found}


def put(path: str, name: str, wanted: "dict[str, Any]", **at_creation: str) -> None:
    """For the objects whose ID the client chooses."""
    found, kind = listed(path).get(name), path.rpartition("/")[2].removesuffix("s")
    url = f"{KEYSTONE}/OS-FEDERATION/{path}/{name}"
    if found is None:
        call_api("PUT", url, {kind: {**wanted, **at_creation}})
    elif any(found.get(key) != value for key, value in at_creation.items()):
        sys.exit(f"the {kind} {name} exists with another {', '.join(at_creation)}: choose another name")
    elif any(found.get(key) != value for key, value in wanted.items()):
        call_api("PATCH", url, {kind: wanted})


@cache
def existing(kind: str, name: str) -> str:
    found = find(kind, name=name)
    return found[0]["id"] if found else sys.exit(f"there is no {kind} {name}: see `openstack {kind} list`")


@cache
def project_id(domain: str, name: str) -> str:
    return ensure("project", {}, name=name, domain_id=existing("domain", domain))


def ensure_group(name: str, domain: str, grants: "list[list[str]]") -> str:
    wanted = {(project_id(owner, project), existing("role", role)) for owner, project, role in grants}
    group = ensure("group", {}, name=name, domain_id=domain)
    recorded = call_api("GET", f"{KEYSTONE}/groups/{group}")["group"].get(GRANTS)
    present = {
        (each["scope"]["project"]["id"], each["role"]["id"])
        for each in find("role_assignment", **{"group.id": group})
        if "project" in each["scope"] and "OS-INHERIT:inherited_to" not in each["scope"]
    }
    # In this order, an interrupted run leaves no grant unrecorded.
    for project, role in (present & {tuple(each) for each in recorded or ()}) - wanted:
        call_api("DELETE", f"{KEYSTONE}/projects/{project}/groups/{group}/roles/{role}")
    if recorded != (record := sorted(map(list, wanted))):
        call_api("PATCH", f"{KEYSTONE}/groups/{group}", {"group": {GRANTS: record}})
    for project, role in wanted - present:
        call_api("PUT", f"{KEYSTONE}/projects/{project}/groups/{group}/roles/{role}")
    return group


def rules(claims: "dict[str, str]", groups: "dict[str, str]") -> "list[object]":
    """Every rule needs the user's claims: without a `user`, Keystone would fall back to REMOTE_USER."""

    def remote(names: "list[str]") -> "list[object]":
        member = [{"type": claims["groups"], "any_one_of": names}] if names else []
        return [{"type": claims["id"]}, {"type": claims["name"]}, *member]

    user = {"remote": remote(sorted(groups)), "local": [{"user": {"id": "{0}", "name": "{1}"}}]}
    return [user, *({"remote": remote([name]), "local": [{"group": {"id": groups[name]}}]} for name in sorted(groups))]


def register(provider: "dict[str, Any]", domain: str) -> None:
    name, claims = provider["name"], provider["claims"]
    wanted = {"enabled": True, "remote_ids": [provider["issuer"]], "authorization_ttl": provider["minutes"]}
    put(PROVIDERS, name, wanted, domain_id=domain)
    groups = {group: ensure_group(group, domain, grants) for group, grants in provider["groups"].items()}
    put("mappings", provider["mapping"], {"rules": rules(claims, groups)})
    protocol = {"mapping_id": provider["mapping"], "remote_id_attribute": claims["issuer"]}
    put(f"{PROVIDERS}/{name}/protocols", request["protocol"], protocol)
    delete_groups(domain, keep=groups.values())


# All domains first: a grant may name that of another provider.
domains = [ensure("domain", {}, name=each["name"]) for each in request["providers"]]
for declared, domain_id in zip(request["providers"], domains, strict=True):
    register(declared, domain_id)
