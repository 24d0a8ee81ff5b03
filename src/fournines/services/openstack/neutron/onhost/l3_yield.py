"""Routers leave this host; prints those that were active or ready there until now.

l3_keepalived.py + l3_yield.py ROUTER...
"""

import sys

from fournines.services.openstack.neutron.onhost.l3_keepalived import say_goodbye

if __name__ == "__main__":
    print("\n".join(say_goodbye(sys.argv[1:])))
