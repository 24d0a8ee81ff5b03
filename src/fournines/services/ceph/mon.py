"""Ceph monitors. The cluster-wide options (replicas, failure domain) belong to this service.

Each monitor creates its own store from keys and an initial monmap derived from the vault (`onhost/ceph_mon_store.py`),
so there is no bootstrap node. A monitor added later joins the existing ones, and one whose host left the cloud file is
removed from the monmap.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError, FailsOver, Scheduled, Validated
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command, PreflightCheck, Step
from fournines.model.strategies import EXTERNAL, QUORUM
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine
from fournines.services.ceph import classes, encryption, external
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.cluster import CONF, LIBRARY
from fournines.services.ceph.options import CephOptions, is_external
from fournines.services.facts import EMPTY, Facts
from fournines.services.protocols import Monitored, Networked, Overridable, Provisioned, QuorumBased, Supervised
from fournines.services.render import ini
from fournines.state import Vault

_STORE = f"{LIBRARY}/ceph_mon_store.py"
STORE_CONF = "/etc/ceph/fournines-mon-store.ini"
_KEYRING = "/etc/ceph/fournines-mon.keyring"
_UNIT = "/etc/systemd/system/ceph-mon@.service"
_ALL = {"mon": "allow *", "osd": "allow *", "mds": "allow *", "mgr": "allow *"}


class OsdFacts(Facts):
    up: Sequence[int] = ()
    down: Sequence[int] = ()
    dead: Mapping[str, str] = EMPTY
    """Down OSD -> the path of its missing or unreadable disk."""
    slow: Sequence[Mapping[str, Any]] = ()
    """The client, address, seconds and what of each slow request."""


class CephFacts(Facts):
    leader: str = ""
    quorum: Sequence[str] = ()
    health: str = ""
    error: str = ""
    warnings: Sequence[str] = ()
    pgs: Mapping[str, int] = EMPTY
    bytes: int = 0
    """As `used`: raw capacity."""
    used: int = 0
    fits: bool | None = None
    """Whether all replicas fit after the loss of the largest failure domain; None without a spare domain."""
    clients: Mapping[str, str] = EMPTY
    """Session name -> entity."""
    noout: Sequence[str] | None = None


class Ceph(Scheduled, FailsOver, Validated, Overridable, Provisioned, Networked, Supervised, Monitored, QuorumBased):
    name = "ceph"
    roles = ("storage",)
    strategies = (QUORUM, EXTERNAL)
    external_options = external.REQUIRED
    at_most = 5
    ports = (Port(ceph.MON_PORT, reach="links"),)
    # ceph-base has monmaptool, but only ceph-osd depends on it.
    packages = ("ceph-mon", "ceph-base", *ceph.CLIENT_PACKAGES)
    masked = ("ceph-crash.service",)
    log_units = ("ceph-mon@*.service",)
    primary = "mon-leader"
    options = CephOptions
    config_format = "ceph"
    config_files = (CONF,)

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return encryption.SERVER_PACKAGES if encryption.hosts(cloud) else ()

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        return (*self.ports, encryption.PORT) if encryption.hosts(cloud) else self.ports

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from ceph.conf_files(cloud, host, vault)
        yield from ceph.admin_files(vault)
        yield from encryption.server_resources(cloud, host, vault)
        yield File.private(_KEYRING, initial_keyring(vault), "ceph")
        network = ceph.network(cloud)
        mons = {mon.name: f"v2:{mon.addresses[network]}:{ceph.MON_PORT}" for mon in cloud.services[self.name].hosts}
        yield File(path=STORE_CONF, content=ini({"store": {"fsid": ceph.fsid(vault)}, "mons": mons}))
        yield File(path=_STORE, content=on_host("ceph_mon_store.py"))
        prepare = f"/usr/bin/python3 {_STORE} %i {STORE_CONF} {_KEYRING}"
        yield File(path=_UNIT, content=ceph.daemon_unit(cloud, "ceph-mon", "Ceph's mon", prepare))
        yield Unit(name=f"ceph-mon@{host.name}.service", reads=(CONF, _UNIT))

    def health(self, cloud: Cloud, host: Host) -> Check:
        awaits = "its mon to be in the quorum"
        return ceph.daemon_check(awaits, "mon_status", "state", ("leader", "peon"), [f"mon.{host.name}"])

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if is_external(cloud):
            return
        hosts = [host.name for host in cloud.services[self.name].hosts]

        def program(awaits: str, *words: str, timeout: float = 20) -> Command:
            return Command.python("ceph_mon_retire.py", *words, awaits=awaits, timeout=timeout, flags="-c")

        for name in hosts:
            awaits = "it to be in the monmap"
            yield Step(
                name="let removed monitors rejoin",
                host=name,
                when="before",
                done=program(awaits, "welcome", name),
                run=program(awaits, "renew", name, timeout=120),
            )
        awaits = "removed mons to leave the monmap"
        yield Step(
            name="remove undeclared monitors",
            host=hosts[0],
            when="started",
            done=program(awaits, "forgotten", ",".join(hosts)),
            run=program(awaits, "forget", ",".join(hosts), timeout=120),
        )

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        kind, fsid = ("external", str(ceph.options(cloud).fsid)) if is_external(cloud) else ("own", ceph.fsid(vault))
        for host in cloud.having("control"):
            yield PreflightCheck(
                host=host.name,
                found=Command.python("ceph_same_cluster.py", kind, fsid, ceph.mon_host(cloud)),
                remedy="restore services.ceph and the monitors' addresses; replace only a minority of monitors in one "
                f"apply. If that Ceph has never held data, remove {CONF} on the controllers",
            )
        if is_external(cloud):
            yield from external.preflight_checks(cloud)
            return
        addresses = {mon.name: f"{mon.addresses[ceph.network(cloud)]}:{ceph.MON_PORT}" for mon in self.placement.hosts}
        for host in self.placement.hosts:
            request = {
                "peers": [address for name, address in addresses.items() if name != host.name],
                "disks": {osd.disk.path: osd.uuid for osd in ceph.osds(cloud, vault) if osd.host.name == host.name},
            }
            yield PreflightCheck(
                host=host.name,
                found=Command.python("ceph_mon_store.py", "lost", host.name, request=request, timeout=20),
                remedy="start a monitor that has its store; if all are lost: nines restore --ceph-monitors",
            )

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.python(
            "ceph_facts.py", ceph.socket(f"mon.{host.name}"), awaits="Ceph's status", timeout=10, flags="-c"
        )

    def quorum(self, said: FactsByHost) -> tuple[int, str]:
        """The size of the largest quorum that any monitor said."""
        size = max([len(facts.quorum) for facts in map(CephFacts, said.values())], default=0)
        return size, f"{size} of {len(said)} mons"

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Health, health checks, capacity, dead disks and slow requests."""
        if is_external(cloud):
            yield StatusLine("ceph: operated externally; its health and capacity are unknown", code="CEPH-EXTERNAL")
            return
        status = next((each for each in map(CephFacts, facts[self.name].values()) if each.health), None)
        if status is None:
            errors = (each.error for each in map(CephFacts, facts[self.name].values()) if each.error)
            why = next(errors, "no mon reports it")
            yield StatusLine(f"ceph: health unknown: {why}", trouble=True, code="CEPH-HEALTH-UNKNOWN")
            return
        pgs = ", ".join(f"{number} {state}" for state, number in sorted(status.pgs.items()))
        yield StatusLine(f"ceph: {status.health}; placement groups: {pgs or 'none yet'}", code="CEPH-HEALTH")
        for warning in status.warnings:
            # A host in maintenance has noout set on purpose, and is reported as being in maintenance.
            expected = bool(status.noout) and warning.startswith("OSD_FLAGS:")
            check = warning.partition(":")[0]
            yield StatusLine(f"ceph: {warning}", trouble=not expected, code="CEPH-HEALTH-CHECK", subject=check)
        if status.bytes:
            kind, fits = ceph.options(cloud).failure_domain, status.fits
            # By default monitors never mark a whole rack out (mon_osd_down_out_subtree_limit).
            manual = "; recovery then needs ceph osd out" if kind == "rack" else ""
            after = {
                True: f"all replicas still fit if a {kind} fails{manual}",
                False: f"if a {kind} fails, its replicas do NOT fit on the others: add disks",
                None: f"no {kind} to spare: data stays degraded while a {kind} is down",
            }
            usage = f"ceph: {status.used / 2**30:.1f} of {status.bytes / 2**30:.1f} GiB used; {after[fits]}"
            yield StatusLine(
                usage, trouble=fits is False, code="CEPH-RECOVERY-NO-SPACE" if fits is False else "CEPH-USAGE"
            )
        for host, reports in OsdFacts.by_host(facts.get("ceph-osd", {})).items():
            for number, path in sorted(reports.dead.items()):
                remedy = "in the cloud file, replace it with a disk under a new name, or remove it"
                yield StatusLine(
                    f"ceph: {host}: {path} of osd.{number} is dead: {remedy}",
                    trouble=True,
                    code="CEPH-DISK-DEAD",
                    subject=f"osd.{number}",
                )
        # Each monitor knows only its own sessions.
        clients = {
            number: name for each in map(CephFacts, facts[self.name].values()) for number, name in each.clients.items()
        }
        yield from _slow_requests(cloud, facts.get("ceph-osd", {}), clients)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if is_external(cloud):
            yield from external.validate(cloud)
            yield from _missing_network(cloud) if cloud.services[self.name].built else ()
            return
        chosen = ceph.options(cloud)
        for name in (*external.REQUIRED, "pools"):
            if getattr(chosen, name):
                yield ConfigError(("services", "ceph", name), f"services.ceph.{name}: only with `strategy: external`")
        hosts = cloud.having("storage")
        for host in hosts:
            if chosen.failure_domain == "rack" and host.rack is None:
                text = f"hosts.{host.name}: needs a rack: copies are spread over racks (services.ceph.failure_domain)"
                yield ConfigError(("hosts", host.name), text)
        domains = {host.rack if chosen.failure_domain == "rack" else host.name for host in hosts} - {None}
        if len(domains) < chosen.size:
            yield ConfigError(
                ("services", "ceph", "size"),
                f"services.ceph.size: {chosen.size} copies in {chosen.size} different {chosen.failure_domain}s, and "
                f"{len(domains)} {chosen.failure_domain}{'s have' if len(domains) != 1 else ' has'} the role storage",
            )
        yield from classes.validate(cloud)
        yield from _missing_network(cloud)


