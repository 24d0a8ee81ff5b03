"""Deletes the users whose IDs an SQL query returns.

keystone_delete_users.py < {keystone, password, query}
"""

import subprocess

from fournines.services.openstack.common.onhost.openstack_api import call_api, log_in, request

log_in()
for user in subprocess.check_output(["mariadb", "-N", "-B"], input=request["query"], text=True).split():
    call_api("DELETE", f"{request['keystone']}/users/{user}")
