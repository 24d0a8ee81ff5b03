"""On the controllers of both regions of `identity.standby`; see `onhost/keystone_replica.py`."""

from __future__ import annotations

import hmac
import json
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.keystone_pair import REPLICA, KeystonePair
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError, Scheduled, Validated
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, PreflightCheck, Step
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, StatusLine, implementing
from fournines.services.backup.onhost.database_restore import MARKER
from fournines.services.facts import Facts
from fournines.services.openstack import keystone_keys
from fournines.services.openstack.common.oslo import MEMCACHED
from fournines.services.openstack.replica.onhost.keystone_member import COPY_S, FOLDER, PERMIT
from fournines.services.protocols import Monitored, Networked, Provisioned, Supervised
from fournines.services.render import daemon, restart_after, server_unit
from fournines.services.tls import REGIONS_FILE, pem_file
from fournines.state import Vault

PORT = 5002
INTERVAL_S = 60
"""Between two copies."""
STALE_S = 5 * INTERVAL_S
_UNIT = "keystone-replica.service"
_PROGRAM = "/usr/local/lib/fournines/keystone_replica.py"
_CONF = "/etc/fournines/keystone-replica.json"
_PEM = "/etc/fournines/keystone-replica.pem"


class ReplicaFacts(Facts):
    term: int = 0
    """The highest that the member has heard of."""
    deployed_term: int = 0
    primary: bool = False
    serving: bool = False
    taken: float | None = None
    """The Unix time of the standby's copy."""
    age: float | None = None
    version: str = ""
    """That of Keystone's package in the primary region."""
    error: str = ""
    """Why the last attempt got no copy."""


def command(*words: str, timeout: float = 20, awaits: str = "") -> Command:
    """A verb of `onhost/keystone_replica.py`."""
    return Command(awaits=awaits, argv=("/usr/bin/python3", "-IS", _PROGRAM, _CONF, *words), timeout=timeout)


def gate(cloud: Cloud) -> dict[str, str]:
    """Keystone's uWSGI options. Readiness and health checks still pass: otherwise a booting host's APIs would wait for
    it, and Pacemaker and HAProxy would take it for a crash."""
    if cloud.keystone_pair is None:
        return {}
    return {
        "route-uri": "^/(v3/?)?$ continue:",
        "route-if-not": f"exists:{PERMIT} break:503 Keystone Is Not Primary",
    }


def _pair(cloud: Cloud) -> KeystonePair:
    assert cloud.keystone_pair is not None  # noqa: S101 - see `validate`
    return cloud.keystone_pair


