"""Upper and lower limits on a probe's outage, derived from the configured timers.

Consider one host that loses power at time 0. All failure detectors on the surviving hosts run concurrently, so the
failover times of a request's dependencies combine by **max**, not by sum:

    lost                     timer
    the VIP                  vip_failover       token timeout, consensus, election, address up
    an anycast route         anycast_failover   three missed BFD packets, the routers converge
    the database writer      database_failover  new Primary Component, local proxies switch to their first backup
    the VIP's HAProxy, hung  monitored_failover Pacemaker's monitor times out, address up elsewhere
    the writer, hung         database_hung      its health report goes stale, then the proxies' checks fail
    an API server, hung      api_hung           its check is slow while others are not; it gets requests until then
                                                (`forecast.affecting` selects the probes)
    any database member      evs_suspect + evs_install, for writes: commits wait for the dead member's certification
    a broker                 bus_failover       for create and attach, which call through its queues
    an active/backup service disk_failover      fenced, disk mounted, daemons started; for all API probes
    a cell's controller      database_hung      for Nova, whose lists ask every cell; bus_failover for create and attach
    any API server           none               HAProxy redispatches the request when the connection fails
    an active router         router_failover    three missed VRRP advertisements, plus the skew time
    an OVN gateway           gateway_failover   three missed BFD packets; not for distributed floating IPs
    an OVN database's leader ovn_failover       for Neutron and Octavia: an election, and their inactivity probe
    a host with guests       guest_failover     declared down, fenced, guests rescheduled in turn and booted
    guests' QEMU processes   guest_restarted    detected by libvirt, restarted in place
    guests' virtual switch   switch_back        restarted with its flows; the guests do not move
    a host for new guests    compute_marked_down   Nova's schedulers see it as down, or it is fenced sooner
    a network's DHCP agent   network_reassigned only if it is the sole agent: with several, all of them answer
    an OSD host              block_failover     for volumes and objects: missed heartbeats, reports, monitor consensus

Two costs of a single request are **added**: one connection attempt to a server that is not yet marked down
(`connect`), and the probe's median baseline latency, because a request in flight at the fault is lost too. If only the
VIP's HAProxy failed, no server is down, and no attempt is lost.

The bound applies to the true outage. A measured upper bound may exceed it by the probe's resolution, up to one interval
at each end. So upper <= bound confirms it, lower > bound violates it, and anything between is inconclusive.

`floor` is the lower limit. On any hardware, the VIP cannot leave a silent host before the survivors have lost the token
and waited for consensus. The token may have been lost up to one retransmit (at most a quarter of its timeout) before
the power loss. A write with a replica on the silent host waits for the OSD heartbeat grace period, counted from the
first unanswered heartbeat, which may have been sent one interval earlier. A successful response between the fault and
the floor is a measurement error: the fault had no effect, or a clock is wrong.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Literal

from fournines.clients.probes import Probe
from fournines.model.columns import Column
from fournines.model.timers import Timers

Part = Literal[
    "vip",
    "route",
    "writer",
    "takeover",
    "member",
    "osds",
    "copies",
    "osd",
    "router",
    "gateway",
    "ovsdb",
    "guests",
    "qemu",
    "switch",
    "dhcp",
    "balancer",
    "broker",
    "hung",
    "cell",
]
"""A function of the cloud that a fault takes down.

