"""The cloud's administrator in Keystone."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.steps import Command, Step
from fournines.services.openstack.common import database
from fournines.state import Vault


def steps(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    yield _bootstrap(cloud, vault)


def _bootstrap(cloud: Cloud, vault: Vault) -> Step:
    url, public = cloud.url("keystone"), cloud.public_url("keystone")
    command = (
        "keystone-manage bootstrap --bootstrap-username admin --bootstrap-project-name admin "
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
        run=Command(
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
        ),
    )
