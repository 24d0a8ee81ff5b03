"""Maintains one host aggregate per rack, with its availability zone and the compute hosts that have registered so far.

    nova_aggregates.py < {keystone, password, nova, racks: {rack: {zone, hosts: [...]}}}

`zone` is null for Nova's default zone. Aggregates with other names are left alone.
"""

from fournines.services.openstack.common.onhost.openstack_api import ask, log_in, request

log_in()
nova = request["nova"]
existing = {each["name"]: each for each in ask("GET", f"{nova}/os-aggregates")["aggregates"]}
services = ask("GET", f"{nova}/os-services?binary=nova-compute")["services"]
registered = {service["host"] for service in services}
for rack, wanted in request["racks"].items():
    found = existing.get(rack) or ask("POST", f"{nova}/os-aggregates", {"aggregate": {"name": rack}})["aggregate"]
    action = f"{nova}/os-aggregates/{found['id']}/action"
    hosts = set(found.get("hosts", []))
    for host in sorted(hosts - set(wanted["hosts"])):
        ask("POST", action, {"remove_host": {"host": host}})
    if found.get("availability_zone") != wanted["zone"]:
        ask("POST", action, {"set_metadata": {"metadata": {"availability_zone": wanted["zone"]}}})
    for host in sorted(registered.intersection(wanted["hosts"]) - hosts):
        ask("POST", action, {"add_host": {"host": host}})
