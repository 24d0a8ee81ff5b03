"""A MariaDB and a RabbitMQ that accept only TLS, as another operator would run them."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

from image_sandbox import Sandbox

from fournines.state import Vault

DATABASE_PORT, BROKER_PORT = 13306, 15671
PASSWORD = "p$x #\"q'\\n:@,%41 é;"
"""With every character that an option file, a URL or oslo.config treats specially."""


@dataclass(frozen=True)
class Servers:
    box: Sandbox
    address: str
    folder: Path

    @property
    def services(self) -> str:
        """Lines for `services:`."""
        files = f"password_file: {self.folder}/password, ca_file: {self.folder}/ca.pem"
        return (
            f"  galera: {{strategy: external, address: {self.address}, port: {DATABASE_PORT}, user: dba, {files}}}\n"
            f"  rabbitmq: {{strategy: external, addresses: [{self.address}], port: {BROKER_PORT}, user: openstack,"
            f" vhost: cloud, {files}}}\n"
        )

    def sql(self, statements: str) -> str:
        """As the server's own operator."""
        return self.box.run("mariadb", "--no-defaults", "--skip-ssl", "-S/srv/db.sock", "-NB", stdin=statements)


def start(box: Sandbox, folder: Path, address: str) -> Servers:
    """`folder` receives the files that the cloud file names."""
    vault = Vault(folder)
    box.write("/srv/server.pem", "".join(vault.certificate("server", (address,))))
    (folder / "password").write_text(PASSWORD + "\n", encoding="utf-8")
    servers = Servers(box, address, folder)
    _mariadb(servers)
    _rabbitmq(servers)
    return servers


def _mariadb(servers: Servers) -> None:
    options = "--no-defaults --user=root --datadir=/srv/db --innodb-log-file-size=16M"
    servers.box.run("sh", "-c", f"mariadb-install-db {options} --skip-test-db --skip-name-resolve")
    servers.box.start(
        "mariadb",
        f"mariadbd {options} --socket=/srv/db.sock --bind-address={servers.address} --port={DATABASE_PORT}"
        " --skip-name-resolve --max-connections=1000 --require-secure-transport"
        " --ssl-cert=/srv/server.pem --ssl-key=/srv/server.pem",
        "ready for connections",
    )
    password = PASSWORD.replace("\\", "\\\\").replace("'", "''")
    servers.sql(f"CREATE USER dba IDENTIFIED BY '{password}'; GRANT ALL ON *.* TO dba WITH GRANT OPTION")


def _rabbitmq(servers: Servers) -> None:
    def rights(vhost: str, configure: str) -> dict[str, str]:
        return {"user": "openstack", "vhost": vhost, "configure": configure, "write": ".*", "read": ".*"}

    definitions = {
        "users": [{"name": "openstack", "password": PASSWORD, "tags": []}],
        "vhosts": [{"name": name} for name in ("/", "cloud", "restricted")],
        "permissions": [rights("/", ".*"), rights("cloud", ".*"), rights("restricted", "^$")],
    }
    servers.box.write("/srv/definitions.json", json.dumps(definitions))
    servers.box.write("/etc/rabbitmq/enabled_plugins", "[].\n")
    servers.box.write(
        "/etc/rabbitmq/rabbitmq.conf",
        f"listeners.tcp = none\nlisteners.ssl.1 = {servers.address}:{BROKER_PORT}\n"
        "ssl_options.certfile = /srv/server.pem\nssl_options.keyfile = /srv/server.pem\n"
        "ssl_options.verify = verify_none\nssl_options.fail_if_no_peer_cert = false\n"
        "definitions.import_backend = local_filesystem\ndefinitions.local.path = /srv/definitions.json\n"
        "distribution.listener.interface = 127.0.0.1\nraft.wal_max_size_bytes = 64000000\n"
        "log.file = false\nlog.console = true\n",
    )
    servers.box.write("/etc/hosts", "127.0.0.1 localhost\n")
    servers.box.start(
        "rabbitmq",
        "HOME=/srv ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=14369 RABBITMQ_DIST_PORT=14370"
        " RABBITMQ_NODENAME=external@localhost"
        " RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none'"
        " /usr/lib/rabbitmq/bin/rabbitmq-server",
        "Server startup complete",
    )
