"""Creates a user or sets its password. With `project`, the user gets `role` in that project. Idempotent.

The description comes last, and shows that the rest was done.

keystone_user.py < {keystone, password, user, user_password, description, project, role}
"""

from fournines.services.openstack.common.onhost.openstack_api import request
from fournines.services.openstack.onhost.keystone_objects import ensure, ensure_user, grant


def set_up_user() -> None:
    user = ensure_user(request["user"], request["user_password"], "default")
    if request["project"]:
        project = ensure("project", {}, name=request["project"], domain_id="default")
        grant(request["role"], user, f"projects/{project}")
    ensure("user", {"description": request["description"]}, name=request["user"], domain_id="default")


if __name__ == "__main__":
    set_up_user()
