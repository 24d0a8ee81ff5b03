"""The cloud's administrator in Keystone."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fournines.model.cloud import Cloud
from fournines.model.steps import Command, Step
from fournines.services.openstack import keystone_keys
from fournines.services.openstack.common import admin_steps, database
from fournines.state import Vault


def steps(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    yield from keystone_keys.steps(cloud, vault)
    yield _bootstrap(cloud, vault)
    # A promoted region's copy may be older or newer than its vault.
    if vault.generations("admin").current or (cloud.keystone_pair and cloud.keystone_pair.term):
        yield _set_password(cloud, vault)


def _set_password(cloud: Cloud, vault: Vault) -> Step:
    """Needs no earlier password, so it also corrects a database that was restored from before a rotation."""
    unused = Command(argv=("true",))
    step = admin_steps.step(
        cloud, vault, name="set the admin user's password", done=unused, program="keystone_login.py"
    )
    return replace(step, done=replace(step.run, awaits="the admin user's login", timeout=40), run=_manage(vault))


def _bootstrap(cloud: Cloud, vault: Vault) -> Step:
    url, public = cloud.url("keystone"), cloud.public_url("keystone")
    endpoints = (
        f"--bootstrap-region-id {cloud.region} --bootstrap-public-url {public} --bootstrap-internal-url {url} "
        f"--bootstrap-admin-url {url}"
    )
    return Step(
        name="create the admin user, project and identity endpoint",
        host=database.hosts(cloud)[0].name,
        when="before",
        done=Command.shell(
            "mariadb -N -B keystone 2>/dev/null | grep -qx 3",
            awaits="the admin user and the identity endpoints",
            stdin="SELECT count(*) FROM endpoint e JOIN local_user u ON u.name = 'admin' "
            f"WHERE e.url = IF(e.interface = 'public', '{public}', '{url}') AND e.region_id = '{cloud.region}'",
        ),
        run=_manage(vault, endpoints),
    )


def _manage(vault: Vault, options: str = "") -> Command:
    """Idempotent. If the password differs, Keystone sets it and revokes the user's tokens."""
    command = f"keystone-manage bootstrap --bootstrap-username admin --bootstrap-project-name admin {options}".rstrip()
    return Command(
        # The password goes through standard input and the environment, so that no command line shows it.
        argv=(
            "sh",
            "-ec",
            "systemctl start keystone-fernet.service; "
            "read -r OS_BOOTSTRAP_PASSWORD; export OS_BOOTSTRAP_PASSWORD; "
            f"exec su -m -s /bin/sh keystone -c '{command}'",
        ),
        stdin=vault.password("admin") + "\n",
        timeout=180,
        secret=True,
    )
