"""OVN's northbound and southbound databases: two Raft clusters on the controllers, with mutual TLS."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Sequence

from fournines.model.cloud import Cloud, Failover, Host
from fournines.model.ports import Port
from fournines.model.protocols import FailsOver
from fournines.model.resources import Directory, File, Resource, Unit, User
from fournines.model.steps import Command, Disruption, Step
from fournines.model.strategies import QUORUM
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, SplitBrainCheck
from fournines.services.facts import Facts
from fournines.services.ovn import common
from fournines.services.ovn.common import CENTRAL_PEM, CHASSIS_PORT, NORTH_PORT, SOUTH_PORT, USER, OvnService
from fournines.services.ovn.onhost.ovn_cluster import CONFIG, DATABASES, RUN, STORE
from fournines.services.protocols import Drainable, Monitored, Networked, Provisioned, QuorumBased, Supervised
from fournines.services.render import QUORUM_PRIORITY
from fournines.services.tls import NODES_FILE, authority_file, pem_file
from fournines.state import Vault

_PORTS = {"nb": NORTH_PORT, "sb": SOUTH_PORT}
_RAFT_PORTS = {"nb": 6643, "sb": 6644}
_PROGRAM = "/usr/local/lib/fournines/ovn_member.py"
_CHASSIS_IDLE_MS = 60_000
"""A chassis holds no lock, so its dead connection can wait."""


class OvnFacts(Facts):
    nb: str = ""
    """As `sb`: the leader's host; empty without quorum."""
    sb: str = ""
    drained: Sequence[str] = ()
    """Gateways in maintenance."""


class OvnDatabase(OvnService, FailsOver, Provisioned, Networked, Supervised, Monitored, QuorumBased, Drainable):
    name = common.DATABASE
    strategies = (QUORUM,)
    failover = Failover("ovn_failover", killed="ovn_elected")
    ports = (*map(Port, (*_PORTS.values(), *_RAFT_PORTS.values())), Port(CHASSIS_PORT, reach="cluster"))
    packages = ("ovn-central",)
    masked = ("ovn-central.service", "ovn-ovsdb-server-nb.service", "ovn-ovsdb-server-sb.service")
    log_units = ("ovn-nb.service", "ovn-sb.service")
    letter = "C"

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate]:
        return (Certificate(f"ovn-central-{host.name}", (host.management, host.name), CENTRAL_PEM, NORTH_PORT),)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name=USER)
        yield Directory(path=common.FOLDER)
        yield Directory(path=STORE, owner=USER, group=USER, mode=0o700)
        yield pem_file(vault, *self.certificates(cloud, host), readers=USER)
        # The clusters store their membership, so a change restarts nothing.
        yield File(path=CONFIG, content=_config(cloud, host))
        yield File(path=_PROGRAM, content=on_host("ovn_member.py"))
        for name in DATABASES:
            server, path = f"{common.FOLDER}/ovn-{name}.json", f"/etc/systemd/system/ovn-{name}.service"
            # ovsdb-server opens it for writing too.
            yield File(path=server, content=_server(cloud, host, name), owner=USER)
            yield File(path=path, content=_unit(cloud, name, server))
            yield Unit(name=f"ovn-{name}.service", reads=(server, path, _trusted(cloud, name)))

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        yield Disruption(units=self.log_units, impact="network API requests may wait for a leader; traffic continues")

    def health(self, cloud: Cloud, host: Host) -> Command:
        return _status("both OVN databases to have a leader", "health")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return _status("the OVN databases' status", "facts")

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck:
        return SplitBrainCheck(_status("the northbound database to accept a write", "trial"))

    def quorum(self, said: FactsByHost) -> tuple[int, str]:
        """Counts the largest group of members that follow the same two leaders."""
        groups = Counter((each.nb, each.sb) for each in map(OvnFacts, said.values()) if each.nb and each.sb)
        if not groups:
            return 0, "no leader"
        (north, south), count = groups.most_common(1)[0]
        return count, f"{count} of {len(said)} follow {north}" + (f" and {south}" if south != north else "")

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        chassis = cloud.services.get("ovn-controller")
        names = [common.chassis_name(host) for host in chassis.hosts] if chassis else []
        # On each member: only it can tell itself from a predecessor with its address.
        for host in cloud.services[self.name].hosts:
            done, run = (
                Command.python(
                    "ovn_reconcile.py",
                    action,
                    awaits="OVN's members, chassis and timers to match the cloud file",
                    stdin=_config(cloud, host, chassis=names),
                    timeout=60,
                )
                for action in ("check", "apply")
            )
            yield Step(name=f"reconcile OVN on {host.name}", host=host.name, when="started", done=done, run=run)


