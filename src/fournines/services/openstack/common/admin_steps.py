"""Steps in which the administrator asks OpenStack's APIs, by programs that begin with `onhost/openstack_api.py`.

They are asked on the host that runs the cloud's steps, of their own members there: what is entered may be what leads
clients to the VIP.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.steps import Check, Command, Step
from fournines.programs import on_host
from fournines.services.openstack.common import database
from fournines.state import Vault


def url(cloud: Cloud, name: str) -> str:
    """Of an API's member on that host."""
    endpoint = cloud.endpoints[name]
    return f"http://{cloud.services['galera'].hosts[0].management}:{endpoint.port}{endpoint.path}"


def alike(awaits: str, queries: Iterable[str]) -> Command:
    """Holds when none of the queries gives a row: each gives one for whatever differs from what is wanted."""
    return database.sql(awaits, f"SELECT count(*) FROM ({' UNION ALL '.join(queries)}) differences", "0")


def step(
    cloud: Cloud, vault: Vault, *, name: str, done: Check, program: str, timeout: float = 120, **asked: object
) -> Step:
    """`program` is under `onhost/`; `asked` is what it finds in `request`."""
    request = {"keystone": url(cloud, "keystone"), "password": vault.password("admin"), **asked}
    return Step(
        name=name,
        host=cloud.services["galera"].hosts[0].name,
        done=done,
        run=Command(
            awaits="",
            argv=("python3", "-c", on_host(program)),
            stdin=json.dumps(request),
            timeout=timeout,
            secret=True,
        ),
    )
