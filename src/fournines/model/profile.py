"""Every way in which a lab's cloud differs from one on real hosts: timers, sizes, tuning, patches, checks.

Drills run on `LAB`, operators run `METAL`. Code reads a field of `cloud.profile` and never compares the provider.
Container limits (kernel-wide sysctls, libvirt's cgroups) are not here: they follow `Host.container`.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Literal

from fournines.model import timers
from fournines.model.columns import OwnBudgets
from fournines.model.timers import Timers

ASSUMED_CORES, ASSUMED_GIGABYTES = 8, 32
"""Defaults for a real controller whose cores or memory are neither configured nor gathered."""
MAX_WORKERS = 8


@dataclass(frozen=True, slots=True, kw_only=True)
class Sizes:
    """Default workers, threads and caches of one controller."""

    workers: int
    """Processes of each threaded API, and of Nova's conductor and scheduler, Neutron's RPC server and Heat's engine."""
    nova_api_processes: int
    """These serve one request at a time, as do the next two."""
    metadata_processes: int
    masakari_processes: int
    state_report_workers: int
    """Neutron processes that handle only agent heartbeats."""
    keystone_threads: int
    haproxy_threads: int
    memcached_megabytes: int
    memcached_threads: int
    buffer_pool_megabytes: int
    redo_log_megabytes: int
    gcache_megabytes: int
    applier_threads: int
    rabbitmq_megabytes: int
    rabbitmq_schedulers: int


def sizes_for(cores: float, megabytes: float, max_workers: int = MAX_WORKERS) -> Sizes:
    """Sizes for a real controller with these cores and MiB for its control plane. Memory is rounded to the nearest
    power of two, so that a small change after a kernel or firmware update restarts nothing."""
    memory = 2 ** round(math.log2(max(megabytes, 2048)))
    workers = _clamp(1, min(cores / 4, memory / 8192, max_workers), MAX_WORKERS)
    return Sizes(
        workers=workers,
        nova_api_processes=2 * workers,
        metadata_processes=1 if workers == 1 else 2 * workers,
        masakari_processes=min(workers, 2),
        state_report_workers=_clamp(1, workers / 4, 2),
        keystone_threads=_clamp(8, 2 * cores, 16),
        haproxy_threads=_clamp(min(2, math.ceil(cores)), cores / 4, 16),
        memcached_megabytes=_clamp(64, memory / 64, 4096),
        memcached_threads=_clamp(2, cores / 4, 4),
        buffer_pool_megabytes=_clamp(256, memory / 8, 32768),
        redo_log_megabytes=_clamp(128, memory / 64, 512),
        gcache_megabytes=_clamp(512, memory / 16, 2048),
        applier_threads=_clamp(4, cores / 4, 16),
        rabbitmq_megabytes=_clamp(1024, memory / 8, 8192),
        rabbitmq_schedulers=_clamp(1, cores / 2, 16),
    )


def _clamp(low: int, value: float, high: int) -> int:
    return max(low, min(int(value), high))


