"""etcd: a small Raft store for the locks and leases of other services (Cinder's coordination).

Members and clients use mutual TLS with the cloud's CA. Only member certificates carry `_MEMBER_NAME`, which peers
require. Any certificate of the CA is accepted as a client: with `client-cert-allowed-hostname`, the HTTP gateway that
tooz uses cannot connect to its own member (etcd 3.5.16). tooz accepts only one address, so clients connect through
`haproxy-local`, which passes TLS through to a healthy member.

To become a client, a service adds `NEEDS` to its needs, installs `CLIENT_PACKAGES`, puts its user into `GROUP`, which
can read the client certificate (`User(name="cinder", groups=(etcd.GROUP,))`), and uses `tooz_url(cloud)` as its
`backend_url`.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from urllib.parse import urlencode

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.ports import Port, Proxy
from fournines.model.protocols import Scheduled
from fournines.model.resources import Absent, Directory, File, Resource, Unit, User
from fournines.model.steps import Check, Command, Disruption, Http, Step
from fournines.model.strategies import QUORUM_PROXIED
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, Options, SplitBrainCheck
from fournines.services.facts import Facts
from fournines.services.protocols import Drainable, Monitored, Networked, Provisioned, QuorumBased, Replicated
from fournines.services.render import QUORUM_PRIORITY, restart_after, run_as, server_unit
from fournines.services.tls import authority_file, pem_file
from fournines.state import Vault

PORT = 2379
PEER_PORT = 2380
HEALTH_PORT = 2381
GROUP = "fournines-etcd"
NEEDS = (Needs("etcd", "majority"), Needs("haproxy-local", "local"))
CLIENT_PACKAGES = ("python3-tooz", "python3-etcd3gw")
CLIENT_FILE = "/etc/fournines/etcd-client.pem"
"""Certificate and key for all clients on the host, in one file so that they are replaced atomically."""
_ENV = "/etc/etcd/fournines.env"
_CERTIFICATE = "/etc/etcd/member.pem"
_UNIT = "/etc/systemd/system/etcd.service"
_MEMBER_NAME = "member.etcd.fournines"
_STORE = "/var/lib/etcd/fournines"
_FIRST_START = "/var/lib/etcd/first-start.env"
_MEMBER = "/etc/fournines/etcd-member.json"
_PROGRAM = "/usr/local/lib/fournines/etcd_member.py"


class EtcdOptions(Options):
    quota_megabytes: PositiveInt = 256
    """Database size above which etcd rejects writes. Locks and leases need very little."""
    history_minutes: PositiveInt = 60
    """How long old revisions are retained before compaction."""


class EtcdFacts(Facts):
    members: Sequence[str] = ()
    leader: str = ""
    term: int = 0
    megabytes: float = 0
    errors: Sequence[str] = ()


class Etcd(Scheduled, Provisioned, Networked, Monitored, QuorumBased, Drainable):
    name = "etcd"
    strategies = (QUORUM_PROXIED,)
    on_demand = True
    proxy = Proxy(PORT, check_port=HEALTH_PORT, check="/health")
    ports = (Port(PEER_PORT),)
    packages = ("etcd-server", "etcd-client")
    options = EtcdOptions
    settings: EtcdOptions
    log_units = ("etcd.service",)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield User(name="etcd", groups=(GROUP,))
        yield Directory(path="/etc/etcd")
        member, client = self.certificates(cloud, host)
        yield pem_file(vault, member, owner="etcd")
        yield File(
            path=_ENV, content="".join(f"ETCD_{key}={value}\n" for key, value in _env(cloud, host, self.settings))
        )
        # This alias of Debian's unit would prevent ours from being enabled.
        yield Absent(path="/etc/systemd/system/etcd2.service")
        yield File(path=_UNIT, content=_unit())
        yield pem_file(vault, client, readers=GROUP)
        # Read only at a member's first start. The cluster stores the member list, so a change restarts nothing.
        yield File(path=_MEMBER, content=_member(cloud, host))
        yield File(path=_PROGRAM, content=on_host("etcd_member.py"))
        # etcd and its clients reload their certificates for each connection, but etcd not the CA.
        yield Unit(name="etcd.service", reads=(_ENV, _UNIT, authority_file(cloud)))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        host = cloud.services[self.name].hosts[0]

        def command(action: str) -> Command:
            awaits = "etcd's member list to match the cloud file"
            return Command.python("etcd_member.py", action, awaits=awaits, stdin=_member(cloud, host), timeout=20)

        # Before new members join: etcd refuses to add a member while another one is dead.
        name = "remove undeclared etcd members"
        yield Step(name=name, host=host.name, when="before", done=command("check"), run=command("forget"), timeout=20)

    def certificates(self, cloud: Cloud, host: Host) -> tuple[Certificate, Certificate]:
        names = (host.management, host.name, "127.0.0.1", "localhost", _MEMBER_NAME)
        return (
            Certificate(f"etcd-{host.name}", names, _CERTIFICATE, PORT),
            Certificate("etcd-client", ("client.etcd.fournines",), CLIENT_FILE, None),
        )

    def health(self, cloud: Cloud, host: Host) -> Check:
        # The endpoint does a linearizable read, so a member without quorum is unhealthy.
        return Http(awaits="etcd to be healthy", url=f"http://{host.management}:{HEALTH_PORT}/health", timeout=8)

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """A leader hands over by itself when it is stopped."""
        outage = "outage: operations that take a lock, such as attaching a volume, fail until etcd is back"
        yield Disruption(units=self.log_units, impact="" if Replicated.of(self).spread(cloud).spare else outage)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped(
            "etcd_facts.py",
            f"https://{host.management}:{PORT}",
            authority_file(cloud),
            CLIENT_FILE,
            awaits="etcd's status",
            timeout=6,
        )

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck:
        return SplitBrainCheck(
            Command.piped(
                "etcd_trial.py",
                f"https://{host.management}:{PORT}",
                authority_file(cloud),
                CLIENT_FILE,
                awaits="etcd to accept a write",
            )
        )

    def quorum(self, said: FactsByHost) -> tuple[int, str]:
        """Counts the largest group of members that follow the same leader."""
        following: dict[str, int] = {}
        for facts in map(EtcdFacts, said.values()):
            if facts.leader:
                following[facts.leader] = following.get(facts.leader, 0) + 1
        if not following:
            return 0, "no leader"
        leader = max(following, key=lambda name: following[name])
        return following[leader], f"{following[leader]} of {len(said)} follow {leader}"


def tooz_url(cloud: Cloud) -> str:
    """The `backend_url` for a tooz client on a controller.

    `timeout` outlasts a leader election. A request to a leader that then dies gets no response: it fails after
    `timeout`, and the next one succeeds. A lock expires 30 s after its owner dies. Leases are renewed after half of
    `membership_timeout`, which defaults to `timeout`.
    """
    options = {
        "api_version": "v3",
        "ca_cert": authority_file(cloud),
        "cert_cert": CLIENT_FILE,
        "cert_key": CLIENT_FILE,
        "timeout": round(2 * cloud.timers.etcd_election + 2),
        "lock_timeout": 30,
        "membership_timeout": 20,
    }
    return f"etcd3+https://127.0.0.1:{PORT}?{urlencode(options, safe='/')}"


def _env(cloud: Cloud, host: Host, options: EtcdOptions) -> Iterable[tuple[str, str | int]]:
    """etcd's environment variables, without the `ETCD_` prefix."""
    yield "NAME", host.name
    yield "DATA_DIR", _STORE
    yield "INITIAL_CLUSTER_TOKEN", cloud.name
    for kind, port in (("PEER", PEER_PORT), ("CLIENT", PORT)):
        yield f"LISTEN_{kind}_URLS", f"https://{host.management}:{port}"
    yield "INITIAL_ADVERTISE_PEER_URLS", f"https://{host.management}:{PEER_PORT}"
    yield "ADVERTISE_CLIENT_URLS", f"https://{host.management}:{PORT}"
    yield "LISTEN_METRICS_URLS", f"http://{host.management}:{HEALTH_PORT}"
    yield from _tls(cloud).items()
    yield "HEARTBEAT_INTERVAL", round(cloud.timers.etcd_heartbeat * 1000)
    yield "ELECTION_TIMEOUT", round(cloud.timers.etcd_election * 1000)
    yield "QUOTA_BACKEND_BYTES", options.quota_megabytes * 1024 * 1024
    yield "AUTO_COMPACTION_MODE", "periodic"
    yield "AUTO_COMPACTION_RETENTION", f"{options.history_minutes}m"
    # Raft entries retained in memory for a lagging member. The default of 100,000 is meant for large clusters.
    yield "SNAPSHOT_COUNT", 10_000
    yield "LOGGER", "zap"
    yield "LOG_OUTPUTS", "stderr"
    yield "LOG_LEVEL", "warn"


