"""Deletes the Nova services of removed hosts in a cloud with several cells, where only UUIDs are unique.

    nova_remove_cell_services.py < {keystone, password, nova, query}

`query` selects their UUIDs from the local database.
"""

import subprocess

from fournines.services.openstack.common.onhost.openstack_api import call_api, headers, request

headers["OpenStack-API-Version"] = "compute 2.53"
for service in subprocess.check_output(["mariadb", "-N", "-B"], input=request["query"], text=True).split():
    call_api("DELETE", f"{request['nova']}/os-services/{service}")