vip, balancer    the VIP; the API HAProxy on the VIP's host
route            a controller that announces an anycast VIP
writer, member   the database writer; any database member
takeover         the active host of an active/backup database, broker or API
osds, osd        an OSD host; a single OSD
copies           an OSD host, in a cluster where every host has a replica of every block
router           a host with active routers
gateway, ovsdb   the same under OVN; the leader of an OVN database
guests           a host with guests that other hosts can take over
qemu, switch     only the guests' processes; the virtual switch of a host with guests
dhcp             the only DHCP agent of networks that can be rescheduled
cell             a controller of a further Nova cell, or one of its daemons
broker           a RabbitMQ broker
hung             qualifier: the component keeps its connections open but stops responding
"""
_APIS = frozenset[Part]({"vip", "route", "writer", "takeover", "member", "balancer", "hung"})


def bound(timers: Timers, lost: Collection[Part], probe: Probe, request_s: float, guests: int = 1) -> float:
    """Upper bound, in seconds, on the probe's outage after the loss of `lost`. 0: the probe depends on none of it.

    `request_s` is the probe's baseline latency. `guests` is their number on a compute host.
    """
    waits = [_of_column(timers, lost, column, guests, commits=probe.commits) for column in probe.columns]
    if (
        "ovsdb" in lost
        and not probe.guest_path
        and (probe.service in ("neutron", "octavia") or probe.creates_resources)
    ):
        waits.append(timers.ovn_failover())
    if "cell" in lost:
        calls = bool({"create", "attach"} & {*probe.columns})
        database = max(timers.database_failover(), timers.database_hung()) + timers.connect
        waits += [database * (calls or probe.service == "nova"), timers.bus_failover() * calls]
    return max(waits) + request_s if any(waits) else 0.0


def _of_column(timers: Timers, lost: Collection[Part], column: Column, guests: int, *, commits: bool) -> float:
    """`bound` for one column, without the request latency. `commits`: the request needs a database commit."""
    if column == "dns":
        return 0.0
    if column == "volume-io":
        if "osds" in lost:
            return timers.block_failover()
        return timers.osd_failover() + timers.connect if "osd" in lost else 0.0
    if column in ("fip", "dhcp"):
        waits = [timers.router_failover()] if column == "fip" and "router" in lost else []
        waits += [timers.gateway_failover()] if column == "fip" and "gateway" in lost else []
        waits += [timers.network_reassigned()] if column == "dhcp" and "dhcp" in lost else []
        waits += [timers.guest_failover(guests)] if "guests" in lost else []
        waits += [timers.guest_restarted()] if "qemu" in lost else []
        waits += [timers.switch_back] if "switch" in lost else []
        return max(waits, default=0.0)
    if "takeover" in lost:
        return max(timers.disk_failover(), _of_guests(timers, lost, column, guests)) + timers.connect
    moved = _of_guests(timers, lost, column, guests)
    if "broker" in lost and column in ("create", "attach"):
        moved = max(moved, timers.bus_failover())
    if not _APIS & set(lost) and not (column == "s3" and {"osds", "osd"} & {*lost}):
        return moved
    if _APIS & set(lost) == frozenset[Part]({"balancer"}) and not {"osds", "osd"} & {*lost}:
        return max(moved, timers.monitored_failover())
    waits = [moved]
    if column == "s3" and "osds" in lost:
        waits.append(timers.block_failover())
    if column == "s3" and "osd" in lost:
        waits.append(timers.osd_failover())
    if "vip" in lost:
        waits.append(timers.vip_failover())
    if "route" in lost:
        waits.append(timers.anycast_failover())
    if "balancer" in lost:
        waits.append(timers.monitored_failover())
    if {*lost} <= {"hung"}:
        waits.append(timers.api_hung())
    if "writer" in lost and "hung" in lost:
        waits.append(timers.database_hung())
    elif "writer" in lost:
        waits.append(timers.database_failover())
    if "member" in lost and commits:
        waits.append(timers.evs_suspect + timers.evs_install)
    return max(waits) + timers.connect


def _of_guests(timers: Timers, lost: Collection[Part], column: Column, guests: int) -> float:
    """Creates recover once Nova excludes the host; an attach may be for a guest that is itself failing over."""
    if "guests" not in lost:
        return timers.guest_restarted() if "qemu" in lost and column == "attach" else 0.0
    if column == "attach":
        return timers.guest_failover(guests)
    return timers.compute_marked_down() if column == "create" else 0.0


def floor(timers: Timers, lost: Collection[Part], probe: Probe) -> float:
    """Seconds before which the probe cannot succeed again. 0 when it need not fail at all."""
    if probe.column == "dns" or "fip" in probe.columns:
        return 0.0
    if probe.column == "volume-io":
        early = timers.osd_heartbeat_grace - timers.osd_heartbeat_interval
        return max(0.0, early) if "copies" in lost and probe.all_copies else 0.0
    if "vip" not in lost:
        return 0.0
    return 0.75 * timers.corosync_token + timers.corosync_consensus
