"""Has Nova forget daemons on hosts that left the spec.

    openstack_api.py + nova_forget.py < {keystone, password, nova, query}

`query` selects their ids from the database of this host. The API also gives back what a compute host had in Placement.
"""

import subprocess

from fournines.services.openstack.common.onhost.openstack_api import ask, log_in, request

log_in()
found = subprocess.run(["mariadb", "-N", "-B", "-e", request["query"]], capture_output=True, text=True, check=True)
for number in found.stdout.split():
    ask("DELETE", f"{request['nova']}/os-services/{number}")