def _status(awaits: str, action: str) -> Command:
    return Command.piped("ovn_status.py", action, awaits=awaits)


def _config(cloud: Cloud, host: Host, **more: object) -> str:
    """For the on-host programs. The first of `members` bootstraps the clusters."""
    config = {
        "address": host.management,
        "members": {each.management: each.name for each in cloud.services[common.DATABASE].hosts},
        "ports": _PORTS,
        "raft_ports": _RAFT_PORTS,
        "authority": authority_file(cloud),
        "certificate": CENTRAL_PEM,
        "election_ms": 1000 * cloud.timers.ovn_election,
        "options": {
            "bfd-min-rx": str(round(1000 * cloud.timers.bfd_interval)),
            "bfd-min-tx": str(round(1000 * cloud.timers.bfd_interval)),
            "northd_probe_interval": str(1000 * cloud.timers.ovn_probe),
        },
    }
    return json.dumps(config | more, indent=1) + "\n"


def _server(cloud: Cloud, host: Host, name: str) -> str:
    """The `--config-file` of ovsdb-server."""
    remotes: dict[str, dict[str, object]] = {
        f"punix:{RUN}/{name}.sock": {},
        # This probe releases the lock of a dead ovn-northd.
        f"pssl:{_PORTS[name]}:{host.management}": {"inactivity-probe": 1000 * cloud.timers.ovn_slow_probe},
    }
    if name == "sb":
        restricted = {"inactivity-probe": max(_CHASSIS_IDLE_MS, 1000 * cloud.timers.ovn_slow_probe)}
        remotes[f"pssl:{CHASSIS_PORT}:{host.management}"] = {**restricted, "role": "ovn-controller"}
    databases = {f"{STORE}/{name}.db": {"service-model": "clustered"}}
    return json.dumps({"remotes": remotes, "databases": databases}, indent=1) + "\n"


def _trusted(cloud: Cloud, name: str) -> str:
    """Chassis connect only to the southbound database."""
    return NODES_FILE if name == "sb" else authority_file(cloud)


def _unit(cloud: Cloud, name: str, server: str) -> str:
    control, tls = f"{RUN}/{name}.ctl", common.tls_arguments(cloud, CENTRAL_PEM, _trusted(cloud, name))
    return common.daemon_unit(
        f"{DATABASES[name]} database",
        [
            ("User", USER),
            ("RuntimeDirectory", RUN.removeprefix("/run/")),
            ("RuntimeDirectoryPreserve", "yes"),
            # Not ExecStartPre: the start must return while the first member waits for the others.
            (
                "ExecStart",
                f"/usr/bin/python3 -IS {_PROGRAM} {name}"
                f" /usr/sbin/ovsdb-server --config-file={server} --unixctl={control} {tls} {common.LOGS}",
            ),
            # Unlike a signal, this transfers the leadership first.
            ("ExecStop", f"-/bin/sh -c 'ovs-appctl -T 5 -t {control} exit && tail -s 0.1 --pid=$MAINPID -f /dev/null'"),
            ("TimeoutStopSec", "20"),
            QUORUM_PRIORITY,
        ],
    )
