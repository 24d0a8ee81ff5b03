"""Creates Heat's stack domain and its administrator. Idempotent.

heat_domain.py < {keystone, password, domain, user, user_password}
"""

from fournines.services.openstack.common.onhost.openstack_api import request
from fournines.services.openstack.onhost.keystone_objects import ensure, ensure_user, grant

domain = ensure("domain", {}, name=request["domain"])
user = ensure_user(request["user"], request["user_password"], domain)
grant("admin", user, f"domains/{domain}")
