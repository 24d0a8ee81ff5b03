"""Creates a public volume type whose volumes can be attached to several guests. Idempotent.

cinder_multiattach_type.py < {keystone, password, cinder, type}
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

types = f"{request['cinder']}/types"
if all(each["name"] != request["type"] for each in call_api("GET", f"{types}?is_public=None")["volume_types"]):
    fields = {"description": "Several guests can attach one volume", "extra_specs": {"multiattach": "<is> True"}}
    call_api("POST", types, {"volume_type": {"name": request["type"], **fields}})
