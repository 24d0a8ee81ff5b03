"""Maintains one host aggregate per rack, with its availability zone and the compute hosts that have registered so far.

    nova_aggregates.py < {keystone, password, nova, racks: {rack: {zone, hosts: [...]}}}

`zone` is null for Nova's default zone. Aggregates with other names are left alone.
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

nova = request["nova"]
existing = {each["name"]: each for each in call_api("GET", f"{nova}/os-aggregates")["aggregates"]}
services = call_api("GET", f"{nova}/os-services?binary=nova-compute")["services"]
registered = {service["host"] for service in services}
for rack, wanted in request["racks"].items():
    found = existing.get(rack) or call_api("POST", f"{nova}/os-aggregates", {"aggregate": {"name": rack}})["aggregate"]
    action = f"{nova}/os-aggregates/{found['id']}/action"
    hosts = set(found.get("hosts", []))
    for host in sorted(hosts - set(wanted["hosts"])):
        call_api("POST", action, {"remove_host": {"host": host}})
    if found.get("availability_zone") != wanted["zone"]:
        call_api("POST", action, {"set_metadata": {"metadata": {"availability_zone": wanted["zone"]}}})
    for host in sorted(registered.intersection(wanted["hosts"]) - hosts):
        call_api("POST", action, {"add_host": {"host": host}})