@dataclass(frozen=True, slots=True, kw_only=True)
class Profile:
    """Defaults for one kind of cloud. An option in the cloud file always wins."""

    name: Literal["lab", "metal"]
    timers: Timers
    budgets: OwnBudgets = field(hash=False)
    """The default budgets that differ from the table in `budgets.py`, because these timers need more."""
    assumed_guests: int
    """Guests on each compute host, if the cloud file has no `load`."""

    # Hosts
    operator_hosts: bool
    """The operator installed and cabled the hosts: their identity, clock and links are verified, and cloud-init and
    unattended-upgrades are restricted."""
    production_checks: bool
    """`nines check` reviews BMCs, bonds and controller memory, and is strict about guest MTU and missing storage."""
    fence_action: Literal["off", "reboot"]
    """What fencing does to a controller. A drill powers it on again itself."""
    dc_deadtime_seconds: int
    """How long a starting Pacemaker node listens for a DC before it calls an election."""
    reserved_memory_megabytes: int | None
    """Compute host memory withheld from guests; None: computed from the host's memory and its other daemons."""
    allow_emulation: bool
    """A compute host without working KVM runs guests by emulation."""

    # Control plane
    sizes: Sizes | None
    """None: `sizes_for` the smallest controller."""
    resource_patches: bool
    """Load the upstream patches that only save CPU or memory (docs/internals/upstream-patches.md)."""
    rabbitmq_disk_free_megabytes: int | None
    """RabbitMQ's `disk_free_limit`; None: equal to the memory limit, as RabbitMQ's production checklist recommends."""
    keystone_hash_rounds: int
    """bcrypt's cost."""
    internal_tls: bool = True
    """The default of `internal.tls`. In a lab, the handshakes would take CPU from other hosts."""

    # Ceph
    osd_memory_megabytes: int
    small_ceph: bool
    """Small caches, few threads, less background work and logging; freed memory is returned to the kernel at once."""
    pg_autoscaler: bool
    """Otherwise pools keep a few placement groups each, and the limit per OSD is raised."""
    osd_restart_seconds: int
    """Delay before systemd restarts an OSD. In a lab its start-up would compete for CPU with the others' peering."""
    mon_hunt_seconds: int
    """`mon_client_hunt_interval`."""
    mgr_stats_seconds: int | None
    """`mgr_stats_period`; None: Ceph's default."""
    slow_ops_warning_seconds: int
    """`bluestore_slow_ops_warn_lifetime`."""
    rbd_writeback: bool
    """Guests' disks use librbd's writeback cache, which also reads ahead."""
    radosgw_threads: int
    mon_warn_free_percent: int = 10
    """`mon_data_avail_warn`. A lab's monitors see this machine's whole disk, of which they need very little."""
    mon_stop_free_percent: int = 3
    """`mon_data_avail_crit`, at which a monitor shuts down."""


LAB = Profile(
    name="lab",
    timers=timers.LAB,
    budgets={},
    assumed_guests=1,
    operator_hosts=False,
    production_checks=False,
    fence_action="off",
    dc_deadtime_seconds=5,
    reserved_memory_megabytes=1024,
    allow_emulation=True,
    internal_tls=False,
    sizes=Sizes(
        workers=1,
        nova_api_processes=1,
        metadata_processes=1,
        masakari_processes=1,
        state_report_workers=0,
        keystone_threads=4,
        haproxy_threads=1,
        memcached_megabytes=64,
        memcached_threads=2,
        buffer_pool_megabytes=96,
        redo_log_megabytes=48,
        gcache_megabytes=128,
        applier_threads=4,
        rabbitmq_megabytes=512,
        rabbitmq_schedulers=1,
    ),
    resource_patches=True,
    rabbitmq_disk_free_megabytes=200,
    keystone_hash_rounds=4,
    osd_memory_megabytes=896,
    small_ceph=True,
    pg_autoscaler=False,
    osd_restart_seconds=5,
    mon_hunt_seconds=1,
    mgr_stats_seconds=2,
    slow_ops_warning_seconds=60,
    rbd_writeback=True,
    radosgw_threads=64,
    mon_warn_free_percent=2,
    mon_stop_free_percent=1,
)

METAL = Profile(
    name="metal",
    timers=timers.METAL,
    # These wait for timers that evict a member or fence a host, where a false alarm costs more than the wait.
    budgets={
        "C": dict.fromkeys(("token", "read", "write", "image", "s3", "ui"), 15),
        "F": {"s3": 35},
        "H": {"create": 30, "attach": 300, "volume-io": 300, "fip": 300, "dhcp": 300},
        "O": dict.fromkeys(("create", "attach", "volume-io", "image", "s3"), 10),
    },
    assumed_guests=20,
    operator_hosts=True,
    production_checks=True,
    fence_action="reboot",
    dc_deadtime_seconds=30,
    reserved_memory_megabytes=None,
    allow_emulation=False,
    sizes=None,
    resource_patches=False,
    rabbitmq_disk_free_megabytes=None,
    keystone_hash_rounds=12,
    osd_memory_megabytes=4096,
    small_ceph=False,
    pg_autoscaler=True,
    osd_restart_seconds=1,
    mon_hunt_seconds=3,
    mgr_stats_seconds=None,
    slow_ops_warning_seconds=600,
    rbd_writeback=False,
    radosgw_threads=512,
)


def profile_of(provider: str) -> Profile:
    """The profile for a `provider.kind` of the cloud file."""
    return LAB if provider == "lab" else METAL
