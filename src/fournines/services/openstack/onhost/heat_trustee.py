"""Sets the password of Heat's trustee, and then its description, which shows that this was done. Idempotent.

heat_trustee.py < {keystone, password, user, user_password, description}
"""

from fournines.services.openstack.common.onhost.openstack_api import request
from fournines.services.openstack.onhost.keystone_objects import ensure, ensure_user

ensure_user(request["user"], request["user_password"], "default")
ensure("user", {"description": request["description"]}, name=request["user"], domain_id="default")
