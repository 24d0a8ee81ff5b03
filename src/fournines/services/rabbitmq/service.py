"""RabbitMQ 4: a self-healing cluster with quorum queues. Clients connect to the members directly, never to the VIP.

With `strategy: active-backup` there is one broker, which fails over with its disk and its address.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from fournines.model import cells
from fournines.model.cloud import Cloud, Failover, Host, Placement, Spread
from fournines.model.ports import Exporter, Port
from fournines.model.protocols import ConfigError
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Disruption, OkToStop, PreflightCheck, Step
from fournines.model.strategies import EXTERNAL, QUORUM, SHARED_DISK
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, Service, SplitBrainCheck, StatusLine, monitoring
from fournines.services.external import stray_options, switch_obstacles
from fournines.services.facts import Facts
from fournines.services.failover import drbd, group
from fournines.services.failover import options as disk_options
from fournines.services.failover.disk import FailoverDisk
from fournines.services.failover.service import DiskFailover, Stateful
from fournines.services.galera import base as galera
from fournines.services.protocols import External, QuorumBased, Replicated
from fournines.services.rabbitmq import accounts, external, node, streams
from fournines.services.rabbitmq.options import RabbitmqOptions
from fournines.services.render import template
from fournines.services.sizing import sizes
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

PORT = 5671
"""TLS; there is no plain listener."""
_CONF = "/etc/rabbitmq/rabbitmq.conf"
_ADVANCED = "/etc/rabbitmq/advanced.config"
_ENV = "/etc/rabbitmq/rabbitmq-env.conf"
_PLUGINS = "/etc/rabbitmq/enabled_plugins"
_COOKIE = "/var/lib/rabbitmq/.erlang.cookie"
_EPMD = "/etc/systemd/system/epmd.socket.d/fournines.conf"
_CHECK = "/etc/fournines/rabbitmq-check.json"
_CHECK_PROGRAM = "/usr/local/lib/fournines/rabbitmq_check.py"
_UNIT = "/etc/systemd/system/rabbitmq-server.service"
# Lists known brokers that are not among the arguments; nothing if the local broker is not running.
_REMOVED_NODES = (
    "systemctl is-active --quiet rabbitmq-server.service && "
    "grep -o 'rabbit@[A-Za-z0-9_.-]*' /var/lib/rabbitmq/mnesia/rabbit@*/cluster_nodes.config | "
    """sort -u | grep -vxF "$(printf 'rabbit@%s\\n' "$@")" """
)
_PACKAGES_MB = 3000
"""Allowance for a controller's packages and their downloads. Those of all roles together install 2.2 GB."""
RECONCILIATION_INTERVAL_S = 60
"""How often each broker adds missing replicas to quorum queues (continuous membership reconciliation)."""


