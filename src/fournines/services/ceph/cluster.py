"""What Ceph's daemons and clients share: configuration, cephx keys, pools and the list of OSDs.

Keys, the fsid and OSD ids come from the vault, so all of them are known before any daemon runs. Traffic is encrypted
(msgr2 in secure mode, msgr1 off), and each client's key grants access only to its own pools.
"""

from __future__ import annotations

import base64
import json
import struct
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from fournines.model.cloud import Cloud, Disk, Host, Needs
from fournines.model.derived import per_cloud
from fournines.model.resources import Absent, Directory, File, Link, Resource
from fournines.model.steps import Command, Step
from fournines.services.ceph import classes, external
from fournines.services.ceph.external import keyring_path as keyring_path
from fournines.services.ceph.external import pool_name as pool_name
from fournines.services.ceph.external import user_name as user_name
from fournines.services.ceph.onhost.ceph_osd_backoff import ABORTS
from fournines.services.ceph.onhost.ceph_rules import rule_name
from fournines.services.ceph.options import MIN_MEMORY_MB, is_external
from fournines.services.ceph.options import CephOptions as CephOptions
from fournines.services.ceph.options import options as options
from fournines.services.ceph.options import used as used
from fournines.services.ceph.pgs import Pool as Pool
from fournines.services.render import IniValue, ini, restart_after, server_unit
from fournines.state import Vault

NEEDS = (Needs("ceph-osd", "all-but-one", optional=True, changes=True),)
"""The `needs` of a service that stores its data in Ceph, if the cloud has Ceph."""
CLIENT_PACKAGES = ("ceph-common", "python3-rados", "python3-rbd")
CONF = "/etc/ceph/ceph.conf"
MON_PORT = 3300
OSD_PORTS = (6800, 7300)
MGR_PORTS = (7301, 7320)
LIBRARY = "/usr/local/lib/fournines"
CREATE_RUN_DIR = ("ExecStartPre", "/usr/bin/install -d -m 0770 -o ceph -g ceph /run/ceph")
"""Unit directive that creates the admin sockets' folder. Not RuntimeDirectory, which is briefly owned by root whenever
a daemon starts: another daemon that has already dropped its privileges then cannot create its socket."""
_RECORD_ABORT = f"""-/bin/sh -c '[ "$$EXIT_STATUS" != ABRT ] || cat /proc/uptime >>{ABORTS.format("%i")}'"""
PROJECT_GIGABYTES = 1000
"""Default quota of a project for images, and again for objects; equal to Cinder's for volumes. Glance and RGW are
unlimited by default, and one project that fills Ceph blocks all writes."""
_ADMIN = "/etc/ceph/ceph.client.admin.keyring"
_NAMES = "/etc/ceph/fournines-names.json"
"""For the block probes: the names of Cinder's user and pool, with an external Ceph or after a rotation."""


@dataclass(frozen=True, slots=True)
class Osd:
    """The OSD of one disk."""

    id: int
    host: Host
    disk: Disk
    uuid: str

    @property
    def unit(self) -> str:
        return f"ceph-osd@{self.id}.service"

    @property
    def label(self) -> str:
        """The signature of its devices."""
        return self.signature(encrypted=self.disk.encrypted)

    def signature(self, *, encrypted: bool) -> str:
        return f"{'LUKS' if encrypted else 'bluestore block device'}\n{self.uuid}\n"


@dataclass(frozen=True, slots=True)
class Client:
    """A Ceph user with its capabilities and the pools that it owns."""

    user: str
    """Without `client.`."""
    caps: Mapping[str, str]
    """By daemon type: mon, osd, mgr."""
    pools: tuple[Pool, ...] = ()


def rbd_caps(*pools: str, reads: Iterable[str] = ()) -> Mapping[str, str]:
    """Capabilities of an RBD client: read-write on `pools`, read-only on `reads`."""
    own = ", ".join(f"profile rbd pool={pool}" for pool in pools)
    return {
        "mgr": own,
        "mon": "profile rbd",
        "osd": ", ".join([own, *(f"profile rbd-read-only pool={pool}" for pool in reads)]),
    }


def network(cloud: Cloud) -> str:
    """Name of Ceph's public network."""
    return cloud.network("storage").name


@per_cloud
def mon_host(cloud: Cloud) -> str:
    if is_external(cloud):
        return ",".join(options(cloud).monitors)
    return ",".join(f"[v2:{mon.addresses[network(cloud)]}:{MON_PORT}]" for mon in cloud.services["ceph"].hosts)


