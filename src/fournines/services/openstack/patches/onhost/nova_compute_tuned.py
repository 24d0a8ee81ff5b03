"""nova-compute with the patches of `nova_compute.py`, plus `nova_pool.py`, which saves CPU."""

import sys

from fournines.services.openstack.patches.onhost.nova_compute import main
from fournines.services.openstack.patches.onhost.nova_pool import query_monitors_directly

if __name__ == "__main__":
    sys.exit(main(query_monitors_directly))
