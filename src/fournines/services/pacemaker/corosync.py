"""Corosync: membership and quorum among the controllers, encrypted, over knet.

Its members are not restarted for another configuration, for until the last one had been they would not agree who the
members are: one command has all of them read their files at the same moment.

A member that loses packets is to hand the VIP over, by messages that go through Corosync. By default a token that was
lost is sent again after a quarter of its time, and a link is down when one or two pings were. So tokens are sent again
sooner and pings twice as often; silence counts after as long as ever.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Spread
from fournines.model.columns import Letter
from fournines.model.ports import Port
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Step
from fournines.model.strategies import QUORUM
from fournines.programs import on_host
from fournines.services import Remark, Said, Service, VoterOptions
from fournines.services.render import template
from fournines.state import Vault

_CONF = "/etc/corosync/corosync.conf"
_KEY = "/etc/corosync/authkey"
_DROP_IN = "/etc/systemd/system/corosync.service.d/fournines.conf"
_ORDER = "/etc/systemd/system/corosync.service.d/order.conf"
_RETRANSMIT_MS = 75
"""At least, between two tries with one token. An idle one goes round as often; Corosync refuses under 50."""


class Corosync(Service):
    """One knet link a network that all members share, management first: losing one network loses no member.

    Facts: lost (what the next loss would part: list of [member that is reached by another link, link])."""

    name = "corosync"
    strategies = (QUORUM,)
    packages = ("corosync",)
    ports = (Port(5405, "udp", "links"),)
    options = VoterOptions
    log_units = ("corosync.service",)
    leaves = ()
    primary = "vip"

    def fault_class(self, unit: str) -> Letter:
        return "D"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_CONF, content=_configuration(cloud, vault))
        # Corosync takes the key as raw bytes; base64 text is as good a key, and travels as text.
        yield File(
            path=_KEY,
            content=base64.b64encode(vault.key("corosync", 96)).decode(),
            mode=0o400,
            secret=True,
        )
        yield Directory(path="/etc/systemd/system/corosync.service.d")
        # It takes real-time priority by itself; where it gets none, as in some containers, the best of the others.
        yield File(path=_DROP_IN, content="[Service]\nNice=-20\nExecReload=/usr/sbin/corosync-cfgtool -R\n")
        # Pacemaker waits for HAProxy, on busy cores for 4 s, and who is in Corosync for 5 s without it may be fenced.
        # Not among what it reads: that holds from the next boot on, and is worth no restart.
        yield File(path=_ORDER, content="[Unit]\nAfter=haproxy.service\n")
        yield Unit(name="corosync.service", reads=(_KEY, _DROP_IN), reload_reads=(_CONF,))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Before any new member starts: the others must know it. Asked on all of them, for one may not run."""
        program = on_host("corosync_takes.py")
        for host in cloud.services[self.name].hosts:
            yield Step(
                name="have Corosync take its configuration",
                host=host.name,
                when="before",
                done=Command(
                    awaits="Corosync to go by its configuration",
                    argv=("python3", "-ISc", program),
                    stdin=_configuration(cloud, vault),
                ),
                # It exits 0 also where Corosync refused.
                run=Command(awaits="", argv=("corosync-cfgtool", "-R"), timeout=30),
                bound=15,
            )

    def spread(self, cloud: Cloud) -> Spread:
        """Of two, one may go on by itself once it has fenced the other: `two_node` in the template."""
        two = len(cloud.services[self.name].hosts) == 2
        return Spread("host", 1) if two else super().spread(cloud)

    def health(self, cloud: Cloud, host: Host) -> Check:
        members = len(cloud.services[self.name].hosts)
        # Quorate is not enough between two rolling restarts: the members restarted before must be back.
        return Command(
            awaits=f"Corosync to be quorate with all {members} members",
            argv=(
                "sh",
                "-c",
                "corosync-quorumtool -s 2>&1 | awk '/^Quorate/{q=$2} /^Total votes/{v=$3} "
                f'END{{print "quorate " q ", votes " v; exit !(q=="Yes" && v>={members})}}\'',
            ),
        )

    def facts(self, cloud: Cloud, host: Host) -> Command:
        links = len(knet_networks(cloud, cloud.services[self.name].hosts))
        argv = ("python3", "-IS", "-", host.name, str(links))
        return Command(awaits="its links", argv=argv, stdin=on_host("corosync_links.py"), timeout=8)

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        networks = knet_networks(cloud, cloud.services[self.name].hosts)
        parted: dict[int, set[str]] = {}
        for host, told in facts[self.name].items():
            for other, link in told.get("lost", ()):
                parted.setdefault(link, set()).add(" and ".join(sorted((host, other))))
        for link, pairs in sorted(parted.items()):
            text = f"{'; '.join(sorted(pairs))} do not reach each other by the network {networks[link]}"
            yield Remark(f"corosync: {text}: when another one fails too, one of them is fenced", trouble=True)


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
        # Kept for ever, whatever becomes of hosts above it. Clouds have been built with their places in the file.
        ids={host.name: vault.number("corosync", host.name, first=host.index) for host in hosts},
        links=knet_networks(cloud, hosts),
    )


def knet_networks(cloud: Cloud, hosts: Iterable[Host]) -> tuple[str, ...]:
    """Networks that every member is on, management first, at most two: a link a failure domain is enough."""
    common = [name for name in cloud.networks if all(name in host.addresses for host in hosts)]
    ordered = sorted(common, key=lambda name: (name != "management", name != "storage", name))
    return tuple(ordered[:2])
