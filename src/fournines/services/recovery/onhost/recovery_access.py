"""Reaches a service's database, API, broker and Ceph pools with the accounts in that service's own configuration.

Recovery thus has no secret of its own, follows rotations, and is locked out during a restore as the services are.
"""

import configparser
import ssl
import subprocess
from collections.abc import Generator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from importlib import import_module
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from fournines.services.openstack.common.onhost.openstack_client import OpenStackClient

CONFIG = "/etc/fournines/recovery.json"
Row = dict[str, Any]
_FILES = {"glance": "/etc/glance/glance-api.conf"}
_VERSIONS = {"nova": "compute 2.53", "cinder": "volume 3.27", "placement": "placement 1.28"}


def execute(*argv: str, timeout: float = 60, stdin: str = "") -> str:
    """Raises RuntimeError, subprocess.TimeoutExpired."""
    done = subprocess.run(argv, capture_output=True, text=True, timeout=timeout, check=False, input=stdin)
    if done.returncode:
        raise RuntimeError(f"{argv[0]}: {(done.stderr or done.stdout).strip()[-300:]}")
    return done.stdout


def one_line(error: Exception) -> str:
    return " ".join(str(error).split())[:300] or type(error).__name__


def timestamp(column: datetime | None) -> float | None:
    """The services store times in UTC."""
    return column.replace(tzinfo=UTC).timestamp() if column else None


class Access:
    """For one round. Not thread-safe."""

    def __init__(self, config: dict[str, Any]) -> None:
        self.config = config
        self._files: dict[str, configparser.RawConfigParser] = {}
        self._connections: dict[tuple[str, str], Any] = {}
        self._apis: dict[str, OpenStackClient] = {}

    def close(self) -> None:
        while self._connections:
            self._connections.popitem()[1].close()

    def options(self, service: str) -> configparser.RawConfigParser:
        if service not in self._files:
            parser = configparser.RawConfigParser(strict=False)
            with open(_FILES.get(service, f"/etc/{service}/{service}.conf"), encoding="utf-8") as file:
                parser.read_string(file.read().replace("$$", "$"))
            self._files[service] = parser
        return self._files[service]

    def rows(self, service: str, query: str, *values: object, cell: str = "") -> list[Row]:
        with self._cursor(service, cell) as cursor:
            cursor.execute(query, values)
            return list(cursor)

    def update(self, service: str, table: str, expected: Row, changes: Row, cell: str = "") -> None:
        """Compare-and-swap, for changes that no API offers. Raises RuntimeError if no row is as expected."""
        assignments = ", ".join(f"{column} = %s" for column in changes)
        conditions = " AND ".join(f"{column} <=> %s" for column in expected)
        statement = f"UPDATE {table} SET {assignments}, updated_at = UTC_TIMESTAMP() WHERE {conditions}"
        with self._cursor(service, cell) as cursor:
            if not cursor.execute(statement, (*changes.values(), *expected.values())):
                raise RuntimeError(f"the row in {table} has changed")

    def _cursor(self, service: str, cell: str) -> Any:
        if (service, cell) not in self._connections or not self._connections[service, cell].open:
            mysql: Any = import_module("pymysql")
            section = "placement_database" if service == "placement" else "database"
            url = urlsplit(self.options(service)[section]["connection"])
            authority = dict(parse_qsl(url.query)).get("ssl_ca")
            self._connections[service, cell] = mysql.connect(
                host=url.hostname,
                port=self.config["cells"][cell]["database_port"] if cell else url.port,
                user=unquote(url.username or ""),
                password=unquote(url.password or ""),
                database=url.path[1:],
                ssl={"ca": authority} if authority else None,
                autocommit=True,
                connect_timeout=3,
                read_timeout=15,
                cursorclass=mysql.cursors.DictCursor,
            )
        return self._connections[service, cell].cursor()

    def request(self, service: str, method: str, path: str, body: object = None) -> Row:
        """Raises ApiError."""
        return self.api(service).request(method, path, body)

    def api(self, service: str) -> OpenStackClient:
        if service not in self._apis:
            login = self.options("nova" if service == "placement" else service)["keystone_authtoken"]
            names = {"keystone": "auth_url", "user": "username", "password": "password", "ca": "cafile"}
            urls = self.config["urls"]
            self._apis[service] = OpenStackClient(
                urls | {key: login[name] for key, name in names.items()}, urls[service]
            )
            self._apis[service].version = _VERSIONS[service]
        return self._apis[service]

    def manage(self, service: str, *argv: str, stdin: str = "") -> None:
        """Run a command as the service's user."""
        execute("runuser", "-u", service, "--", *argv, timeout=300, stdin=stdin)

    def rbd(self, user: str, *argv: str) -> str:
        return execute("rbd", "--id", user, *argv, timeout=300 if argv[0] == "rm" else 20)

    @contextmanager
    def broker(self, service: str, cell: str = "") -> Generator[Any]:
        """An `amqp.Connection` to the first broker that responds. Raises ConnectionError."""
        amqp: Any = import_module("amqp")
        options = self.options(service)
        members, _, virtual_host = options["DEFAULT"]["transport_url"].partition("://")[2].partition("/")
        login, rabbit = urlsplit(f"//{members.split(',')[0]}"), options["oslo_messaging_rabbit"]
        tls = {"ca_certs": rabbit.get("ssl_ca_file"), "cert_reqs": ssl.CERT_REQUIRED}
        for address in self.config["cells"][cell]["brokers"]:
            connection = amqp.Connection(
                f"{address}:{login.port}",
                unquote(login.username or ""),
                unquote(login.password or ""),
                virtual_host=unquote(virtual_host) or "/",
                ssl=rabbit.getboolean("ssl", False) and tls,
                connect_timeout=2,
                read_timeout=10,
                write_timeout=10,
            )
            with suppress(OSError, amqp.AMQPError):
                connection.connect()
                break
        else:
            raise ConnectionError("no broker accepts a connection")
        with closing(connection):
            yield connection
