"""A service's databases on Galera: their creation and grants, and one schema migration per package version."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from fournines.model import cells
from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.steps import CachedResult, Command, PreflightCheck, Step
from fournines.services import catalogue
from fournines.services.external import is_external
from fournines.services.galera.options import GaleraOptions
from fournines.services.openstack.common import collations
from fournines.services.tls import authority_file
from fournines.state import Vault

NEEDS = (Needs("galera", "majority"), Needs("haproxy-local", "local"))
"""The dependencies of a service with a database."""
POOL, OVERFLOW = 5, 20
"""SQLAlchemy's pool: connections that stay open, and additional ones under load."""

EXTERNAL_CA = "/etc/fournines/database-ca.crt"
EXTERNAL_CNF = "/etc/fournines/database.cnf"
"""For MariaDB's client library: how to reach an external server, without an account."""

RETENTION_DAYS = 90
"""How long soft-deleted rows stay, for audits and usage reports."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Database:
    """The databases of one service. They share a user with the service's name."""

    service: str
    schemas: tuple[str, ...]
    package: str
    """The Debian package that contains the migrations."""
    conf: str | None
    """The service's oslo configuration file with the URLs of its databases."""
    migrate: str
    """Shell command, run as the service's Unix user, that migrates the schema to the package's version."""
    upgrade: str | None = None
    """Replaces `migrate` when the databases are not empty."""
    copies: Mapping[str, str] = field(default_factory=dict[str, str])
    """Schema -> an identical one that a fresh installation copies from it instead of migrating."""
    purge: str | None = None
    """Shell command, run daily as the service's Unix user, that removes rows soft-deleted more than `RETENTION_DAYS`
    ago. OpenStack itself never removes them."""
    after_restore: str | None = None
    """SQL that runs after a backup was loaded, before the daemons start."""
    converted: tuple[str, ...] = ()
    """Tables of the first schema whose migrations leave the members with different collations; see `collations`."""

    @classmethod
    def of(cls, service: str, package: str = "", **fields: Any) -> Database:
        """The usual case: one schema with the service's name, by default from the package SERVICE-common."""
        return cls(service=service, schemas=(service,), package=package or f"{service}-common", **fields)


def declared(cloud: Cloud) -> list[Database]:
    """The databases of all the cloud's services."""
    found = (getattr(catalogue()[name], "database", None) for name, each in cloud.services.items() if each.hosts)
    return [each for each in found if isinstance(each, Database)]


def hosts(cloud: Cloud, cell: str | None = None) -> tuple[Host, ...]:
    """The hosts on which root's `mariadb` has all privileges: the members; the controllers if it is external."""
    return cloud.services[cells.name_in("galera", cell)].hosts or cloud.having("control")


def external_server(cloud: Cloud) -> GaleraOptions | None:
    """The options that describe the external server; None if the cloud runs its own."""
    return GaleraOptions.model_validate(cloud.services["galera"].options) if is_external(cloud, "galera") else None


def _session(cloud: Cloud) -> str:
    """What `galera.cnf.j2` sets for all sessions. On an external server each session sets it for itself."""
    lock_wait = max(1, int(cloud.timers.database_read - 2))
    return f"SET innodb_snapshot_isolation=OFF,innodb_lock_wait_timeout={lock_wait},idle_write_transaction_timeout=30"


def django_server(cloud: Cloud) -> dict[str, object]:
    """Part of an entry of Django's `DATABASES`."""
    server = external_server(cloud)
    return {"HOST": server.address, "PORT": server.port} if server else {"HOST": "127.0.0.1", "PORT": 3306}


def django_options(cloud: Cloud) -> dict[str, object]:
    """Part of that entry's `OPTIONS`."""
    if external_server(cloud):
        return {"read_default_file": EXTERNAL_CNF, "init_command": _session(cloud)}
    return {"ssl": {"ca": authority_file(cloud)}} if cloud.internal_tls else {}


