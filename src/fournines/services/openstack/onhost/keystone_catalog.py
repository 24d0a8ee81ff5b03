"""Registers services, their users and their endpoints in Keystone. Idempotent.

keystone_catalog.py < {keystone, password, region, services: [SERVICE]}

SERVICE     {users: name -> password, roles (in the project `service`), name, type, url, public (external URL)}
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.onhost.keystone_objects import ensure, ensure_user, find

if request["region"] not in {region["id"] for region in find("region")}:
    call_api("POST", f"{request['keystone']}/regions", {"region": {"id": request["region"]}})
project = ensure("project", {}, name="service", domain_id="default")
wanted = {role for service in request["services"] for role in service["roles"]}
roles = {name: ensure("role", {}, name=name) for name in sorted({"admin", "service", *wanted})}
users: dict[str, str] = {}
for service in request["services"]:
    for name in service["users"].keys() - users.keys():
        users[name] = ensure_user(name, service["users"][name], "default")
        url = f"{request['keystone']}/projects/{project}/users/{users[name]}/roles"
        assigned = {role["id"] for role in call_api("GET", url)["roles"]}
        # Grants first, so that an account whose roles change can always work.
        for role, role_id in sorted(roles.items(), key=lambda each: each[0] not in service["roles"]):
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
