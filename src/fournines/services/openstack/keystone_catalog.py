"""The step that registers a region's services, their users and their endpoints in Keystone."""

from __future__ import annotations

from typing import Any

from fournines.model.cloud import Cloud
from fournines.model.protocols import LoadBalanced
from fournines.model.steps import Step
from fournines.services import implementing, service_as
from fournines.services.openstack.common import admin_steps, database
from fournines.services.openstack.common.oslo import account, regional
from fournines.state import Vault


def _with_accounts(cloud: Cloud, name: str) -> list[LoadBalanced]:
    """That service, and its parts that have an account of their own."""
    parts = (each for each in implementing(cloud, LoadBalanced) if each.part_of == name and each.keystone_roles)
    return [service_as(cloud, name, LoadBalanced), *parts]


def step(cloud: Cloud, vault: Vault) -> Step:
    services: list[dict[str, Any]] = []
    generations = vault.generations("keystone")
    for placement in cloud.services.values():
        listed = [endpoint for endpoint in placement.endpoints if endpoint.kind and endpoint.name != "keystone"]
        services += [
            {
                "users": {user: vault.password(account(user)) for user in generations.valid(regional(cloud, own.name))},
                "roles": sorted(("service", *(["admin"] if own.administers else []), *own.keystone_roles)),
                "name": name,
                "type": kind,
                "url": f"{cloud.url(endpoint.name).removesuffix(endpoint.path)}{path}",
                "public": f"{cloud.public_url(endpoint.name).removesuffix(endpoint.path)}{path}",
            }
            for endpoint in listed
            for own in _with_accounts(cloud, placement.name)
            for name, kind, path in (
                (endpoint.name, endpoint.kind, endpoint.path),
                *((kind, kind, path) for kind, path in endpoint.also),
            )
        ]
    if cloud.identity:
        # Clients and token validation look Keystone up in their own region.
        urls = {"url": cloud.url("keystone"), "public": cloud.public_url("keystone")}
        services.append({"users": {}, "roles": [], "name": "keystone", "type": "identity", **urls})
    entries = [
        f"'{user} {each['name']} {each['type']} {interface} {url} {','.join(each['roles'])}'"
        for each in services
        for user in each["users"]
        for interface, url in (("public", each["public"]), ("internal", each["url"]), ("admin", each["url"]))
    ]
    # `IN ()` is invalid SQL.
    rows = ", ".join(entries) or "''"
    # An entry for each endpoint and user, with the user's roles.
    query = (
        "SELECT count(*) FROM (SELECT CONCAT_WS(' ', u.name, JSON_VALUE(s.extra, '$.name'), s.type, e.interface, e.url,"
        " GROUP_CONCAT(DISTINCT r.name ORDER BY r.name)) entry"
        " FROM endpoint e JOIN service s ON s.id = e.service_id"
        " JOIN local_user u JOIN assignment a ON a.actor_id = u.user_id JOIN role r ON r.id = a.role_id"
        f" WHERE e.region_id = '{cloud.region}' GROUP BY u.name, s.id, e.id) entries WHERE entry IN ({rows})"
    )
    return admin_steps.identity_step(
        cloud,
        vault,
        name="register services, users and endpoints",
        done=database.sql("every service to be in the catalogue", f"USE keystone; {query}", str(len(entries))),
        program="keystone_catalog.py",
        region=cloud.region,
        services=services,
    )
