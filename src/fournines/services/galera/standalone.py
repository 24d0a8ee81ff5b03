"""`strategy: active-backup`: one MariaDB server without Galera, which fails over with its disk and its address.

As with an external server, root's `mariadb` on each controller logs in over the network, so migrations, backups and
audits need not know which host is active.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Disruption, Step
from fournines.services import Certificate, FactsByHost, StatusLine
from fournines.services.failover import drbd, group
from fournines.services.failover.disk import FailoverDisk
from fournines.services.failover.service import DiskFailover
from fournines.services.galera.base import CNF, PORT, RESTART_OUTAGE, MariaDB, settings
from fournines.services.render import QUORUM_PRIORITY, restart_after, run_as, template, unit
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

_ADMIN = "nines_admin"
_ADMIN_CNF = "/etc/mysql/conf.d/fournines-standalone.cnf"
_INIT = "/etc/mysql/fournines-init.sql"
_PEM = "/etc/mysql/tls/server.pem"
_UNIT = "/etc/systemd/system/mariadb.service"
PROCESS = (
    # glibc's malloc retains memory that connections have freed: 100 MB more on a writer with 100 connections.
    ("Environment", "LD_PRELOAD=libjemalloc.so.2"),
    ("Environment", "MALLOC_CONF=narenas:4,background_thread:true,dirty_decay_ms:1000"),
    QUORUM_PRIORITY,
    ("LimitNOFILE", "65536"),
    ("OOMScoreAdjust", "-600"),
    ("UMask", "007"),
)
"""The settings of mariadbd's process in its unit, under either strategy."""
FACTS = Command(
    awaits="the database's status",
    argv=("mariadb", "-N", "-B", "-r"),
    stdin="SELECT JSON_OBJECT('writer', @@hostname, 'refuses',"
    " JSON_EXTRACT(IF(@@read_only IN ('0', 'OFF'), '[]', '[\"read_only=ON\"]'), '$'))",
)


class MariaDBFailover(MariaDB, DiskFailover):
    """Further facts: drbd (see `drbd_facts.py`)."""

    daemon, scheme, client_port = "mariadb", "mysql", Port(PORT)

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        return self.log_units[:1]

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        """One for both hosts. It has no port to monitor: MariaDB negotiates TLS within its protocol."""
        yield Certificate("galera", (self.disk.address, "127.0.0.1"), _PEM, None)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the database to respond", argv=("mariadb", "-N", "-B", "-e", "SELECT @@hostname"))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return drbd.with_facts(self.disk, FACTS)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        return (*super().status_lines(cloud, facts), *drbd.status_lines(self.disk, facts[self.name]))

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        yield Disruption(units=("mariadb.service",), impact=RESTART_OUTAGE, exclusive=True)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        disk, options = self.disk, settings(cloud)
        authority, admin = authority_file(cloud), vault.generations("database").name(_ADMIN)
        yield from group.resources(disk, vault)
        values = {"cloud": cloud, "options": options, "authority": authority, "pem": _PEM, "init": _INIT}
        yield File(path=CNF, content=template("standalone.cnf.j2", disk=disk, address=disk.address, **values))
        yield Directory(path="/etc/mysql/tls", owner="mysql", group="mysql", mode=0o700)
        yield from (pem_file(vault, each, owner="mysql") for each in self.certificates(cloud, host))
        yield File.private(_INIT, _accounts(vault), group="mysql")
        client = f"[client]\nprotocol = tcp\nhost = {disk.address}\nssl-ca = {authority}\nssl-verify-server-cert = 1\n"
        client += f"user = {admin}\npassword = {_password(vault, admin)}\n\n[mysql]\nconnect-timeout = 5\n"
        yield File.private(_ADMIN_CNF, client)
        yield File(path=_UNIT, content=_unit(disk))
        # `steps` applies a changed init file without a restart.
        yield Unit(name="mariadb.service", reads=(CNF, _UNIT), reload_reads=(_PEM, authority))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Runs the init file on the active host. Through the socket, since the client's account may not exist yet."""
        yield from group.steps(self.disk, vault)
        generations = vault.generations("database")
        if (valid := generations.valid(_ADMIN)) == [_ADMIN]:
            return
        known = ", ".join(f"'{user}'" for user in (*valid, *generations.invalid(_ADMIN)))
        query = f"SELECT GROUP_CONCAT(user ORDER BY user) FROM mysql.global_priv WHERE host = '%' AND user IN ({known})"
        # A server that is not running here reads the file when it starts.
        client = "systemctl is-active --quiet mariadb.service || exit 0; mariadb --no-defaults --skip-ssl -N -B"
        for host in self.disk.hosts:
            yield Step(
                name=f"rotate the database user {_ADMIN}",
                host=host.name,
                when="before",
                done=Command.shell(
                    f'{client} -e "$1" | grep -qxF "$2"',
                    "sh",
                    query,
                    ",".join(valid),
                    awaits=f"the database users {', '.join(valid)}",
                ),
                run=Command.shell(f"{client} < {_INIT}", timeout=120, secret=True),
            )


def _password(vault: Vault, user: str) -> str:
    return vault.password(f"database administrator{user.removeprefix(_ADMIN)}")


def _accounts(vault: Vault) -> str:
    generations = vault.generations("database")
    grants = (
        f"GRANT ALL ON *.* TO '{user}'@'%' IDENTIFIED BY '{_password(vault, user)}' REQUIRE SSL WITH GRANT OPTION;\n"
        for user in generations.valid(_ADMIN)
    )
    return "".join((*grants, *(f"DROP USER IF EXISTS '{user}'@'%';\n" for user in generations.invalid(_ADMIN))))


def _unit(disk: FailoverDisk) -> str:
    new = f"{disk.data}.new"
    # Under another name, so that an interrupted installation is repeated.
    install = f"rm -rf {new}; mariadb-install-db --no-defaults --skip-test-db --datadir={new}; sync -f {new}"
    return unit(
        "MariaDB, active/backup",
        unit=[("After", "network.target"), ("StartLimitIntervalSec", "0")],
        service=[
            ("Type", "notify"),
            *run_as("mysql"),
            ("RuntimeDirectory", "mysqld"),
            *group.unit_settings(disk, "mysql"),
            # mariadbd skips an unreadable include file, and would open Debian's empty data directory.
            ("ExecStartPre", f"/usr/bin/my_print_defaults --defaults-file={CNF} nothing"),
            ("ExecStartPre", f"/bin/sh -ec 'test ! -d {disk.data} || exit 0; {install}; mv {new} {disk.data}'"),
            ("ExecStart", "/usr/sbin/mariadbd"),
            ("ExecReload", '/usr/bin/mariadb --no-defaults --skip-ssl -e "FLUSH LOCAL SSL"'),
            # Crash recovery may take long.
            ("TimeoutStartSec", "infinity"),
            ("TimeoutStopSec", "120"),
            *restart_after("1"),
            *PROCESS,
        ],
        wanted_by=None,
    )