def login(vault: Vault, service: str) -> tuple[str, str]:
    """The user and password with which the service connects."""
    user = vault.generations("database").name(service)
    return user, vault.password(f"database {user}")


def url(cloud: Cloud, vault: Vault, service: str, schema: str | None = None) -> str:
    """SQLAlchemy URL through the local HAProxy, or to the external server. Without these timeouts PyMySQL hangs for
    minutes on a dead peer."""
    timers = cloud.timers
    user, password = login(vault, service)
    address, more = "127.0.0.1:3306", ""
    if server := external_server(cloud):
        address = f"{server.address}:{server.port}"
        # No percent-encoding: Keystone passes the URL to ConfigParser, which would interpolate it.
        more = f"&init_command={_session(cloud).replace(' ', '+')}"
        more += f"&ssl_ca={EXTERNAL_CA}" if server.ca_file else ""
    elif cloud.internal_tls:
        more = f"&ssl_ca={authority_file(cloud)}"
    return (
        f"mysql+pymysql://{user}:{password}@{address}/{schema or service}?charset=utf8{more}"
        f"&connect_timeout={timers.database_connect:g}"
        f"&read_timeout={timers.database_read:g}&write_timeout={timers.database_read:g}"
    )


def oslo_options(cloud: Cloud, vault: Vault, service: str, schema: str | None = None) -> dict[str, str | int]:
    """The `[database]` section, or one like it."""
    return {
        "connection": url(cloud, vault, service, schema),
        "max_retries": -1,
        "db_retry_interval": 1,
        "max_pool_size": POOL,
        "max_overflow": OVERFLOW,
        "connection_recycle_time": 280,
    }


def steps(cloud: Cloud, vault: Vault, database: Database) -> Iterable[Step]:
    """The steps that converge the databases, their users and their schema."""
    yield from (create(cloud, vault, database, user) for user in vault.generations("database").valid(database.service))
    yield from drop_retired(cloud, vault, database.service)
    yield migrate(cloud, database)
    if database.converted:
        yield from (_align_collations(database, host) for host in hosts(cloud))


def _align_collations(database: Database, member: Host) -> Step:
    schema, tables = database.schemas[0], database.converted
    query = f"SELECT count(*) FROM ({collations.mismatched(schema, tables)}) mismatched"
    return Step(
        name=f"align the collations of {schema} on {member.name}",
        host=member.name,
        when="before",
        done=sql(f"the tables of {schema} to have its collation", query, "0"),
        run=replace(write(collations.convert(schema, tables)), timeout=3600),
    )


def drop_retired(cloud: Cloud, vault: Vault, service: str) -> Iterable[Step]:
    """The step that drops the service's users of earlier generations, if it has any."""
    if users := [f"'{user}'" for user in vault.generations("database").invalid(service)]:
        query = f"SELECT count(*) FROM mysql.global_priv WHERE host = '%' AND user IN ({', '.join(users)})"
        yield Step(
            name=f"drop the retired database users of {service}",
            host=hosts(cloud)[0].name,
            done=sql(f"the retired users of {service} to be dropped", query, "0"),
            run=write("".join(f"DROP USER IF EXISTS {user}@'%';" for user in users)),
        )


def create(cloud: Cloud, vault: Vault, database: Database, user: str | None = None) -> Step:
    """The step that creates the databases and one user, by default the one with the service's name."""
    user, schemas = user or database.service, database.schemas
    password = vault.password(f"database {user}")
    names = ", ".join(f"'{schema}'" for schema in schemas)
    grants = "".join(
        f"CREATE DATABASE IF NOT EXISTS {schema} CHARACTER SET utf8mb3;GRANT ALL ON {schema}.* TO '{user}'@'%';"
        for schema in schemas
    )
    return Step(
        name=f"create the {user} database" if user == database.service else f"create the database user {user}",
        host=hosts(cloud)[0].name,
        when="before",
        done=sql(
            f"the {database.service} database",
            "SELECT count(*) FROM information_schema.schemata s JOIN mysql.db d ON d.db = s.schema_name"
            f" WHERE s.schema_name IN ({names}) AND d.user = '{user}'",
            str(len(schemas)),
        ),
        run=write(f"CREATE OR REPLACE USER '{user}'@'%' IDENTIFIED BY '{password}';{grants}", secret=True),
    )


