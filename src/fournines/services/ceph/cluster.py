"""What Ceph's daemons and its clients are told alike: the configuration, keys, pools, the map of OSDs.

Keys, the cluster's id and the numbers of OSDs come from the vault, so all of it is plain data before any daemon runs.
Messages are encrypted (msgr2 in secure mode; the old protocol is off), each client's key opens its own pools only.
"""

from __future__ import annotations

import base64
import json
import struct
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from typing import Literal

from pydantic import Field, model_validator

from fournines.model.cloud import Cloud, Disk, Host, Needs
from fournines.model.resources import Directory, File, Resource
from fournines.model.steps import Command, Step
from fournines.programs import on_host
from fournines.services import Options
from fournines.services.ceph import pools as ceph_pools
from fournines.services.ceph.pgs import Domain, sized
from fournines.services.ceph.pgs import Pool as Pool
from fournines.services.render import IniValue, ini, unit
from fournines.state import Vault

NEEDS = (Needs("ceph-osd", "all-but-one", optional=True, changes=True),)
"""What stands on Ceph where the cloud has it."""
CLIENT_PACKAGES = ("ceph-common", "python3-rados", "python3-rbd")
CONF = "/etc/ceph/ceph.conf"
MON_PORT = 3300
OSD_PORTS = (6800, 7300)
MGR_PORTS = (7301, 7320)
LIBRARY = "/usr/local/lib/fournines"
SOCKETS = ("ExecStartPre", "/usr/bin/install -d -m 0770 -o ceph -g ceph /run/ceph")
"""Of a unit. Not RuntimeDirectory: that is root's for a moment at each start of any of them, in which another one, that
has given root up by itself, cannot make its socket."""
PROJECT_GIGABYTES = 1000
"""Of images, and again of objects, that a project may store: as many as Cinder gives it for volumes. By themselves
Glance and the gateways have no limit, and one project that fills Ceph stops everybody's writes."""
_ADMIN = "/etc/ceph/ceph.client.admin.keyring"
_LEAST_MEMORY_MB = 896


class CephOptions(Options):
    size: int = Field(default=3, ge=2, le=6)
    """Copies of each piece of data."""
    min_size: int = Field(default=2, ge=1)
    """Copies that must be there before a write is taken; with fewer, clients wait."""
    failure_domain: Literal["host", "rack"] = "host"
    """No two copies in one of these."""
    osd_memory_megabytes: int | None = Field(default=None, ge=_LEAST_MEMORY_MB)
    """`osd_memory_target`. Default 4096, or what a host has room for, down to 896; 896 in a lab."""

    @model_validator(mode="after")
    def _fewer_than_all(self) -> CephOptions:
        if self.min_size > self.size:
            raise ValueError(f"min_size {self.min_size} is above size {self.size}: no write could ever be taken")
        return self

    @property
    def majority(self) -> int:
        """Copies of which no two sets are apart: what `min_size` had best be."""
        return self.size // 2 + 1


@dataclass(frozen=True, slots=True)
class Osd:
    """One disk's daemon."""

    id: int
    host: Host
    disk: Disk
    uuid: str

    @property
    def unit(self) -> str:
        return f"ceph-osd@{self.id}.service"


@dataclass(frozen=True, slots=True)
class Client:
    """A user of Ceph: what is its own there, and what it may do."""

    user: str
    """Without `client.`."""
    caps: Mapping[str, str]
    """By kind of daemon: mon, osd, mgr."""
    pools: tuple[Pool, ...] = ()


def rbd_caps(*pools: str, reads: Iterable[str] = ()) -> Mapping[str, str]:
    """What a client of block devices may do: all in these pools, read in those."""
    own = ", ".join(f"profile rbd pool={pool}" for pool in pools)
    return {
        "mgr": own,
        "mon": "profile rbd",
        "osd": ", ".join([own, *(f"profile rbd-read-only pool={pool}" for pool in reads)]),
    }


def used(cloud: Cloud) -> bool:
    """Whether the cloud has a Ceph of its own."""
    return "ceph-osd" in cloud.services


def options(cloud: Cloud) -> CephOptions:
    """What the spec says of copies; of somebody else's Ceph that may be nothing."""
    placement = cloud.services.get("ceph")
    return CephOptions.model_validate(placement.options if placement else {})


def network(cloud: Cloud) -> str:
    """Name of the network that clients and daemons of Ceph meet on."""
    return "storage" if "storage" in cloud.networks else "management"


def fsid(vault: Vault) -> str:
    """The cluster's id."""
    return str(uuid.UUID(bytes=vault.key("ceph fsid", 16), version=4))


