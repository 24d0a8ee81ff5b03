"""nova-compute with the patches of `nova_compute.py`, and the one that saves CPU."""

import sys

from fournines.services.openstack.patches.onhost.nova_compute import main
from fournines.services.openstack.patches.onhost.nova_pool import ask_monitors

if __name__ == "__main__":
    sys.exit(main(ask_monitors))
