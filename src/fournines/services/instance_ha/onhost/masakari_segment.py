"""Converges Masakari's failover segment to exactly those of the given compute hosts that Nova already knows.

    masakari_segment.py < {keystone, password, nova, masakari, segment, hosts: [...]}

A host can be in only one segment: if an operator has put it into another, Masakari's error is reported. Other segments
are left alone.
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

masakari = request["masakari"]
wanted = {"name": request["segment"], "recovery_method": "auto"}
found = [each for each in call_api("GET", f"{masakari}/segments")["segments"] if each["name"] == wanted["name"]]
if not found:
    segment = call_api("POST", f"{masakari}/segments", {"segment": {**wanted, "service_type": "compute"}})["segment"]
elif found[0]["recovery_method"] != wanted["recovery_method"]:
    segment = call_api("PUT", f"{masakari}/segments/{found[0]['uuid']}", {"segment": wanted})["segment"]
else:
    segment = found[0]
url = f"{masakari}/segments/{segment['uuid']}/hosts"
members = {each["name"]: each for each in call_api("GET", url)["hosts"]}
services = call_api("GET", f"{request['nova']}/os-services?binary=nova-compute")["services"]
known = {service["host"] for service in services}
for name in sorted(members.keys() - {*request["hosts"]}):
    call_api("DELETE", f"{url}/{members[name]['uuid']}")
for name in sorted(known.intersection(request["hosts"]) - members.keys()):
    # `type` and `control_attributes` are required, but nothing reads them.
    call_api("POST", url, {"host": {"name": name, "type": "COMPUTE", "control_attributes": "-"}})