def cephx(vault: Vault, entity: str) -> str:
    """The key of a daemon or client, such as `client.glance`, in Ceph's own form: type, time of making, length."""
    return base64.b64encode(struct.pack("<hiih", 1, 1, 0, 16) + vault.key(f"ceph {entity}", 16)).decode()


def secret_uuid(vault: Vault, user: str) -> str:
    """What libvirt on compute hosts calls the key of that user."""
    return str(uuid.uuid5(uuid.UUID(fsid(vault)), f"client.{user}"))


def osds(cloud: Cloud, vault: Vault) -> tuple[Osd, ...]:
    """Every OSD of the cloud. A disk keeps its number for ever; one by another name is another OSD."""
    return tuple(
        Osd(
            vault.number("osd", f"{host.name}/{disk.name}"),
            host,
            disk,
            str(uuid.uuid5(uuid.UUID(fsid(vault)), f"{host.name}/{disk.name}")),
        )
        for host in cloud.services["ceph-osd"].hosts
        for disk in host.disks
    )


# --- files ---


def keyring_path(user: str) -> str:
    return f"/etc/ceph/ceph.client.{user}.keyring"


def keyring(vault: Vault, entity: str) -> str:
    return ini({entity: {"key": cephx(vault, entity)}})


def client_files(cloud: Cloud, host: Host, vault: Vault, user: str, owner: str) -> Iterable[Resource]:
    """What a client on that host reads: the configuration, and its key, which only that Unix user may."""
    yield from conf_files(cloud, host, vault)
    content = keyring(vault, f"client.{user}")
    yield File(path=keyring_path(user), content=content, owner=owner, group=owner, mode=0o600, secret=True)


