"""MariaDB with Galera: a single writer, synchronous replication, no loss of acknowledged writes.

Clients connect through `haproxy-local` on their own host, which sends all of them to the same member. The members
bootstrap and rejoin by themselves (`onhost/galera_rule.py`), so the cluster recovers from a blackout without `nines`
or an operator. With `strategy: external` there are no members: see `external.py`. With `active-backup` there
is no Galera: see `standalone.py`.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import Any

from fournines.model import cells
from fournines.model.cloud import Cloud, Host, Placement
from fournines.model.ports import Port
from fournines.model.resources import Absent, Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Disruption, Http, Step
from fournines.model.strategies import EXTERNAL
from fournines.model.timers import Timers
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, Service, SplitBrainCheck, StatusLine
from fournines.services.galera import standalone
from fournines.services.galera.base import CNF, HEALTH_PORT, RESTART_OUTAGE, DatabaseFacts, MariaDB, settings
from fournines.services.galera.external import ExternalDatabase
from fournines.services.galera.onhost import galera_peers
from fournines.services.galera.options import GaleraOptions
from fournines.services.openstack.common import database
from fournines.services.protocols import QuorumBased
from fournines.services.render import FD_STORE, QUORUM_PRIORITY, restart_after, run_as, server_unit, template, unit
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

_PROBE = "nines_probe"
_PROBE_CONF = "/etc/fournines/galera-client.cnf"
REPLICATION_PORT = 4567
_MEMBER = "/usr/local/lib/fournines/galera_member.py"
_MEMBER_CONF = "/etc/fournines/galera-member.json"
_UNIT = "/etc/systemd/system/mariadb.service"
_MEMBER_UNIT = "/etc/systemd/system/galera-member.service"
_PEM = "/etc/mysql/tls/member.pem"
_SHELL = "/usr/local/lib/fournines/sst-shell"
TRIAL_TABLE = (
    "CREATE DATABASE IF NOT EXISTS fournines;"
    "CREATE TABLE IF NOT EXISTS fournines.trial (host VARCHAR(255) PRIMARY KEY, at DATETIME(6) NOT NULL)"
)


class GaleraCluster(MariaDB, QuorumBased):
    name = "galera"

    def implementation(self, placement: Placement) -> type[Service]:
        if placement.strategy == EXTERNAL:
            return ExternalDatabase
        return standalone.MariaDBFailover if placement.strategy.disk and placement.built else type(self)

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        voters, ports = cloud.services[self.name].tie_breaker, super().listens(cloud)
        return (replace(it, reach="voters") if voters and it.number == REPLICATION_PORT else it for it in ports)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        placement = cloud.services[self.name]
        options = settings(cloud, self.cell)
        hosts, probe = placement.hosts, vault.generations("database").name(_PROBE)
        yield File(
            path=CNF,
            content=template(
                "galera.cnf.j2",
                cloud=cloud,
                cluster=cells.name_in(cloud.name, self.cell),
                host=host,
                address=host.management,
                hosts=hosts,
                options=options,
                donors=[other.name for other in reversed(hosts) if other is not host],
                provider_options=_provider_options(cloud.timers, options, authority_file(cloud)),
                authority=authority_file(cloud),
                pem=_PEM,
            ),
        )
        yield Directory(path="/etc/mysql/tls", owner="mysql", group="mysql", mode=0o700)
        for certificate in self.certificates(cloud, host):
            yield pem_file(vault, certificate, owner="mysql")
        yield File(path=_MEMBER, content=on_host("galera_member.py"))
        members = {other.name: other.management for other in hosts}
        yield File(path=_MEMBER_CONF, content=json.dumps({"name": host.name, "members": members}, indent=1) + "\n")
        yield File.private(
            _PROBE_CONF, f"[client]\nhost = 127.0.0.1\nuser = {probe}\npassword = {_probe_password(vault, probe)}\n"
        )
        yield File(path=_SHELL, content=_SST_SHELL) if cloud.profile.resource_patches else Absent(path=_SHELL)
        yield File(path=_UNIT, content=_mariadb_unit(cloud))
        yield File(path=_MEMBER_UNIT, content=_member_unit())
        yield Unit(name="galera-member.service", reads=(_MEMBER, _MEMBER_CONF, _MEMBER_UNIT))
        yield Unit(name="mariadb.service", reads=(CNF, _UNIT), reload_reads=(_PEM, authority_file(cloud)))

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        # 127.0.0.1: clients connect through their local proxy.
        yield Certificate(f"galera-{host.name}", (host.management, host.name, "127.0.0.1"), _PEM, REPLICATION_PORT)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the Galera member to be synced", url=f"http://{host.management}:{HEALTH_PORT}/synced")

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """The unit's `ExecStop` moves the clients to another member."""
        impact = RESTART_OUTAGE if len(self.placement.hosts) == 1 else ""
        yield Disruption(units=("mariadb.service",), impact=impact, exclusive=True)
        yield Disruption(units=self.helpers, impact="")

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return Command.piped("galera_facts.py", awaits="Galera's status")

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck:
        return SplitBrainCheck(Command.piped("galera_trial.py", awaits="Galera to commit a row"))

    def quorum(self, said: FactsByHost) -> tuple[int, str]:
        """Counts the ready members of the primary component, or none if there are several (split-brain)."""
        views: dict[tuple[Any, Any], int] = {}
        for facts in map(DatabaseFacts, said.values()):
            if facts.status == "Primary" and facts.ready is True:
                view = facts.uuid, facts.conf_id
                views[view] = views.get(view, 0) + 1
        if len(views) > 1:
            return 0, f"{len(views)} primary components"
        ready = max(views.values(), default=0)
        writers = sorted({facts.writer for facts in map(DatabaseFacts, said.values()) if facts.writer})
        return ready, f"{ready} of {len(said)} ready" + (f", writer {', '.join(writers)}" if writers else "")

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        for user in vault.generations("database").valid(_PROBE):
            password = _probe_password(vault, user)
            yield Step(
                name=f"create the database user {user}, which finds the writer",
                host=cloud.services[self.name].hosts[0].name,
                done=Command.shell(
                    "mariadb -N -B | grep -q 1",
                    awaits=f"the database user {user}",
                    stdin=f"SELECT 1 FROM mysql.global_priv WHERE user = '{user}'",
                ),
                run=database.write(f"CREATE OR REPLACE USER '{user}'@'%' IDENTIFIED BY '{password}'", secret=True),
            )
        yield from database.drop_retired(cells.seen_from(cloud, self.cell), vault, _PROBE)
        yield Step(
            name="create the table for split-brain checks",
            host=cloud.services[self.name].hosts[0].name,
            done=Command.shell(
                "mariadb -N -B | grep -q 1",
                awaits="the table fournines.trial",
                stdin="SELECT 1 FROM information_schema.tables"
                " WHERE table_schema = 'fournines' AND table_name = 'trial'",
            ),
            run=database.write(TRIAL_TABLE),
        )

    def force_quorum(self, lost: Collection[str]) -> Command:
        return Command(argv=("tee", galera_peers.LOST), stdin="\n".join(lost) + "\n")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        members = DatabaseFacts.by_host(facts[self.name])
        yield from super().status_lines(cloud, facts)
        down = [host for host, member in members.items() if not member]
        possibly_primary = [host for host, member in members.items() if member.unread or member.status == "Primary"]
        if 2 * len(possibly_primary) > len(members):
            return
        if 0 < 2 * len(down) < len(members) and not any(each.status == "Primary" for each in members.values()):
            yield StatusLine(
                f"{self.name} has no primary component and may be waiting for {', '.join(down)}, which may have the "
                f"latest commits: power it on, or if it is dead: nines lost {' '.join(down)}",
                trouble=True,
                code="GALERA-AWAITS-MEMBER",
                subject=self.name,
                hosts=tuple(down),
            )


