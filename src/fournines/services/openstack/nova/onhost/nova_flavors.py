"""Creates the public flavors that are missing.

nova_flavors.py < {keystone, password, nova, flavors: {name: {vcpus, ram, disk}}}
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

url = f"{request['nova']}/flavors"
existing = {each["name"] for each in call_api("GET", f"{url}?is_public=None")["flavors"]}
for name, size in request["flavors"].items():
    if name not in existing:
        call_api("POST", url, {"flavor": {"name": name, **size}})
