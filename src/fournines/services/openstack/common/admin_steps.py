"""Steps that call OpenStack's APIs as the admin user, through programs that use `onhost/openstack_api.py`.

They run on the first controller and call that host's API servers directly: the VIP may not be in the catalogue yet.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace

from fournines.model.cloud import Cloud
from fournines.model.steps import Check, Command, Step
from fournines.services import service_as
from fournines.services.openstack.common import database
from fournines.services.openstack.common.oslo import admin_password
from fournines.services.protocols import PacemakerManaged
from fournines.state import Vault

STACK_ADMIN = ("heat", "heat_domain_admin")
"""(domain, user) of the only service account outside the default domain."""
TRUSTEE = "heat"
"""The user whom stacks trust. It outlives rotations, because deleting it would delete the trusts."""


def url(cloud: Cloud, name: str) -> str:
    """The URL of an API's server on the host that runs the steps. A VIP's if Pacemaker decides where it runs, or if
    another region runs it."""
    endpoint = cloud.endpoints.get(name)
    if endpoint is None or any(
        endpoint in each.endpoints and service_as(cloud, service, PacemakerManaged).supervised(cloud)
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
    request = {"keystone": url(cloud, "keystone"), "password": admin_password(cloud, vault), **arguments}
    return Step(
        name=name,
        host=database.hosts(cloud)[0].name,
        done=done,
        run=Command.python(program, timeout=timeout, secret=True, flags="-c", request=request),
    )


def identity_step(cloud: Cloud, vault: Vault, *, name: str, done: Check, program: str, **arguments: object) -> Step:
    """A `step` whose `done` reads Keystone's tables. A dependent region cannot, and checks with a dry run instead."""
    found = step(cloud, vault, name=name, done=done, program=program, timeout=120, **arguments)
    if cloud.identity is None:
        return found
    request = json.dumps({**json.loads(found.run.stdin), "dry_run": True})
    remedy = f"see nines status {cloud.identity.name}, and the route to {cloud.url('keystone')}"
    return replace(found, done=replace(found.run, awaits=done.awaits, stdin=request, timeout=60), remedy=remedy)


def role(cloud: Cloud, vault: Vault, name: str) -> Step:
    """The step that creates a Keystone role."""
    done = database.sql(f"the role {name}", f"SELECT count(*) > 0 FROM keystone.role WHERE name = '{name}'", "1")
    return identity_step(cloud, vault, name=f"create the role {name}", done=done, program="keystone_role.py", role=name)
