"""The database under any strategy."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from fournines.model.cloud import Cloud, Failover, Host, Needs, Placement
from fournines.model.columns import Letter
from fournines.model.ports import Exporter, Port, Proxy
from fournines.model.protocols import ConfigError
from fournines.model.steps import Command, PreflightCheck
from fournines.model.strategies import EXTERNAL, QUORUM_PROXIED, SHARED_DISK
from fournines.services import FactsByHost, StatusLine
from fournines.services.backup.onhost.database_restore import MARKER
from fournines.services.external import stray_options, switch_obstacles
from fournines.services.facts import Facts
from fournines.services.failover import group
from fournines.services.failover import options as disk_options
from fournines.services.failover.service import Stateful
from fournines.services.galera import connections
from fournines.services.galera.options import GaleraOptions
from fournines.services.openstack.common import database
from fournines.services.sizing import sizes
from fournines.state import Vault

PORT = 3306
HEALTH_PORT = 9200
CNF = "/etc/mysql/mariadb.conf.d/90-fournines.cnf"
"""The server's options, under either strategy."""
EXTERNAL_ADMIN_CNF = "/etc/mysql/conf.d/fournines-external.cnf"
"""Not /root/.my.cnf: systemd units have no HOME. Clients of other users skip the file, which they cannot read."""
_EXPORTER_CNF = "/etc/mysql/fournines-exporter.cnf"
RESTART_OUTAGE = "outage: API requests fail until the database is back"
RESTORING = "a restore is running or was interrupted"
UNFINISHED_RESTORE = Command.shell('test -e "$1" && echo "$2"', "sh", MARKER, RESTORING)
"""A preflight check: schema migrations must not run on half-loaded databases. A restore needs no `services.backup`."""


class DatabaseFacts(Facts):
    writer: str = ""
    """The host that clients reach."""
    refuses: Sequence[str] = ()
    """Enabled options that make the member reject writes or all queries."""
    status: str = ""
    """This and the following: a Galera member's wsrep status."""
    uuid: str = ""
    conf_id: int | None = None
    ready: bool = False


class MariaDB(Stateful):
    strategies = (QUORUM_PROXIED, EXTERNAL, SHARED_DISK)
    external_options = ("address", "user", "password_file")
    needs = (Needs("corosync", soft=True),)
    failover = Failover("database_failover")
    proxy = Proxy(PORT, check_port=HEALTH_PORT, one_writer=True)
    # SST (see `onhost/galera_member.py`), group communication, IST.
    ports = (Port(4444, last=4499), Port(4567), Port(4568))
    packages = (
        *("mariadb-server", "mariadb-client", "mariadb-backup", "galera-4", "libjemalloc2"),
        *("rsync", "socat", "python3-pymysql"),
    )
    options = GaleraOptions
    settings: GaleraOptions
    log_units = ("mariadb.service", "galera-member.service")
    helpers = ("galera-member.service",)
    # galera-member keeps running, because the peers query it.
    leaves = ("mariadb.service",)
    leaves_first = True
    primary = "writer"
    exporter = Exporter(
        job="mysql",
        port=9104,
        package="prometheus-mysqld-exporter",
        command=("prometheus-mysqld-exporter", f"--config.my-cnf={_EXPORTER_CNF}"),
        user="mysql",
        # Its flags cannot name a socket.
        files=((_EXPORTER_CNF, "[client]\nuser = mysql\nsocket = /run/mysqld/mysqld.sock\n"),),
    )

    def fault_class(self, unit: str) -> Letter:
        return "C" if unit == "mariadb.service" else "A"

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if self.cell:
            return
        own = ("address",) if cloud.services[self.name].strategy.disk else ()
        yield from stray_options(
            cloud, self.name, (key for key in (*self.external_options, "ca_file") if key not in own)
        )
        yield from disk_options.validate(cloud, self.name)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        if self.cell:
            return
        yield from switch_obstacles(cloud, self.name, own=CNF, external=EXTERNAL_ADMIN_CNF)
        yield from group.preflight_checks(cloud, vault, self.name, CNF, "^datadir")
        for host in database.hosts(cloud):
            yield PreflightCheck(host=host.name, found=UNFINISHED_RESTORE, remedy="run nines restore again")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for host, member in DatabaseFacts.by_host(facts[self.name]).items():
            for option in member.refuses:
                name, default = option.partition("=")[0], "NONE" if "queries" in option else "OFF"
                remedy = f'nines ssh {host} -- mariadb -e "SET GLOBAL {name} = {default}"'
                text = f"the database on {host} rejects clients: {option}: {remedy}"
                yield StatusLine(text, trouble=True, code="GALERA-REJECTS-CLIENTS", subject=name, hosts=(host,))

    def rolling_order(self, placement: Placement) -> tuple[Host, ...]:
        """The preferred writer goes last, so that clients fail over only once."""
        return tuple(reversed(placement.hosts))


def settings(cloud: Cloud, cell: str | None = None) -> GaleraOptions:
    """The cloud file's options, with all defaults filled in."""
    default = sizes(cloud, cell)
    return GaleraOptions.model_validate(cloud.services["galera"].options).sized(
        buffer_pool_megabytes=default.buffer_pool_megabytes,
        log_megabytes=default.redo_log_megabytes,
        max_connections=connections.database_limit(cloud),
        applier_threads=default.applier_threads,
        gcache_megabytes=default.gcache_megabytes,
    )
