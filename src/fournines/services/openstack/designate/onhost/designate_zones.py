"""Creates the missing `zones` in the project `service`, and the A `records` at their apexes."""

from fournines.services.openstack.common.onhost.openstack_api import call_api, headers, request

_ZONE_QUOTA = 100_000
"""Neutron creates a reverse zone in this project for each further subnet that it publishes."""


def main() -> None:
    project = call_api("GET", f"{request['keystone']}/projects?name=service&domain_id=default")["projects"][0]["id"]
    headers.update({"X-Auth-Sudo-Project-ID": project, "X-Auth-All-Projects": "true"})
    root = f"{request['designate']}/v2"
    call_api("PATCH", f"{root}/quotas/{project}", {"zones": _ZONE_QUOTA})
    for name in request["zones"]:
        found = call_api("GET", f"{root}/zones?name={name}")["zones"]
        zone = found[0] if found else call_api("POST", f"{root}/zones", {"name": name, "email": request["email"]})
        sets = f"{root}/zones/{zone['id']}/recordsets"
        if name in request["records"] and not call_api("GET", f"{sets}?name={name}&type=A")["recordsets"]:
            call_api("POST", sets, {"name": name, "type": "A", "records": [request["records"][name]]})


if __name__ == "__main__":
    main()
