"""Creates a role. Idempotent.

keystone_role.py < {keystone, password, role}
"""

from fournines.services.openstack.common.onhost.openstack_api import request
from fournines.services.openstack.onhost.keystone_objects import ensure

ensure("role", {}, name=request["role"])