class KeystoneReplica(Scheduled, Validated, Provisioned, Networked, Supervised, Monitored):
    name = REPLICA
    by_default = False
    strategies = (LOCAL,)
    # After HAProxy and Pacemaker, which must let go of a former primary's Keystone before it stops.
    needs = (Needs("galera", "majority", soft=True), Needs("haproxy", "any", soft=True, first=True))
    packages = ("iproute2",)
    # The daemon itself accepts only the two regions' management networks.
    ports = (Port(PORT, reach="routed"),)
    log_units = (_UNIT,)
    leaves = ()

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        if cloud.keystone_pair is None:
            yield ConfigError(("services", self.name), f"services.{self.name}: remove it, and set identity.standby")

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        """Those of Keystone and Horizon, so that a promotion needs no package mirror."""
        for each in implementing(cloud.identity, Scheduled) if cloud.identity else ():
            if each.shared:
                yield from (*each.packages, *Provisioned.of(each).extra_packages(cloud))

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        yield Certificate(f"{self.name}-{host.name}", (host.management,), _PEM, PORT)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield Directory(path=FOLDER, mode=0o700)
        yield File(path=_PROGRAM, content=on_host("keystone_replica.py"))
        yield File.private(_CONF, json.dumps(_settings(cloud, host, vault), indent=1) + "\n")
        yield from (pem_file(vault, each) for each in self.certificates(cloud, host))
        unit = server_unit(
            "Keystone's replica in another region",
            ("ExecStart", " ".join(command("serve").argv)),
            ("RuntimeDirectory", PERMIT.split("/")[2]),
            ("RuntimeDirectoryPreserve", "yes"),
            *restart_after("2"),
        )
        yield from daemon(_UNIT, unit, _PROGRAM, _CONF, REGIONS_FILE)
        if cloud.identity:
            # Debian's package enables it.
            yield Unit(name="keystone.service", enabled=False, running=False)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return command("check", awaits="Keystone's replica to respond" if cloud.identity else "the primary's role")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return command("facts", awaits="the state of Keystone's replica")

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        pair = _pair(cloud)
        script = f'[ "$(cat {FOLDER}/term)" -gt "$1" ] && echo "$0 has heard of a promotion that this vault lacks"'
        remedy = f"run nines promote -c {pair.standby.cloud}, which finishes it or fetches the newer vault"
        for host in self.placement.hosts:
            yield PreflightCheck(host=host.name, found=Command.shell(script, host.name, str(pair.term)), remedy=remedy)

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        pair = _pair(cloud)
        for host in self.placement.hosts if cloud.identity else ():
            yield Step(
                name=f"copy Keystone's data to {host.name}",
                host=host.name,
                done=command("has-copy", str(pair.term), awaits="a copy of Keystone's data"),
                run=command("pull", timeout=2 * COPY_S),
                remedy=f"run nines apply {pair.primary.cloud}, and route TCP port {PORT} between the controllers",
                advisory=True,
            )

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        pair = _pair(cloud)
        members = {host: each for host, each in ReplicaFacts.by_host(facts[self.name]).items() if each}
        if any(each.term > pair.term for each in members.values()):
            text = f"{pair.standby.cloud} was promoted, or its promotion is unfinished"
            yield StatusLine(text, trouble=True, code="REGION-PROMOTED")
        elif behind := tuple(host for host, each in members.items() if each.deployed_term < pair.term):
            text = f"{pair.primary.cloud} was promoted: run nines apply {cloud.name}"
            yield StatusLine(text, trouble=True, code="REGION-PROMOTED", hosts=behind)
        elif cloud.identity:
            yield from _copy_lines(members)
        elif waiting := tuple(host for host, each in members.items() if not each.serving):
            text = f"Keystone waits for {pair.standby.cloud} to deny a promotion"
            yield StatusLine(text, trouble=True, code="REGION-STANDBY-AWAITED", hosts=waiting)


def _copy_lines(members: Mapping[str, ReplicaFacts]) -> Iterable[StatusLine]:
    ages = [each.age for each in members.values() if each.age is not None]
    text = f"the copy of Keystone's data is {min(ages):.0f} s old" if ages else "there is no copy of Keystone's data"
    if ages and min(ages) <= STALE_S:
        yield StatusLine(text, code="REGION-COPY-AGE")
    elif members:
        why = next((f": {each.error}" for each in members.values() if each.error), "")
        yield StatusLine(text + why, trouble=True, code="REGION-COPY-STALE")


def _settings(cloud: Cloud, host: Host, vault: Vault) -> dict[str, object]:
    pair = _pair(cloud)
    own, other = (pair.standby, pair.primary) if cloud.identity else (pair.primary, pair.standby)
    peer = vault.peers().get(other.cloud) if cloud.identity else None
    secret = keystone_keys.credential_key(vault, 0, copied=cloud.joined)
    memcached, _, port = MEMCACHED.partition(":")
    return {
        "primary": cloud.identity is None,
        "term": pair.term,
        "address": host.management,
        "port": PORT,
        "siblings": [each for each in own.controllers if each != host.management],
        # The first is the database's preferred writer, and should not serve the dumps.
        "others": other.controllers[::-1],
        "subnets": [str(each) for each in (*own.subnets, *other.subnets)],
        # From the only secret that both vaults share for good.
        "token": hmac.new(secret, REPLICA.encode(), "sha256").hexdigest(),
        "certificate": _PEM,
        "authorities": REGIONS_FILE,
        "admin_project": peer.admin_project if peer else "",
        "interval": INTERVAL_S,
        "folder": FOLDER,
        "permit": PERMIT,
        "restore_marker": MARKER,
        "keystone": f"{host.management}:{(cloud.identity or cloud).endpoints['keystone'].port}",
        "memcached": (memcached, int(port)),
    }