class Broker(Stateful, Replicated):
    """RabbitMQ under any strategy."""

    strategies = (QUORUM, EXTERNAL, SHARED_DISK)
    external_options = ("addresses", "user", "password_file")
    failover = Failover("bus_failover", of="each")
    packages = ("rabbitmq-server", "python3-pika")
    # Clients, epmd, inter-node traffic; and rabbitmqctl, to which every member connects back with its reply.
    ports = (Port(PORT, reach="cluster"), Port(4369), Port(25672), Port(35672, last=35682))
    options = RabbitmqOptions
    log_units = ("rabbitmq-server.service",)
    letter = "E"
    exporter = Exporter("rabbitmq", 15692)

    def spread(self, cloud: Cloud) -> Spread:
        """Each queue has its leader on one broker. An operation passes about three queues: call, reply, next cast."""
        return replace(super().spread(cloud), copies=3)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if self.cell:
            return
        placement = cloud.services[self.name]
        if placement.options["address"] and not placement.strategy.disk:
            text = "services.rabbitmq.address: requires `strategy: active-backup`; an external cluster has `addresses`"
            yield ConfigError(("services", self.name, "address"), text)
        yield from stray_options(cloud, self.name, (*self.external_options, "port", "ca_file"))
        yield from disk_options.validate(cloud, self.name)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        """A free-disk limit that a host cannot meet would block all publishers as soon as its broker starts."""
        if not self.cell:
            yield from switch_obstacles(cloud, self.name, own=node.DEFINITIONS, external=external.CONF)
            yield from group.preflight_checks(cloud, vault, self.name, _CONF, "rabbit@localhost$")
        yield from streams.preflight_checks(cloud, cloud.services[self.name].hosts)
        if not cloud.profile.operator_hosts:
            return
        database = galera.settings(cloud, self.cell)
        to_install = _PACKAGES_MB + (database.gcache_megabytes or 0) + (database.log_megabytes or 0)
        limit = settings(cloud, self.cell).disk_free_megabytes
        megabytes = (limit, limit if self.cell else disk_reserve(cloud) // 1_000_000, to_install)
        for host in cloud.services[self.name].hosts:
            yield PreflightCheck(
                host=host.name,
                found=Command.piped("rabbitmq_disk.py", host.name, _CONF, "/var/lib/rabbitmq", *map(str, megabytes)),
                remedy="free up disk space there, or lower services.rabbitmq.disk_free_megabytes",
            )


class ExternalBroker(Broker, External):
    def client_hosts(self, cloud: Cloud) -> tuple[Host, ...]:
        return external.clients(cloud)

    def client_resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        return external.resources(cloud)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return external.health(host)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        return external.steps(cloud)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        return (*super().preflight_checks(cloud, vault), *external.preflight_checks(cloud))


class BrokerFacts(Facts):
    running: Sequence[str] = ()
    partitions: Sequence[str] = ()
    alarms: Sequence[tuple[str, str]] = ()
    """Of all brokers: the host, and `memory` or `disk`."""


class _Server(Broker):
    def _node(self, cloud: Cloud, host: Host, vault: Vault, disk: FailoverDisk | None) -> Iterable[Resource]:
        placement, monitored = self.placement, monitoring.NAME in cloud.services
        address, members = (disk.address, []) if disk else (host.management, [each.name for each in placement.hosts])
        options, (user, password) = settings(cloud, self.cell), accounts.login(vault, accounts.PROBE)
        yield File(
            path=_CONF,
            content=template(
                "rabbitmq.conf.j2",
                cloud=cloud,
                cluster=cells.name_in(cloud.name, self.cell),
                address=address,
                nodes=members or [node.MOVING],
                options=options,
                definitions=node.DEFINITIONS,
                port=PORT,
                reconciliation_ms=RECONCILIATION_INTERVAL_S * 1000,
                authority=authority_file(cloud),
                pem=node.PEM,
                metrics=host.management if monitored else "",
            ),
        )
        yield File.private(node.DEFINITIONS, accounts.definitions(cloud, vault, self.cell), group="rabbitmq")
        yield Directory(path="/etc/rabbitmq/tls", owner="rabbitmq", group="rabbitmq", mode=0o700)
        for certificate in self.certificates(cloud, host):
            yield pem_file(vault, certificate, owner="rabbitmq")
        yield File(path=node.DISTRIBUTION, content=node.distribution(authority_file(cloud)))
        yield File(path=_ADVANCED, content=node.advanced(cloud))
        yield File(path=_ENV, content=node.environment(host, options, disk))
        yield File(path=_PLUGINS, content="[rabbitmq_prometheus].\n" if monitored else "[].\n")
        yield File.private(_COOKIE, vault.password(cells.name_in("erlang cookie", self.cell)), "rabbitmq", mode=0o400)
        yield File.private(
            _CHECK,
            json.dumps(
                {
                    "name": host.name,
                    "members": members,
                    "host": address,
                    "port": PORT,
                    "user": user,
                    "password": password,
                    "authority": authority_file(cloud),
                }
            ),
        )
        yield File(path=_CHECK_PROGRAM, content=on_host("rabbitmq_check.py"))
        yield File(path=node.BROKER, content=on_host("rabbitmq_broker.py"))
        yield File(path=_UNIT, content=node.broker_unit(host, placement.hosts, disk) + streams.wanted_by_broker(cloud))
        yield from streams.resources(cloud, host)
        yield Directory(path="/etc/systemd/system/epmd.socket.d")
        yield File(path=_EPMD, content=node.epmd(host))
        yield Unit(name="epmd.socket", reads=(_EPMD,))
        # The broker reloads its certificate for each connection (see `node.environment`), but between nodes not the CA.
        yield Unit(
            name="rabbitmq-server.service",
            reads=(_CONF, _ADVANCED, _ENV, _PLUGINS, _COOKIE, node.DISTRIBUTION, _UNIT, authority_file(cloud)),
            reload_reads=(node.DEFINITIONS,),
        )

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Command(
            awaits="RabbitMQ to confirm and deliver a message",
            argv=("python3", _CHECK_PROGRAM, _CHECK),
            timeout=10,
        )

    def facts(self, cloud: Cloud, host: Host) -> Command:
        argv = ("python3", node.BROKER, "facts", f"rabbit@{node.name(cloud, host)}")
        return Command(awaits="RabbitMQ's status", argv=argv, timeout=15)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Names the broker whose alarm blocks the cluster; the health checks only show that publishing fails."""
        alarms = {
            (reporter if host == node.MOVING else host, kind)
            for reporter, member in BrokerFacts.by_host(facts[self.name]).items()
            for host, kind in member.alarms
        }
        for host, kind in sorted(alarms):
            remedy = "free up disk space there" if kind == "disk" else "raise services.rabbitmq.memory_megabytes"
            text = f"{self.name}: {kind} alarm on {host}; all brokers block publishers until it clears: {remedy}"
            yield StatusLine(
                text,
                trouble=True,
                code="RABBITMQ-DISK-ALARM" if kind == "disk" else "RABBITMQ-MEMORY-ALARM",
                hosts=(host,),
            )

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """No `rabbitmq-upgrade drain`: it also cuts the clients, and the queues elect new leaders either way."""
        impact = "operations on guests, volumes and networks pause while the daemons reconnect"
        if self.placement.strategy.disk or not self.spread(cloud).spare:
            impact = "outage: operations on guests, volumes and networks wait or fail until the broker is back"
        yield Disruption(units=(*self.log_units, "epmd.socket"), impact=impact, exclusive=True)


class RabbitMQFailover(_Server, DiskFailover):
    daemon, scheme, client_port = node.DAEMON, "amqp", Broker.ports[0]

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        return (*group.resources(self.disk, vault), *self._node(cloud, host, vault, self.disk))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        return (*group.steps(self.disk, vault), *_retire_accounts(cloud, vault, self.disk.hosts))

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        yield Certificate("rabbitmq", (self.disk.address, node.MOVING), node.PEM, PORT)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return drbd.with_facts(self.disk, super().facts(cloud, host))

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        return (*drbd.status_lines(self.disk, facts[self.name]), *super().status_lines(cloud, facts))


class RabbitMQCluster(_Server, QuorumBased):
    name = "rabbitmq"

    def implementation(self, placement: Placement) -> type[Service]:
        if placement.strategy == EXTERNAL:
            return ExternalBroker
        return RabbitMQFailover if placement.strategy.disk and placement.built else type(self)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        return self._node(cloud, host, vault, None)

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        yield Certificate(f"rabbitmq-{host.name}", (host.management, host.name), node.PEM, PORT)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Forgets removed brokers: until then queues keep their replicas there, and get none on the replacement. Runs
        on each broker in turn, because the first may itself be new and not know the removed one."""
        hosts = cloud.services[self.name].hosts
        names = ("nines", *(host.name for host in hosts))
        forget = f'for name in $({_REMOVED_NODES}); do rabbitmqctl forget_cluster_node "$name"; done'
        for host in hosts:
            yield Step(
                name=f"remove undeclared RabbitMQ nodes on {host.name}",
                host=host.name,
                when="before",
                done=Command.shell(f"! {{ {_REMOVED_NODES}; }}", *names, awaits="RabbitMQ to drop removed nodes"),
                run=Command.shell(forget, *names, timeout=120),
                timeout=15,
            )
        yield from _retire_accounts(cloud, vault, hosts[:1])

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        return (*super().listens(cloud), *streams.ports(cloud))

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop | None:
        """Queues get their replica on a new or returning broker some seconds after it starts. With only two of three
        replicas, restarting another broker would stall the queue and all its clients."""
        brokers = [f"rabbit@{other.name}" for other in cloud.services[self.name].hosts]
        argv = ("python3", node.BROKER, "whole", f"rabbit@{host.name}", *brokers)
        check = Command(awaits="each queue to have a replica on every broker", argv=argv, timeout=30)
        return OkToStop(host=host.name, check=check)

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck:
        return SplitBrainCheck(
            Command(
                awaits="RabbitMQ to confirm a message",
                argv=("python3", "-", _CHECK),
                stdin=on_host("rabbitmq_trial.py"),
            ),
        )

    def force_quorum(self, lost: Collection[str]) -> Command:
        return Command.piped("rabbitmq_lost.py", _CHECK, timeout=510)

    def quorum(self, said: FactsByHost) -> tuple[int, str]:
        """Counts the most running brokers that any member sees, or none after a partition or split-brain."""
        if any(facts.partitions for facts in map(BrokerFacts, said.values())):
            return 0, "network partition"
        clusters = {tuple(facts.running) for facts in map(BrokerFacts, said.values()) if facts.running}
        if any(set(one).isdisjoint(other) for one in clusters for other in clusters):
            return 0, f"{len(clusters)} clusters: {' and '.join(', '.join(each) for each in sorted(clusters))}"
        running = max([len(facts.running) for facts in map(BrokerFacts, said.values())], default=0)
        return running, f"{running} of {len(said)} running"


def _retire_accounts(cloud: Cloud, vault: Vault, hosts: Iterable[Host]) -> Iterable[Step]:
    # Only in this phase, because the check starts an Erlang VM.
    if vault.rotation().phase == "retire" and "rabbitmq" in vault.rotation().kinds:
        yield from (accounts.delete_retired(cloud, vault, host) for host in hosts)


def settings(cloud: Cloud, cell: str | None = None) -> RabbitmqOptions:
    """The cloud file's options, with all defaults filled in."""
    options, default = RabbitmqOptions.model_validate(cloud.services["rabbitmq"].options), sizes(cloud, cell)
    memory = options.memory_megabytes or default.rabbitmq_megabytes
    return options.sized(
        memory_megabytes=memory,
        disk_free_megabytes=cloud.profile.rabbitmq_disk_free_megabytes or memory,
        schedulers=default.rabbitmq_schedulers,
    )


def disk_free_limit(cloud: Cloud) -> int:
    """Bytes of free disk space below which any one broker blocks the publishers of all."""
    return (settings(cloud).disk_free_megabytes or 0) * 1_000_000


def disk_reserve(cloud: Cloud) -> int:
    """Bytes of free disk space below which a controller ejects itself, before its broker reaches `disk_free_limit`."""
    limit = disk_free_limit(cloud)
    return limit + min(limit, 1_000_000_000)


def queues(host: str) -> Command:
    """A command that prints all quorum queues and alarms as that host's broker sees them; see `QUEUES` in
    `onhost/rabbitmq_broker.py`. It carries its program, so it also works on a cloud built by an earlier version."""
    return Command.piped("rabbitmq_broker.py", "queues", f"rabbit@{host}", awaits="all queues", timeout=30)
