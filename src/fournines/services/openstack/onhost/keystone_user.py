"""Creates a user or sets its password. With `project`, the user gets the role `reader` in that project. Idempotent.

The description comes last, and shows that the rest was done.

keystone_user.py < {keystone, password, user, user_password, description, project}
"""

from fournines.services.openstack.common.onhost.openstack_api import request
from fournines.services.openstack.onhost.keystone_objects import ensure, ensure_user, grant

user = ensure_user(request["user"], request["user_password"], "default")
if request["project"]:
    grant("reader", user, f"projects/{ensure('project', {}, name=request['project'], domain_id='default')}")
ensure("user", {"description": request["description"]}, name=request["user"], domain_id="default")
