"""Steps that call OpenStack's APIs as the admin user, through programs that use `onhost/openstack_api.py`.

They run on the first controller and call that host's API servers directly: the VIP may not be in the catalogue yet.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.steps import Check, Command, Step
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.openstack.common import database
from fournines.state import Vault

STACK_ADMIN = ("heat", "heat_domain_admin")
"""(domain, user) of the only service account outside the default domain."""
TRUSTEE = "heat"
"""The user whom stacks trust. It outlives rotations, because deleting it would delete the trusts."""


def url(cloud: Cloud, name: str) -> str:
    """The URL of an API's server on the host that runs the steps; the VIP's if Pacemaker decides where it runs."""
    endpoint = cloud.endpoints[name]
    if any(
        endpoint in each.endpoints and catalogue()[service].supervised(cloud)
        for service, each in cloud.services.items()
    ):
        return cloud.url(name)
    return f"http://{database.hosts(cloud)[0].management}:{endpoint.port}{endpoint.path}"


def no_differences(awaits: str, queries: Iterable[str]) -> Command:
    """Passes when no query returns a row. Each query returns one row per difference from the desired state."""
    return database.sql(awaits, f"SELECT count(*) FROM ({' UNION ALL '.join(queries)}) differences", "0")


def step(
    cloud: Cloud, vault: Vault, *, name: str, done: Check, program: str, timeout: float = 120, **arguments: object
) -> Step:
    """Runs the on-host `program`, which finds `arguments` in `openstack_api.request`."""
    request = {"keystone": url(cloud, "keystone"), "password": vault.password("admin"), **arguments}
    return Step(
        name=name,
        host=database.hosts(cloud)[0].name,
        done=done,
        run=Command(
            awaits="",
            argv=("python3", "-c", on_host(program)),
            stdin=json.dumps(request),
            timeout=timeout,
            secret=True,
        ),
    )


def role(cloud: Cloud, vault: Vault, name: str) -> Step:
    """The step that creates a Keystone role."""
    done = database.sql(f"the role {name}", f"SELECT count(*) > 0 FROM keystone.role WHERE name = '{name}'", "1")
    return step(cloud, vault, name=f"create the role {name}", done=done, program="keystone_role.py", role=name)