def write(statements: str, *, secret: bool = False) -> Command:
    """Runs SQL on one of `hosts`. The default timeout of 10 s is too short to create Nova's on a busy lab."""
    return Command(argv=("mariadb",), stdin=statements, timeout=120, secret=secret)


def sql(awaits: str, query: str, answer: str) -> Command:
    """Passes when the query returns `answer` on one of `hosts`."""
    return _batched_query(awaits, query=query, answer=answer)


def preflight_checks(cloud: Cloud, query: str, remedy: str) -> Iterable[PreflightCheck]:
    """Each row of the query describes one obstacle. All members are queried, since the first may be new and empty."""
    for host in hosts(cloud):
        yield PreflightCheck(host=host.name, found=_batched_query("", query=query), remedy=remedy)


def _batched_query(awaits: str, **wanted: str) -> Command:
    return Command.python("sql_checks.py", awaits=awaits, batch=True, request=wanted)


def facts(awaits: str, cloud: Cloud, host: Host, **queries: str) -> Command | None:
    """Prints {query name: {first column: second column}} from the database; None except on `hosts`."""
    if "galera" not in cloud.services or host not in hosts(cloud):
        return None
    members = ", ', ', ".join(
        f"'\"{name}\": ', (WITH found (name, told) AS ({query})"
        " SELECT COALESCE(JSON_OBJECTAGG(name, told), '{}') FROM found)"
        for name, query in queries.items()
    )
    # Without -r, the client doubles the backslashes in JSON.
    return Command(awaits=awaits, argv=("mariadb", "-N", "-B", "-r"), stdin=f"SELECT CONCAT('{{', {members}, '}}')")


def first_facts(by_host: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Any]:
    """The `facts` of the first host that reported any: all members hold the same data."""
    for facts in by_host.values():
        if facts:
            return facts
    return {}


def manage(cloud: Cloud, database: Database, command: str) -> Command:
    """For the first of `hosts`: runs a shell command on existing databases as `migrate` runs its own."""
    return migrate(cloud, replace(database, upgrade=command)).run


def migrate(cloud: Cloud, database: Database) -> Step:
    """The step that migrates the schema to the package's version; see `onhost/schema.py`.

    A freshly created schema is cached and loaded into the next cloud's empty databases, which takes seconds instead of
    minutes. Migrations run without the service's query timeouts, since altering a large table may take long.
    """
    service, package = database.service, database.package

    def schema_command(*words: str, timeout: float) -> Command:
        return Command.python(
            "schema.py", *words, awaits=f"the {service} schema to be current", timeout=timeout, flags="-c"
        )

    return Step(
        name=f"migrate the {service} schema",
        host=hosts(cloud)[0].name,
        when="before",
        done=_batched_query(
            f"the {service} schema to be current",
            query=f"SELECT version FROM fournines.migration WHERE service = '{service}'",
            package=package,
        ),
        run=schema_command(
            *(
                "migrate",
                service,
                package,
                database.conf or "-",
                database.migrate,
                database.upgrade or database.migrate,
            ),
            *(f"{source}>{copy}" for source, copy in database.copies.items()),
            *database.schemas,
            timeout=3600,
        ),
        keep=CachedResult(
            name=f"schema-{service}",
            key=schema_command("version", package, timeout=60),
            save=schema_command("save", service, *database.schemas, timeout=60),
            load=schema_command("load", service, package, *database.schemas, timeout=120),
        ),
    )
