"""Creates Ceilometer's user. The catalogue's step creates only those of services with an endpoint.

ceilometer_user.py < {keystone, password, user, user_password, roles}
"""

from fournines.services.openstack.common.onhost.openstack_api import request
from fournines.services.openstack.onhost.keystone_objects import ensure, ensure_user, grant

project = ensure("project", {}, name="service", domain_id="default")
user = ensure_user(request["user"], request["user_password"], "default")
for role in request["roles"]:
    grant(role, user, f"projects/{project}")