def conf_files(cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
    yield Directory(path="/etc/ceph")
    yield File(path=CONF, content=host_conf(cloud, host, vault))


def admin_files(vault: Vault) -> Iterable[Resource]:
    """The key to everything: on hosts with a mon, which could make it anyway."""
    yield File(path=_ADMIN, content=keyring(vault, "client.admin"), mode=0o600, secret=True)


def osd_memory(cloud: Cloud, host: Host) -> int:
    """`osd_memory_target` of the OSDs of that host, in MiB: the profile's, or less where the host has no room for it.

    The host keeps 4 GiB, and half of the rest if it also runs the control plane or guests. An OSD exceeds its target by
    a quarter during recovery.
    """
    stated, usual = options(cloud).osd_memory_megabytes, cloud.profile.osd_memory_megabytes
    if stated or not host.disks or host.memory_gigabytes is None:
        return stated or usual
    room = (host.memory_gigabytes - 4) * 1024 // (2 if host.roles & {"control", "compute"} else 1)
    return max(_LEAST_MEMORY_MB, min(usual, room * 4 // 5 // len(host.disks) // 128 * 128))


def host_conf(cloud: Cloud, host: Host, vault: Vault) -> str:
    """ceph.conf, one content a host, for daemons and clients alike."""
    chosen, timers, profile = options(cloud), cloud.timers, cloud.profile
    mons = (f"v2:{mon.addresses[network(cloud)]}:{MON_PORT}" for mon in cloud.services["ceph"].hosts)
    modes = ("ms_cluster_mode", "ms_service_mode", "ms_client_mode")
    modes += ("ms_mon_cluster_mode", "ms_mon_service_mode", "ms_mon_client_mode")
    # To the journal, and there each line once.
    log: dict[str, IniValue] = {"log_to_file": False, "log_to_stderr": True, "debug_rocksdb": "1/5"}
    return ini(
        {
            "global": {
                "fsid": fsid(vault),
                "mon_host": ",".join(f"[{mon}]" for mon in mons),
                "public_network": str(cloud.networks[network(cloud)].cidr),
                "ms_bind_ipv6": False,
                "ms_bind_msgr1": False,
                **dict.fromkeys(modes, "secure"),
                "auth_allow_insecure_global_id_reclaim": False,
                "osd_pool_default_size": chosen.size,
                "osd_pool_default_min_size": chosen.min_size,
                "osd_pool_default_pg_autoscale_mode": "on" if profile.pg_autoscaler else "off",
                **({} if profile.pg_autoscaler else {"osd_pool_default_pg_num": 8, "mon_max_pg_per_osd": 500}),
                # Mons read some of these, OSDs others, and both must agree.
                "osd_heartbeat_interval": timers.osd_heartbeat_interval,
                "osd_heartbeat_grace": timers.osd_heartbeat_grace,
                "osd_mon_report_interval": timers.osd_mon_report_interval,
                "mon_osd_adjust_heartbeat_grace": False,
                "mon_osd_min_down_reporters": 2 if len(cloud.services["ceph-osd"].hosts) > 2 else 1,
                "mon_osd_reporter_subtree_level": "host",
                "mon_lease": timers.mon_lease,
                "mon_election_timeout": timers.mon_election_timeout,
                "mon_tick_interval": max(1, round(timers.mon_lease)),
                "paxos_propose_interval": timers.paxos_propose_interval,
                "mon_client_ping_interval": timers.mon_lease,
                "mon_client_ping_timeout": 3 * timers.mon_lease,
                "mon_client_hunt_interval": profile.mon_hunt_seconds,
            },
            "mon": {
                **log,
                # Its own default asks for a module that does not load on Debian 13.
                "mgr_initial_modules": "",
                # Else it tells the sizes of its caches every other second.
                "debug_mon": "0/5",
                "mon_data_avail_warn": 10,
                "mon_data_avail_crit": 3,
            },
            "mgr": {
                **log,
                "mgr_module_path": f"{LIBRARY}/ceph-mgr-modules",
                "ms_bind_port_min": MGR_PORTS[0],
                "ms_bind_port_max": MGR_PORTS[1],
                # How often OSDs tell how their placement groups are: what `ceph status` says is as old as that.
                **({"mgr_stats_period": profile.mgr_stats_seconds} if profile.mgr_stats_seconds else {}),
            },
            "osd": {
                **log,
                **(_location(host) if "storage" in host.roles else {}),
                "ms_bind_port_min": OSD_PORTS[0],
                "ms_bind_port_max": OSD_PORTS[1],
                "osd_memory_target": osd_memory(cloud, host) << 20,
                # By default one slow operation is warned of for a day, however well all is since.
                "bluestore_slow_ops_warn_lifetime": profile.slow_ops_warning_seconds,
                # One that aborts, as when its disk fails, writes these out twice, and is missed only then: not 10,000.
                "log_max_recent": 500,
                **({**_SMALL, **_QUIET} if profile.small_ceph else {}),
            },
            "client": {
                "log_to_stderr": False,
                "log_to_file": False,
                # Only then librbd reads ahead. A BIOS reads a kernel in 400 pieces, one after another, and spins for
                # each on the cores that a lab's OSDs need for it: a probe's reads took 0.18 s, and the boot 108 s.
                **({"rbd_cache_policy": "writeback"} if profile.rbd_writeback and "compute" in host.roles else {}),
            },
        }
    )


# With these and what `allocator` says an OSD takes 70 to 115 MB after drills, and not 278 to 333 (measured).
_SMALL: Mapping[str, IniValue] = {
    # At each start an OSD measures for 8 s what its disk can do, and then does not believe it: six have one disk here.
    "osd_mclock_skip_benchmark": True,
    "bluestore_cache_autotune": False,
    "bluestore_cache_size": 64 << 20,
    "osd_min_pg_log_entries": 500,
    "osd_max_pg_log_entries": 1000,
    "bluestore_rocksdb_options_annex": (
        "write_buffer_size=8388608,max_write_buffer_number=8,min_write_buffer_number_to_merge=2,"
        "max_total_wal_size=67108864"
    ),
}


# A lab's six OSDs share two cores, on which their threads only wake each other.
_QUIET: Mapping[str, IniValue] = {
    "osd_op_num_shards": 1,
    "osd_op_num_threads_per_shard": 2,
    "ms_async_op_threads": 1,
    "bluestore_cache_trim_interval": 1,
    # Else four levels more are written out, to be kept in memory for a crash.
    "debug_osd": "1/1",
}


def _location(host: Host) -> Mapping[str, IniValue]:
    rack = f"rack={host.rack} " if host.rack else ""
    return {"crush_location": f"root=default {rack}host={host.name}"}


def allocator(cloud: Cloud) -> tuple[str, str]:
    """Of a unit. What a daemon keeps of the memory that it has freed: Debian's threads may have 128 MiB of it. In a lab
    the rest is given back at once: storage hosts grew by a half in an hour of drills."""
    if cloud.profile.small_ceph:
        return "Environment", "TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES=4194304 TCMALLOC_AGGRESSIVE_DECOMMIT=1"
    return "Environment", "TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES=33554432"


def daemon_unit(
    cloud: Cloud, kind: str, description: str, prepare: str | None = None, environment: str | None = None
) -> str:
    """A template unit of our own: Debian's gives up after a few restarts, and hangs on targets that are not enabled."""
    # Clients wait while the other OSDs peer, in a lab on the cores on which this one would load meanwhile.
    pause = cloud.profile.osd_restart_seconds if kind == "ceph-osd" else 1
    return unit(
        f"{description} %i",
        unit=[("After", "network-online.target local-fs.target"), ("StartLimitIntervalSec", "0")],
        service=[
            allocator(cloud),
            *([("Environment", environment)] if environment else []),
            SOCKETS,
            *([("ExecStartPre", prepare)] if prepare else []),
            ("ExecStart", f"/usr/bin/{kind} -f --cluster ceph --id %i --setuser ceph --setgroup ceph"),
            ("ExecReload", "/bin/kill -HUP $MAINPID"),
            ("LimitNOFILE", "1048576"),
            ("TasksMax", "infinity"),
            ("PrivateTmp", "true"),
            ("ProtectHome", "true"),
            ("ProtectSystem", "full"),
            ("TimeoutStartSec", "300"),
            ("TimeoutStopSec", "60"),
            ("Restart", "always"),
            ("RestartSec", str(pause)),
            ("OOMScoreAdjust", "-500"),
        ],
    )


def socket(daemon: str) -> str:
    """Where a daemon of the host answers, by its own configuration's default; such as `mon.s1`."""
    return f"/run/ceph/ceph-{daemon}.asok"


def answers(awaits: str, prefix: str, key: str, values: Iterable[str], daemons: Iterable[str]) -> Command:
    """Holds when each of these daemons of the host says one of `values` at `key` when asked for `prefix`."""
    argv = ("python3", "-IS", "-", prefix, key, ",".join(values), *(socket(daemon) for daemon in daemons))
    return Command(awaits=awaits, argv=argv, stdin=on_host("ceph_health.py"))


# --- what the cluster itself holds ---


def provide(
    cloud: Cloud,
    vault: Vault,
    service: str,
    *,
    pools: Iterable[Pool] = (),
    users: Mapping[str, Mapping[str, str]],
) -> Step:
    """The pools of a service, and its users: entity -> what it may do, by kind of daemon (`mon`, `osd`, `mgr`)."""
    chosen, pools = options(cloud), tuple(pools)
    pgs = _pgs(cloud, pools)
    wanted = {
        "users": {entity: {"key": cephx(vault, entity), "caps": dict(caps)} for entity, caps in users.items()},
        "rule": [_rule(chosen), chosen.failure_domain],
        "pools": {
            pool.name: {
                "application": pool.application,
                "create": pgs[pool.name],
                "size": chosen.size,
                "min_size": chosen.min_size,
                "keeps_own_rule": pool.keeps_own_rule,
            }
            for pool in pools
        },
    }
    return ensure(cloud, f"make the pools and users of {service} in Ceph", wanted)


def ensure(cloud: Cloud, name: str, wanted: Mapping[str, object]) -> Step:
    """What must be so in the cluster's own maps; see `onhost/ceph_ensure.py`."""

    def does(what: str, timeout: float, *, batch: bool = False) -> Command:
        source = on_host("ceph_ensure.py")
        return Command(
            awaits="what it asks of Ceph to be so",
            argv=("python3", "-c", source, what),
            stdin=json.dumps(wanted),
            timeout=timeout,
            secret="users" in wanted or "osds" in wanted,
            batch=batch,
        )

    return Step(
        name=name,
        host=cloud.services["ceph"].hosts[0].name,
        when="before",
        done=does("check", 15, batch=True),
        run=does("apply", 90),
    )


def _rule(chosen: CephOptions) -> str:
    return f"replicated_{chosen.failure_domain}"


def _pgs(cloud: Cloud, pools: tuple[Pool, ...]) -> Mapping[str, Mapping[str, object]]:
    """Pool -> what `osd pool create` is told of its placement groups."""
    if not cloud.profile.pg_autoscaler:
        return {pool.name: {"pg_num": pool.lab_pgs} for pool in pools}
    every = {pool.name: pool for pool in (*pools, *ceph_pools.of(cloud))}
    return {name: asdict(pgs) for name, pgs in sized(every.values(), _domains(cloud), options(cloud).size).items()}


def _domains(cloud: Cloud) -> list[Domain]:
    """Disks count as equal unless the cloud file states the size of each."""
    hosts, by_rack = cloud.services["ceph-osd"].hosts, options(cloud).failure_domain == "rack"
    known = all(disk.size for host in hosts for disk in host.disks)
    found: dict[str | None, list[list[float]]] = {}
    for host in hosts:
        if weights := [float(disk.size or 1) if known else 1.0 for disk in host.disks]:
            found.setdefault(host.rack if by_rack else host.name, []).append(weights)
    return list(found.values())
