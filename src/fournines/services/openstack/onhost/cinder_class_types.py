"""Creates a public volume type for each device class, and deletes those of other classes. Idempotent.

cinder_class_types.py < {keystone, password, cinder, types: name -> backend, prefix: that of every class's backend}
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

types = f"{request['cinder']}/types"
existing = {each["name"]: each for each in call_api("GET", f"{types}?is_public=None")["volume_types"]}
for name, each in existing.items():
    if name not in request["types"] and each["extra_specs"].get("volume_backend_name") == request["prefix"] + name:
        call_api("DELETE", f"{types}/{each['id']}")
for name, backend in request["types"].items():
    if name not in existing:
        new = {"name": name, "description": f"On {name} disks", "extra_specs": {"volume_backend_name": backend}}
        call_api("POST", types, {"volume_type": new})
