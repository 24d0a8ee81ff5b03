"""Deletes users, if they exist.

keystone_delete_users.py < {keystone, password, users: [[domain, name]]}
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.onhost.keystone_objects import find

for domain_name, name in request["users"]:
    for domain in find("domain", name=domain_name):
        for user in find("user", name=name, domain_id=domain["id"]):
            call_api("DELETE", f"{request['keystone']}/users/{user['id']}")