def fsid(vault: Vault) -> str:
    return str(uuid.UUID(bytes=vault.key("ceph fsid", 16), version=4))


def cephx(vault: Vault, entity: str) -> str:
    """The key of an entity such as `client.glance`, in Ceph's encoding: type, creation time, length, secret."""
    return base64.b64encode(struct.pack("<hiih", 1, 1, 0, 16) + vault.key(f"ceph {entity}", 16)).decode()


def client_key(cloud: Cloud, vault: Vault, user: str) -> str:
    """The key of a user such as `glance`. Raises SpecError if an external Ceph's key file is unusable."""
    return external.key(external.users(cloud)[user]) if is_external(cloud) else cephx(vault, f"client.{user}")


def login(cloud: Cloud, vault: Vault, user: str) -> str:
    """The name with which one of our users, such as `glance`, connects."""
    return user_name(cloud, vault.generations("ceph").name(user))


def keyring_of(vault: Vault, user: str) -> str:
    """The path of the keyring for `login`."""
    return keyring_path(vault.generations("ceph").name(user))


def secret_uuid(vault: Vault, user: str) -> str:
    """UUID of the libvirt secret that holds the user's key on compute hosts."""
    return str(uuid.uuid5(uuid.UUID(fsid(vault)), f"client.{user}"))


def osds(cloud: Cloud, vault: Vault) -> tuple[Osd, ...]:
    """Every OSD of the cloud. Ids are permanent and tied to the disk's name: a renamed disk is a new OSD."""
    return tuple(osd for host in cloud.services["ceph-osd"].hosts for osd in osds_on(host, vault))


def osds_on(host: Host, vault: Vault) -> tuple[Osd, ...]:
    return tuple(
        Osd(
            vault.number("osd", f"{host.name}/{disk.name}"),
            host,
            disk,
            str(uuid.uuid5(uuid.UUID(fsid(vault)), f"{host.name}/{disk.name}")),
        )
        for disk in host.disks
    )


# --- files ---


def keyring(vault: Vault, entity: str) -> str:
    return ini({entity: {"key": cephx(vault, entity)}})


def client_files(cloud: Cloud, host: Host, vault: Vault, user: str, owner: str) -> Iterable[Resource]:
    """ceph.conf and a keyring for each valid generation of the user, which only the Unix user `owner` can read."""
    yield from conf_files(cloud, host, vault)
    generations, name = vault.generations("ceph"), login(cloud, vault, user)
    for each in generations.valid(user):
        content = ini({f"client.{user_name(cloud, each)}": {"key": client_key(cloud, vault, each)}})
        yield File.private(keyring_path(each), content, owner)
    yield from (Absent(path=keyring_path(each)) for each in generations.invalid(user))
    if user == "cinder" and (is_external(cloud) or name != user):
        yield File(path=_NAMES, content=json.dumps({"user": name, "pool": pool_name(cloud, "volumes")}) + "\n")
        if is_external(cloud) and name != user:
            # os-brick, which attaches a volume for a backup, looks only here.
            yield Link(path=keyring_path(name), target=keyring_path(user))


