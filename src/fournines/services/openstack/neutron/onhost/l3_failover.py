"""Fails routers over from this host, and prints those that were active or standby here.

l3_failover.py ROUTER...
"""

import sys

from fournines.services.openstack.neutron.onhost.l3_keepalived import resign

if __name__ == "__main__":
    print("\n".join(resign(sys.argv[1:])))