def tables(cells: int, only: Iterable[str] = ()) -> Command:
    """A command that prints checksums of a member's tables as JSON; see `read` in `onhost/galera_tables.py`."""
    return Command.piped("galera_tables.py", str(cells), *only, awaits="the checksums of all tables", timeout=75)


# wsrep_sst_mariabackup sleeps 10 s in every SST until the joiner listens again. Skip that: `sockopt` in the [sst]
# section makes socat retry instead. Also end the script's background jobs with it, or a failed SST lingers for half a
# minute, long enough to be assigned a donor.
_SST_SHELL = """\
# Read by the bash that runs wsrep_sst_mariabackup.
sleep() {
    kill -0 $$ 2> /dev/null || exit 1
    [ "$1" = 10 ] || command sleep "$@"
}
"""


def _probe_password(vault: Vault, user: str) -> str:
    return vault.password(f"database nines{user.removeprefix(_PROBE)}")


def _provider_options(timers: Timers, options: GaleraOptions, authority: str) -> str:
    gcache = [f"gcache.size={options.gcache_megabytes}M", "gcache.recover=yes"]
    return ";".join([*group_options(timers, authority, _PEM, gcache), "pc.recovery=TRUE"])


def group_options(timers: Timers, authority: str, pem: str, more: Iterable[str] = ()) -> list[str]:
    """The provider options that members and the arbitrator share. Reordering them would restart every member."""
    return [
        f"socket.ssl_ca={authority}",
        f"socket.ssl_cert={pem}",
        f"socket.ssl_key={pem}",
        *more,
        "evs.keepalive_period=PT0.5S",
        "evs.inactive_check_period=PT0.5S",
        f"evs.suspect_timeout=PT{timers.evs_suspect:g}S",
        f"evs.inactive_timeout=PT{timers.evs_inactive:g}S",
        f"evs.install_timeout=PT{timers.evs_inactive:g}S",
        f"gmcast.peer_timeout=PT{timers.evs_suspect:g}S",
    ]