def conf_files(cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
    yield Directory(path="/etc/ceph")
    yield File(path=CONF, content=host_conf(cloud, host, vault))


def admin_files(vault: Vault) -> Iterable[Resource]:
    """The admin keyring. Only for monitor hosts, which could create such a key anyway."""
    yield File.private(_ADMIN, keyring(vault, "client.admin"))


def osd_memory(cloud: Cloud, host: Host) -> int:
    """`osd_memory_target` of the host's OSDs in MiB: the profile's value, lowered to fit the host's memory.

    The host keeps 4 GiB, and half of the rest if it also runs the control plane or guests. An OSD exceeds its target by
    a quarter during recovery.
    """
    stated, usual = options(cloud).osd_memory_megabytes, cloud.profile.osd_memory_megabytes
    if stated or not host.disks or host.memory_gigabytes is None:
        return stated or usual
    room = (host.memory_gigabytes - 4) * 1024 // (2 if host.roles & {"control", "compute"} else 1)
    return max(MIN_MEMORY_MB, min(usual, room * 4 // 5 // len(host.disks) // 128 * 128))


def host_conf(cloud: Cloud, host: Host, vault: Vault) -> str:
    """The host's ceph.conf, shared by all its daemons and clients."""
    if is_external(cloud):
        return external.conf(cloud, _client_options(cloud, host))
    chosen, timers, profile = options(cloud), cloud.timers, cloud.profile
    modes = ("ms_cluster_mode", "ms_service_mode", "ms_client_mode")
    modes += ("ms_mon_cluster_mode", "ms_mon_service_mode", "ms_mon_client_mode")
    # Log to the journal only, without duplicates.
    log: dict[str, IniValue] = {"log_to_file": False, "log_to_stderr": True, "debug_rocksdb": "1/5"}
    return ini(
        {
            "global": {
                "fsid": fsid(vault),
                "mon_host": mon_host(cloud),
                "public_network": _subnets(cloud, "storage"),
                "ms_bind_ipv6": False,
                "ms_bind_msgr1": False,
                **dict.fromkeys(modes, "secure"),
                "auth_allow_insecure_global_id_reclaim": False,
                "osd_pool_default_size": chosen.size,
                "osd_pool_default_min_size": chosen.min_size,
                "osd_pool_default_pg_autoscale_mode": "on" if profile.pg_autoscaler else "off",
                **({} if profile.pg_autoscaler else {"osd_pool_default_pg_num": 8, "mon_max_pg_per_osd": 500}),
                # Monitors read some of these and OSDs others; the two must agree.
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
                # The default includes a module that does not load on Debian 13.
                "mgr_initial_modules": "",
                # Otherwise the monitor logs its cache sizes every other second.
                "debug_mon": "0/5",
                "mon_data_avail_warn": profile.mon_warn_free_percent,
                "mon_data_avail_crit": profile.mon_stop_free_percent,
            },
            "mgr": {
                **log,
                "mgr_module_path": f"{LIBRARY}/ceph-mgr-modules",
                "ms_bind_port_min": MGR_PORTS[0],
                "ms_bind_port_max": MGR_PORTS[1],
                # How often OSDs report PG states, and so how stale `ceph status` can be.
                **({"mgr_stats_period": profile.mgr_stats_seconds} if profile.mgr_stats_seconds else {}),
            },
            "osd": {
                **log,
                **(_location(cloud, host) if "storage" in host.roles else {}),
                "ms_bind_port_min": OSD_PORTS[0],
                "ms_bind_port_max": OSD_PORTS[1],
                "osd_memory_target": osd_memory(cloud, host) << 20,
                # By default a single slow operation raises a health warning for a whole day.
                "bluestore_slow_ops_warn_lifetime": profile.slow_ops_warning_seconds,
                # An OSD that aborts (disk failure) dumps these twice before peers see it exit. The default is 10,000.
                "log_max_recent": 500,
                **({**_LOW_MEMORY, **_LOW_CPU} if profile.small_ceph else {}),
            },
            "client": _client_options(cloud, host),
        }
    )


# With these and `allocator`, an OSD uses 70 to 115 MB after drills instead of 278 to 333 MB (measured).
_LOW_MEMORY: Mapping[str, IniValue] = {
    # The benchmark takes 8 s at each start, and its result is then discarded: six OSDs share one disk here.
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


# A lab's six OSDs share two cores, where more threads only add wake-ups.
_LOW_CPU: Mapping[str, IniValue] = {
    "osd_op_num_shards": 1,
    "osd_op_num_threads_per_shard": 2,
    "ms_async_op_threads": 1,
    "bluestore_cache_trim_interval": 1,
    # By default four more levels are formatted for the in-memory crash log.
    "debug_osd": "1/1",
}


def _location(cloud: Cloud, host: Host) -> Mapping[str, IniValue]:
    """Where a storage host's OSDs are, in the CRUSH map and on the replication network."""
    rack = f"rack={host.rack} " if host.rack else ""
    return {
        "crush_location": f"root=default {rack}host={host.name}",
        **({"cluster_network": _subnets(cloud, "replication")} if "replication" in cloud.networks else {}),
    }


@per_cloud
def _subnets(cloud: Cloud, purpose: str) -> list[str]:
    return [str(subnet.cidr) for subnet in cloud.network(purpose).subnets]


def _client_options(cloud: Cloud, host: Host) -> Mapping[str, IniValue]:
    return {
        "log_to_stderr": False,
        "log_to_file": False,
        # librbd only reads ahead with writeback. A BIOS loads a kernel in 400 sequential reads and busy-waits for each
        # on the cores that a lab's OSDs need: a probe's reads took 0.18 s and the boot 108 s.
        **({"rbd_cache_policy": "writeback"} if cloud.profile.rbd_writeback and "compute" in host.roles else {}),
    }


def allocator(cloud: Cloud) -> tuple[str, str]:
    """Unit directive that limits how much freed memory tcmalloc caches; Debian allows 128 MiB. In a lab the rest is
    released at once, or storage hosts grow by half in an hour of drills."""
    if cloud.profile.small_ceph:
        return "Environment", "TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES=4194304 TCMALLOC_AGGRESSIVE_DECOMMIT=1"
    return "Environment", "TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES=33554432"


def daemon_unit(
    cloud: Cloud, kind: str, description: str, prepare: str | None = None, environment: str | None = None
) -> str:
    """A template unit to replace Debian's, which gives up after a few restarts and depends on disabled targets."""
    # Clients block while the other OSDs peer. In a lab, a restarting OSD would compete with them for the CPU.
    pause = cloud.profile.osd_restart_seconds if kind == "ceph-osd" else 1
    return server_unit(
        f"{description} %i",
        allocator(cloud),
        *([("Environment", environment)] if environment else []),
        CREATE_RUN_DIR,
        *([("ExecStartPre", prepare)] if prepare else []),
        ("ExecStart", f"/usr/bin/{kind} -f --cluster ceph --id %i --setuser ceph --setgroup ceph"),
        *([("ExecStopPost", _RECORD_ABORT)] if kind == "ceph-osd" else []),
        ("ExecReload", "/bin/kill -HUP $MAINPID"),
        ("LimitNOFILE", "1048576"),
        ("TasksMax", "infinity"),
        ("PrivateTmp", "true"),
        ("ProtectHome", "true"),
        ("ProtectSystem", "full"),
        ("TimeoutStartSec", "300"),
        ("TimeoutStopSec", "60"),
        *restart_after(str(pause)),
        ("OOMScoreAdjust", "-500"),
        after="network-online.target local-fs.target",
    )


def socket(daemon: str) -> str:
    """Default path of the admin socket of a daemon such as `mon.s1`."""
    return f"/run/ceph/ceph-{daemon}.asok"


def daemon_check(awaits: str, prefix: str, key: str, values: Iterable[str], daemons: Iterable[str]) -> Command:
    """A check that each daemon's reply to the admin socket command `prefix` has one of `values` at `key`."""
    return Command.piped(
        "ceph_health.py", prefix, key, ",".join(values), *(socket(daemon) for daemon in daemons), awaits=awaits
    )


# --- cluster maps ---


def provide(
    cloud: Cloud,
    vault: Vault,
    service: str,
    *,
    pools: Iterable[Pool] = (),
    users: Mapping[str, Mapping[str, str]],
) -> Step:
    """The step that creates a service's pools and users, or tries them in an external Ceph. `users`: entity ->
    capabilities by daemon type."""
    if is_external(cloud):
        return external.access_step(cloud, service, [entity.removeprefix("client.") for entity in users])
    chosen, pools, generations = options(cloud), tuple(pools), vault.generations("ceph")
    clients = [entity.removeprefix("client.") for entity in users if entity.startswith("client.")]
    valid = {entity: caps for entity, caps in users.items() if not entity.startswith("client.")}
    valid |= {f"client.{name}": users[f"client.{user}"] for user in clients for name in generations.valid(user)}
    retired = [f"client.{name}" for user in clients for name in generations.invalid(user)]
    wanted = {
        **({"retired": retired} if retired else {}),
        # From this release on RBD uses clone format 2, which lets an image or snapshot be deleted while it has clones.
        **({"min_client": "mimic"} if any(pool.application == "rbd" for pool in pools) else {}),
        "users": {entity: {"key": cephx(vault, entity), "caps": dict(caps)} for entity, caps in valid.items()},
        "rule": [rule_name(chosen.failure_domain, None), chosen.failure_domain],
        "pools": classes.wanted_pools(cloud, pools),
    }
    return ensure(cloud, f"create the Ceph pools and users of {service}", wanted)


def ensure(cloud: Cloud, name: str, wanted: Mapping[str, object]) -> Step:
    """A step that converges the cluster maps to `wanted`; see `onhost/ceph_ensure.py`."""

    def command(mode: str, timeout: float, *, batch: bool = False) -> Command:
        return Command.python(
            "ceph_ensure.py",
            mode,
            awaits="Ceph's maps to match the desired state",
            timeout=timeout,
            secret="users" in wanted or "osds" in wanted,
            batch=batch,
            flags="-c",
            request=wanted,
        )

    return Step(
        name=name,
        host=cloud.services["ceph"].hosts[0].name,
        when="before",
        done=command("check", 15, batch=True),
        run=command("apply", 90),
    )
