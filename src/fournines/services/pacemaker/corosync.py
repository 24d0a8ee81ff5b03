"""Corosync: membership and quorum among the controllers, encrypted, over knet.

A configuration change is a cluster-wide reload, not a rolling restart, during which the members would disagree about
the node list.

A member with packet loss must still hand over the VIP, using messages that pass through Corosync. By default a lost
token is retransmitted after a quarter of the token timeout, and one or two lost pings mark a link down. Tokens are
therefore retransmitted sooner and pings sent twice as often; the failure timeouts are unchanged.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping, Sequence

from fournines.model.cloud import Cloud, Host, Spread
from fournines.model.ports import Port
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Disruption, OkToStop, Step
from fournines.model.strategies import QUORUM
from fournines.services import Certificate, FactsByHost, StatusLine, VoterOptions
from fournines.services.facts import Facts
from fournines.services.failover import drbd
from fournines.services.pacemaker import restart, tie_breaker
from fournines.services.protocols import Drainable, Monitored, Networked, Provisioned, Replicated, Supervised
from fournines.services.render import template
from fournines.state import Vault

_CONF = "/etc/corosync/corosync.conf"
_KEY = "/etc/corosync/authkey"
_DROP_IN = "/etc/systemd/system/corosync.service.d/fournines.conf"
_ORDER = "/etc/systemd/system/corosync.service.d/order.conf"
_RETRANSMIT_MS = 75
"""Minimum interval between token retransmits. An idle token circulates at this rate; Corosync rejects under 50."""


class CorosyncFacts(Facts):
    lost: Sequence[tuple[str, int]] = ()
    """(member, link) of each down link to a member that is still reachable by another."""


class Corosync(Provisioned, Networked, Supervised, Monitored, Replicated, Drainable):
    """Uses up to two knet links, on networks that all members share, so that losing one network loses no member."""

    name = "corosync"
    strategies = (QUORUM,)
    packages = ("corosync",)
    ports = (Port(5405, "udp", "links"),)
    options = VoterOptions
    log_units = ("corosync.service", f"{tie_breaker.QDEVICE}.service")
    helpers = log_units[1:]
    leaves = ()
    primary = "vip"
    letter = "D"
    awaits_peer = "quorate Yes"

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        return self.log_units if cloud.services[self.name].tie_breaker else self.log_units[:1]

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return (tie_breaker.QDEVICE, "openssl") if cloud.services[self.name].tie_breaker else ()

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        return [tie_breaker.client_certificate(cloud)] if cloud.services[self.name].tie_breaker else []

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_CONF, content=_configuration(cloud, vault))
        # Corosync takes the key as raw bytes; base64 text is as good a key, and travels as text.
        yield File.private(_KEY, base64.b64encode(vault.key("corosync", 96)).decode(), mode=0o400)
        yield Directory(path="/etc/systemd/system/corosync.service.d")
        # Corosync requests real-time priority itself. Nice is the fallback where that is denied, as in some containers.
        yield File(path=_DROP_IN, content="[Service]\nNice=-20\nExecReload=/usr/sbin/corosync-cfgtool -R\n")
        # Pacemaker waits for HAProxy, 4 s on busy CPUs, and a node that is in Corosync for 5 s without Pacemaker may be
        # fenced. Not in `reads`: the ordering only matters at the next boot, so it needs no restart.
        yield File(path=_ORDER, content="[Unit]\nAfter=haproxy.service\n")
        yield Unit(name="corosync.service", reads=(_KEY, _DROP_IN), reload_reads=(_CONF,))
        if cloud.services[self.name].tie_breaker:
            yield from tie_breaker.client_resources(cloud, vault)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Reloads before any new member starts, so that the others know it. Runs on every member: some may be down."""
        for host in cloud.services[self.name].hosts:
            yield Step(
                name="reload the Corosync configuration",
                host=host.name,
                when="before",
                done=Command.python(
                    "corosync_config_check.py",
                    awaits="Corosync to load its configuration",
                    stdin=_configuration(cloud, vault),
                ),
                # Exits 0 even if Corosync rejects the file.
                run=Command(argv=("corosync-cfgtool", "-R"), timeout=30),
                timeout=15,
            )

    def spread(self, cloud: Cloud) -> Spread:
        """With two members, one continues alone after fencing the other (`two_node` in the template)."""
        two = len(cloud.services[self.name].hosts) == 2
        return Spread("host", 1) if two else super().spread(cloud)

    def health(self, cloud: Cloud, host: Host) -> Check:
        members = len(cloud.services[self.name].hosts)
        # Quorum is not enough during a rolling restart: the members restarted earlier must be back.
        return Command.shell(
            "corosync-quorumtool -s 2>&1 | awk '/^Quorate/{q=$2} /^Total votes/{v=$3} "
            f'END{{print "quorate " q ", votes " v; exit !(q=="Yes" && v>={members})}}\'',
            awaits=f"Corosync to be quorate with all {members} members",
        )

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop | None:
        return drbd.ok_to_stop(cloud, host.name) or restart.drainable(cloud, host)

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """systemd restarts Pacemaker along with Corosync."""
        if "pacemaker" in cloud.services:
            yield restart.disruption(cloud, host, "corosync.service")
        if cloud.services[self.name].tie_breaker:
            yield Disruption(units=self.helpers, impact="", exclusive=True)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        links = len(knet_networks(cloud, cloud.services[self.name].hosts))
        return Command.piped("corosync_links.py", host.name, str(links), awaits="Corosync's link status", timeout=8)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        networks = knet_networks(cloud, cloud.services[self.name].hosts)
        down: dict[int, set[str]] = {}
        for host, member in CorosyncFacts.by_host(facts[self.name]).items():
            for other, link in member.lost:
                down.setdefault(link, set()).add(" and ".join(sorted((host, other))))
        for link, pairs in sorted(down.items()):
            yield StatusLine(
                f"corosync: the link on network {networks[link]} is down between {'; '.join(sorted(pairs))}: "
                "if the other link fails too, a host is fenced",
                trouble=True,
                code="COROSYNC-LINK-DOWN",
                subject=networks[link],
                hosts=tuple(sorted({host for pair in pairs for host in pair.split(" and ")})),
            )


def _configuration(cloud: Cloud, vault: Vault) -> str:
    hosts = cloud.services["corosync"].hosts
    token_ms = int(cloud.timers.corosync_token * 1000)
    return template(
        "corosync.conf.j2",
        cloud=cloud,
        timers=cloud.timers,
        token_ms=token_ms,
        retransmits=min(max(token_ms // _RETRANSMIT_MS, 4), 20),
        hosts=hosts,
        # Node ids never change when hosts are added or removed. Existing clouds use the host's index in the file.
        ids={host.name: vault.number("corosync", host.name, first=host.index) for host in hosts},
        links=knet_networks(cloud, hosts),
        tie_breaker=cloud.services["corosync"].tie_breaker,
    )


def knet_networks(cloud: Cloud, hosts: Iterable[Host]) -> tuple[str, ...]:
    """Up to two networks that all members share, management first. One link per failure domain is enough."""
    common = [name for name in cloud.networks if all(name in host.addresses for host in hosts)]
    # Corosync cannot change a link while it runs, so a network that is added later must not displace another.
    rank = {"management": 0, "storage": 1, "replication": 3, "public": 4, "migration": 5}
    ordered = sorted(common, key=lambda name: (rank.get(name, 2), name))
    return tuple(ordered[:2])