_RELOAD = "SET GLOBAL wsrep_provider_socket_ssl_reload = ON; FLUSH LOCAL SSL"


def _mariadb_unit(cloud: Cloud) -> str:
    # Replaces Debian's unit, which neither kills a mariadbd that hangs in shutdown nor bootstraps a cluster.
    return unit(
        "MariaDB, a Galera member",
        unit=[
            ("After", "network.target galera-member.service"),
            ("Wants", "galera-member.service"),
            ("StartLimitIntervalSec", "0"),
        ],
        service=[
            ("Type", "notify"),
            *run_as("mysql"),
            ("RuntimeDirectory", "mysqld"),
            ("RuntimeDirectoryMode", "0755"),
            ("RuntimeDirectoryPreserve", "yes"),
            # mariadbd skips an unreadable include file, and would open its data without Galera. This fails instead.
            # The group `nothing` does not exist, so no options are printed.
            ("ExecStartPre", f"/usr/bin/my_print_defaults --defaults-file={CNF} nothing"),
            ("ExecStartPre", f"/usr/bin/python3 {_MEMBER} start"),
            *([("Environment", f"BASH_ENV={_SHELL}")] if cloud.profile.resource_patches else []),
            ("EnvironmentFile", "-/run/mysqld/galera-start.env"),
            ("ExecStart", "/usr/sbin/mariadbd $GALERA_OPTIONS"),
            ("ExecStop", f"/usr/bin/python3 {_MEMBER} leave"),
            # Otherwise a stopped member still reports `starting`, and the others wait for it.
            ("ExecStopPost", "/bin/rm -f /run/mysqld/galera-position.json"),
            ("ExecStartPost", "/bin/rm -f /run/mysqld/galera-start.env"),
            # New client and replication connections use the new certificate; established ones are unaffected. Without
            # TLS, over the Unix socket, so that an expired certificate can still be replaced.
            ("ExecReload", f'/usr/bin/mariadb --skip-ssl -e "{_RELOAD}"'),
            # An SST may take arbitrarily long. Callers apply their own timeout.
            ("TimeoutStartSec", "infinity"),
            ("TimeoutStopSec", "30"),
            *restart_after("2"),
            *standalone.PROCESS,
        ],
    )


def _member_unit() -> str:
    return server_unit(
        "Galera member: health for HAProxy, position for its peers",
        ("User", "mysql"),
        ("ExecStart", f"/usr/bin/python3 {_MEMBER} serve"),
        QUORUM_PRIORITY,
        *FD_STORE,
        ("Restart", "always"),
        # Restart before the proxies' health checks time out (`check_timeout`).
        ("RestartSec", "100ms"),
    )
