"""What the short token caches cost Keystone, against the long ones of 25ea30bf.

A controller of a running lab runs one more Keystone for each set of lifetimes, all at once and under the same requests,
so that the machine's load affects them alike. They share only the database with the cloud's own.
"""

from __future__ import annotations

import json
import secrets
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from bench import row

from fournines.clients.verify.client import clients
from fournines.hosts import run
from fournines.hosts.fleet import fleet
from fournines.model import load
from fournines.services import catalogue
from fournines.services.openstack import token_caches
from fournines.services.openstack.common import oslo
from fournines.state import State

USERS = 20
WINDOW_S = 180
_OLD = {"identity": 600, "revoke": 60, "token": 60, "catalog": 60, "client": 300}
LIFETIMES = {
    "before, real hosts": {**_OLD, "cache": 60, "role": 60},
    "before, a lab": {**_OLD, "cache": 600, "role": 600},
    "after": {**token_caches.keystone_seconds(None), "client": token_caches.CLIENT_S},
}
FIGURES = (
    ("validations a minute", "validations", lambda it: 60 * it["requests"] / WINDOW_S),
    ("CPU for validations, ms a second", "validations", lambda it: 1000 * it["cpu_s"] / WINDOW_S),
    ("SQL for validations, a second", "validations", lambda it: it["queries"] / WINDOW_S),
    ("CPU of a login, ms", "logins", lambda it: 1000 * it["cpu_s"] / it["requests"]),
    ("SQL of a login", "logins", lambda it: it["queries"] / it["requests"]),
)


def add_users(identity: Any, cleanups: ExitStack) -> list[dict[str, str]]:
    role = identity.find_role("member")
    users: list[dict[str, str]] = []
    for _ in range(USERS):
        name = f"bench-{secrets.token_hex(6)}"
        password = secrets.token_hex()
        cleanups.callback(identity.delete_project, project := identity.create_project(name=name, domain_id="default"))
        user = identity.create_user(name=name, domain_id="default", password=password)
        cleanups.callback(identity.delete_user, user)
        identity.assign_project_role_to_user(project, user, role)
        users.append({"username": name, "password": password, "project_name": name})
    return users


def main(file: str) -> None:
    cloud = load(Path(file), catalogue())
    if cloud.provider != "lab":
        sys.exit("this benchmark needs a lab")
    state = State(cloud.name)
    host = fleet(cloud, state)[cloud.services["keystone"].hosts[0].name]
    program = Path(__file__).with_name("keystone_under_load.py").read_text()
    with closing(clients(cloud, state.vault(), time.monotonic() + 900, 60)()) as admin, ExitStack() as cleanups:
        users = add_users(admin.sdk.identity, cleanups)
        common = {"users": users, "service": oslo.login(cloud, state.vault(), "glance"), "seconds": WINDOW_S}

        def measure(lifetimes: dict[str, int]) -> Any:
            argv = ["runuser", "-u", "keystone", "--", "python3", "-c", program]
            request = json.dumps({**common, "lifetimes": lifetimes})
            return json.loads(run(host, argv, stdin=request, timeout=WINDOW_S + 300))

        with ThreadPoolExecutor(len(LIFETIMES)) as threads:
            found = dict(zip(LIFETIMES, threads.map(measure, LIFETIMES.values()), strict=True))
    print(f"{USERS} users call an API once a second each, and one logs in once a second, for {WINDOW_S} s")
    for title, kind, figure in FIGURES:
        after = figure(found["after"][kind])
        row(title, "-", f"{after:.2f}")
        for name in [each for each in LIFETIMES if each != "after"]:
            before = figure(found[name][kind])
            row(f"  {name}; after / before", "-", f"{before:.2f}; {after / before:.2f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
