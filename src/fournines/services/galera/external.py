"""`strategy: external`: a MariaDB server or cluster of another operator.

On each controller, root's `mariadb` logs in there with the privileged account. Migrations, SQL checks, the watchdog and
drills therefore work as they do on a member. Daemons connect directly, with accounts of their own.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Absent, File, Package, Resource
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.programs import on_host
from fournines.services.external import read_authority, read_password
from fournines.services.galera import connections
from fournines.services.galera.base import EXTERNAL_ADMIN_CNF, MariaDB
from fournines.services.galera.options import GaleraOptions
from fournines.services.openstack.common import database
from fournines.services.protocols import External
from fournines.state import Vault

_CLAIMED = "/var/lib/fournines/external-database"
_REMEDY = "have the database's operator change that, or correct services.galera"
_WRITABLE = (
    'found=$(mariadb -N -B -e "SELECT @@read_only FROM mysql.db LIMIT 1") || exit;'
    ' case $found in 1|ON|NO_LOCK*) echo "the external database is read-only"; exit 1;; esac'
)


class ExternalDatabase(MariaDB, External):
    def client_hosts(self, cloud: Cloud) -> tuple[Host, ...]:
        return database.hosts(cloud)

    def health(self, cloud: Cloud, host: Host) -> Command:
        """Reads a table, which a Galera member refuses outside the primary component."""
        return Command.shell(_WRITABLE, awaits="the external database to accept writes")

    def client_resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        server = self.settings
        yield from (Package(name=name) for name in ("mariadb-client", "python3-pymysql"))
        authority = _authority(server)
        yield File(path=database.EXTERNAL_CA, content=authority) if authority else Absent(path=database.EXTERNAL_CA)
        # By default the client library insists on TLS.
        tls = (
            f"ssl-ca = {database.EXTERNAL_CA}\nssl-verify-server-cert = 1"
            if authority
            else "ssl-verify-server-cert = 0"
        )
        client = f"[client]\nprotocol = tcp\nhost = {server.address}\nport = {server.port}\n{tls}\n"
        yield File(path=database.EXTERNAL_CNF, content=client)
        password = _password(server).replace("\\", "\\\\").replace('"', '\\"')
        admin = f'{client}user = {server.user}\npassword = "{password}"\n\n[mysql]\nconnect-timeout = 5\n'
        yield File.private(EXTERNAL_ADMIN_CNF, admin)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        """A host without PyMySQL finds none. Its step finds them, after the packages and before any daemon."""
        yield from super().preflight_checks(cloud, vault)
        found = self._command(cloud, vault, "obstacles")
        yield from (PreflightCheck(host=host.name, found=found, remedy=_REMEDY) for host in database.hosts(cloud))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        done, run = self._command(cloud, vault, "claimed"), self._command(cloud, vault, "claim")
        for host in database.hosts(cloud):
            name = f"check and claim the external database from {host.name}"
            yield Step(name=name, host=host.name, when="before", done=done, run=run, remedy=_REMEDY)

    def _command(self, cloud: Cloud, vault: Vault, verb: str) -> Command:
        server, needed = self.settings, connections.total(cloud)
        databases = database.declared(cloud)
        request = {
            "address": server.address,
            "port": server.port,
            "user": server.user,
            "password": _password(server),
            "authority": _authority(server),
            "schemas": sorted({schema for each in databases for schema in each.schemas}),
            "accounts": sorted({each.service for each in databases}),
            "connections": [needed.kept, needed.most],
            "cloud": cloud.name,
            "id": vault.key("external database claim").hex(),
            "claimed": _CLAIMED,
        }
        return Command(
            awaits="the external database to be usable",
            argv=("python3", "-Ic", on_host("external_database.py"), verb),
            stdin=json.dumps(request),
            timeout=25,
            # The output of obstacles is their message.
            secret=verb != "obstacles",
        )


def _password(server: GaleraOptions) -> str:
    return read_password(str(server.password_file), "services.galera.password_file")


def _authority(server: GaleraOptions) -> str | None:
    return server.ca_file and read_authority(server.ca_file, "services.galera.ca_file")