def _member(cloud: Cloud, host: Host) -> str:
    """The configuration of `onhost/etcd_member.py`."""
    config = {
        "name": host.name,
        "members": {other.name: other.management for other in cloud.services["etcd"].hosts},
        "port": PORT,
        "peer_port": PEER_PORT,
        "authority": authority_file(cloud),
        "certificate": _CERTIFICATE,
        "store": _STORE,
        "environment": _FIRST_START,
    }
    return json.dumps(config, indent=1) + "\n"


def _tls(cloud: Cloud) -> Mapping[str, str]:
    return {
        "CERT_FILE": _CERTIFICATE,
        "KEY_FILE": _CERTIFICATE,
        "TRUSTED_CA_FILE": authority_file(cloud),
        "CLIENT_CERT_AUTH": "true",
        "PEER_CERT_FILE": _CERTIFICATE,
        "PEER_KEY_FILE": _CERTIFICATE,
        "PEER_TRUSTED_CA_FILE": authority_file(cloud),
        "PEER_CLIENT_CERT_AUTH": "true",
        "PEER_CERT_ALLOWED_HOSTNAME": _MEMBER_NAME,
        "TLS_MIN_VERSION": "TLS1.2",
    }


def _unit() -> str:
    return server_unit(
        "etcd",
        ("Type", "notify"),
        *run_as("etcd"),
        ("ExecStartPre", f"/usr/bin/python3 -IS {_PROGRAM} start {_MEMBER}"),
        # One core is ample for locks. With more, Go wakes a second thread at every heartbeat.
        ("Environment", "GOMAXPROCS=1"),
        ("EnvironmentFile", _ENV),
        ("EnvironmentFile", f"-{_FIRST_START}"),
        ("ExecStart", "/usr/bin/etcd"),
        # etcd reports ready only with quorum. Callers apply their own timeout.
        ("TimeoutStartSec", "infinity"),
        ("TimeoutStopSec", "20"),
        QUORUM_PRIORITY,
        *restart_after("1"),
        ("LimitNOFILE", "65536"),
        ("OOMScoreAdjust", "-600"),
    )
