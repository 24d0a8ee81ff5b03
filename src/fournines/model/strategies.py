"""The high-availability strategies. A service lists those that it supports, its default first."""

from __future__ import annotations

from fournines.model.cloud import Failover, Strategy

ACTIVE_ACTIVE = Strategy("active-active", supervisor="systemd", reach="vip", alive="any")
"""Every member serves; clients connect through HAProxy on the VIP."""

CLONED = Strategy("active-active", supervisor="pacemaker", reach="vip", alive="any")
"""Active-active, with the daemons as Pacemaker clones; chosen by `services.pacemaker.supervises`."""

ACTIVE_BACKUP = Strategy(
    "active-backup",
    supervisor="pacemaker",
    reach="vip",
    alive="any",
    failover=Failover("fenced_failover", killed="monitored_failover", fenced=True),
)
"""Pacemaker runs one member and fails it over."""

ADDRESS = Strategy(
    "active-backup",
    supervisor="pacemaker",
    reach="vip",
    alive="any",
    failover=Failover("vip_failover", killed="monitored_failover"),
)
"""Every member runs, and Pacemaker moves the VIP between them."""

ANYCAST = Strategy(
    "anycast",
    supervisor="systemd",
    reach="vip",
    alive="any",
    failover=Failover("anycast_failover", of="each", killed="monitored_failover"),
)
"""Every member announces the VIP by BGP, and the routers spread the clients over them."""

SHARED_DISK = Strategy(
    "active-backup",
    supervisor="pacemaker",
    reach="vip",
    alive="any",
    failover=Failover("disk_failover", fenced=True),
    disk=True,
)
"""Active-backup with the data on a disk that fails over too; see `services/failover/`."""

QUORUM = Strategy("quorum", supervisor="systemd", reach="members", alive="majority")
"""A replicated cluster that serves while a majority of members is up; clients are configured with every member."""

QUORUM_PROXIED = Strategy("quorum", supervisor="systemd", reach="proxy", alive="majority")
"""A quorum cluster behind a proxy on each client's host, which sends all traffic to one writer."""

REPLICATED = Strategy(
    "quorum",
    supervisor="systemd",
    reach="members",
    alive="all-but-one",
    failover=Failover("block_failover", of="each", killed="osd_failover"),
)
"""Data is replicated across members: losing any one member loses neither availability nor data."""

LOCAL = Strategy("active-active", supervisor="systemd", reach="local", alive="any")
"""A member on every host, used by that host alone."""

SPREAD = Strategy("active-active", supervisor="systemd", reach="members", alive="any")
"""A scheduler assigns each resource to several members, which all serve it at once."""

ROUTED = Strategy(
    "active-backup", supervisor="systemd", reach="members", alive="any", failover=Failover("router_failover", killed="")
)
"""Each resource is on standby on several members, which elect the active one by VRRP."""

EXTERNAL = Strategy("external", supervisor="elsewhere", reach="address", alive="elsewhere")
"""The service is operated outside this cloud, and has no members here."""
