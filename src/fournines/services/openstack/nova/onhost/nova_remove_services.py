"""Deletes the Nova services of hosts that were removed from the cloud file.

    nova_remove_services.py < {keystone, password, nova, query}

`query` selects their IDs from the local database. The API also removes a compute host's resources from Placement.
"""

import subprocess

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

found = subprocess.run(["mariadb", "-N", "-B", "-e", request["query"]], capture_output=True, text=True, check=True)
for service_id in found.stdout.split():
    call_api("DELETE", f"{request['nova']}/os-services/{service_id}")