def _slow_requests(cloud: Cloud, reports: FactsByHost, clients: Mapping[str, str]) -> Iterable[StatusLine]:
    """One status line for each client with slow requests on an OSD."""
    names: dict[str, str] = {str(address): host.name for host in cloud.hosts for address in host.addresses.values()}
    waits: dict[tuple[str, str], list[float]] = {}
    for facts in map(OsdFacts, reports.values()):
        for op in facts.slow:
            number, address = str(op["client"]), str(op["address"])
            who = clients.get(number, number), names.get(address, address)
            waits.setdefault(who, []).append(float(op["seconds"]))
    for (client, host), seconds in sorted(waits.items()):
        text = f"ceph: {client} on {host} has {len(seconds)} slow requests, the oldest blocked for {max(seconds):.0f} s"
        yield StatusLine(text, trouble=True, code="CEPH-SLOW-REQUESTS")


def _missing_network(cloud: Cloud) -> Iterable[ConfigError]:
    name = ceph.network(cloud)
    for host in cloud.hosts:
        uses_ceph = host.roles & {"control", "compute", "storage"}
        if uses_ceph and name not in host.addresses:
            text = f"hosts.{host.name}.networks.{name} is required: it is Ceph's public network"
            yield ConfigError(("hosts", host.name, "networks"), text)


def initial_keyring(vault: Vault) -> str:
    """The initial keyring: the monitors' key and the admin's. All other users are created later."""
    entities: Mapping[str, Mapping[str, str]] = {"mon.": {"mon": "allow *"}, "client.admin": _ALL}
    return ini(
        {
            entity: {
                "key": ceph.cephx(vault, entity),
                **{f"caps {kind}": f'"{cap}"' for kind, cap in caps.items()},
            }
            for entity, caps in entities.items()
        }
    )
