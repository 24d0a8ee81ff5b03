"""Every timer that decides how long a failover takes, in one place.

Rendered configuration and computed bounds both read these values, so that they cannot drift apart.
The field docstrings are the operator's reference for the `timers` section of a cloud file.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any

from pydantic import BaseModel, ConfigDict, Field

Seconds = Annotated[float, Field(ge=0.01, le=86_400, allow_inf_nan=False)]
WholeSeconds = Annotated[int, Field(ge=1, le=86_400)]
"""Whole seconds, for daemons that accept no fractions."""
Count = Annotated[int, Field(ge=1, le=100)]
Estimate = Annotated[float, Field(ge=0.01, le=86_400, allow_inf_nan=False, json_schema_extra={"estimate": True})]
"""An estimated duration in seconds. It enters the computed bounds and configures nothing."""


class Timers(BaseModel):
    """Failure detection and recovery timers. Estimates configure nothing and only enter the computed bounds."""

    model_config = ConfigDict(extra="forbid", frozen=True, use_attribute_docstrings=True)

    corosync_token: Seconds
    """Seconds without the token before Corosync declares a controller lost (`token`)."""
    corosync_consensus: Seconds
    """Seconds that the remaining controllers wait to agree on the new membership (`consensus`)."""
    election: Estimate
    """Measured estimate: seconds for Pacemaker to elect a DC and compute a transition after a membership change."""
    fence: Estimate
    """Measured estimate: seconds for one confirmed Redfish power-off."""
    fence_timeout: Seconds
    """Seconds before a fencing operation times out (`stonith-timeout`)."""
    fence_delay: Annotated[int, Field(ge=0, le=600)] = 0
    """Only for two controllers without a `tie_breaker`: seconds by which fencing of the active one is delayed, so that
    it wins after a partition (`priority-fencing-delay`). There the default is 1.2 times `fence`, plus 3."""
    qdevice_timeout: Annotated[int, Field(ge=0, le=600)] = 0
    """Only with Corosync's `tie_breaker`: seconds without a heartbeat before the quorum device is given up (`timeout`).
    There the default is twice `corosync_token`."""
    address_takeover: Estimate
    """Measured estimate: seconds to bring up the VIP and send gratuitous ARP, or for routers to converge."""
    monitor_interval: Seconds
    """Seconds between Pacemaker's monitor operations on the VIP with its HAProxy, and on active-backup units."""
    monitor_patience: WholeSeconds
    """Seconds that the VIP's monitor waits for a response from the local HAProxy."""
    check_interval: Seconds
    """Seconds between the host-local proxy's health checks of a database member (HAProxy `inter`)."""
    check_fast_interval: Seconds
    """Seconds between health checks of a database member or API that is changing state (HAProxy `fastinter`)."""
    check_timeout: Seconds
    """Seconds before a health check of a database member times out (HAProxy `timeout check`)."""
    check_fall: Count
    """Consecutive failed health checks before a database member is marked down (HAProxy `fall`)."""
    check_rise: Count
    """Consecutive passed health checks before a database member is marked up (HAProxy `rise`)."""
    connect: Seconds
    """Seconds for one connection attempt before HAProxy redispatches to another server (`timeout connect`)."""
    api_check_interval: Seconds
    """Seconds between the load balancer's health checks of an API server. A quarter of it for RADOS Gateway, and five
    times it for the console proxy."""
    api_check_timeout: Seconds
    """Seconds before a health check of an API server times out. Under load APIs are slower than the database."""
    api_check_fall: Count
    """Consecutive failed health checks before an API server is marked down."""
    api_prompt_timeout: Seconds
    """Outlier threshold in seconds: an API server with slower health checks is skipped while all others are fast.
    An API waits three times as long, and at least 3 s, for each attempt to validate a token."""
    evs_suspect: Seconds
    """Seconds of silence before Galera suspects a member (`evs.suspect_timeout`)."""
    evs_inactive: Seconds
    """Seconds of silence before Galera evicts a member, even if not all peers suspect it (`evs.inactive_timeout`)."""
    evs_install: Estimate
    """Estimate: seconds for the remaining Galera members to form a new primary component."""
    database_connect: WholeSeconds
    """Seconds before a daemon's database connection attempt times out (`connect_timeout`)."""
    database_read: WholeSeconds
    """Seconds before a daemon's database query times out (`read_timeout` and `write_timeout`)."""
    rpc_response: WholeSeconds
    """Seconds before an RPC call between OpenStack daemons times out (`rpc_response_timeout`)."""
    rabbit_ticktime: WholeSeconds
    """Seconds of silence, plus or minus 25 %, before RabbitMQ declares a peer down (Erlang's `net_ticktime`)."""
    etcd_heartbeat: Seconds
    """Seconds between the etcd leader's heartbeats (`heartbeat-interval`). Defaults to 0.1 if `etcd_election` is
    below 1."""
    etcd_election: Seconds
    """Seconds without a heartbeat before an etcd election (`election-timeout`). Each member waits 1 to 2 times this."""
    osd_heartbeat_interval: WholeSeconds
    """Seconds between an OSD's heartbeats to its peers."""
    osd_heartbeat_grace: WholeSeconds
    """Seconds without a heartbeat before peers report an OSD down."""
    osd_mon_report_interval: WholeSeconds
    """Seconds for which an OSD batches reports to the monitors. Ceph's default of 5 would dominate a failover."""
    mon_lease: Seconds
    """Length in seconds of the lease that the leading Ceph monitor grants to the others."""
    mon_election_timeout: Seconds
    """Seconds that Ceph monitors wait for votes in an election."""
    paxos_propose_interval: Seconds
    """Seconds for which Ceph monitors batch map updates before proposing them."""
    disk_takeover: Estimate
    """Assumed estimate: seconds to promote, mount and recover a database's disk on the standby host, and to
    start its daemons."""
    vrrp_advert: Annotated[int, Field(ge=1, le=255)]
    """Seconds between a router's VRRP advertisements (`ha_vrrp_advert_int`). A backup takes over after three misses."""
    bfd_interval: Seconds = 0.5
    """With OVN: seconds between BFD packets on the tunnels to gateways. Routers fail over after three misses."""
    bgp_bfd_interval: Annotated[float, Field(ge=0.01, le=60)] = 0.3
    """With an anycast VIP: seconds between BFD packets to the routers. Three misses withdraw a controller's route."""
    ovn_election: Annotated[int, Field(ge=1, le=600)] = 3
    """Seconds without a heartbeat before an election in OVN's databases. Each member waits up to a second more."""
    ovn_probe: WholeSeconds = 5
    """Idle seconds before a controller's daemon probes its OVN database; after as many again, it reconnects. Chassis
    and the databases themselves wait twice as long."""
    guest_check_interval: Seconds
    """Seconds between instance HA's health checks of a compute host."""
    guest_check_timeout: Seconds
    """Seconds before a health check of a compute host times out."""
    guest_check_fall: Count
    """Consecutive failed health checks before a compute host is fenced and its guests are evacuated."""
    liveness_interval: Annotated[float, Field(ge=0.1, le=15)] = 0.3
    """Interval and timeout in seconds of the probes that find a host's hung switch, proxy, cache or agent."""
    boot_grace: Annotated[int, Field(ge=0, le=3600)] = 600
    """After a power cut of most compute hosts: seconds from the return of the latest compute host or of Nova's API
    until a host that is still missing is fenced."""
    guest_start: Estimate
    """Assumed estimate: seconds from fencing until an evacuated guest responds, including scheduling, port binding and
    boot. One run in a lab under full probe load took 49 s."""
    guest_queue: Estimate = 11
    """Estimate: seconds that each further guest of a lost host adds to its evacuation. Measured once, with 20 guests in
    a lab; assumed for real hosts."""
    switch_back: Estimate
    """Estimate: seconds until a crashed or hung Open vSwitch runs again with its guests' flows restored. Measured at up
    to 5.6 s in three lab drills; assumed for real hosts."""
    agent_report: WholeSeconds
    """Seconds between a Neutron agent's heartbeats (`report_interval`). If only `agent_down` is set, it defaults to
    at most a fifth of that, but at least 5."""
    agent_down: WholeSeconds
    """Seconds without a heartbeat before Neutron stops scheduling to an agent (`agent_down_time`)."""
    service_report: WholeSeconds
    """Seconds between the heartbeats of Nova and Cinder services (`report_interval`). Its default follows
    `service_down` in the same way."""
    service_down: WholeSeconds
    """Seconds without a heartbeat before Nova and Cinder stop scheduling to a service (`service_down_time`)."""
    member_start: WholeSeconds
    """Seconds that a deployment waits for a started member to become healthy, and then for each API's first round trip.
    A Galera member may need a full state transfer (SST) first."""

    def but(self, changes: Mapping[str, Any]) -> Timers:
        """A copy with these overrides; a None value is ignored. Raises pydantic's ValidationError."""
        known = Timers.model_fields
        overrides = {name: value for name, value in changes.items() if value is not None or name not in known}
        return Timers.model_validate(self.model_dump() | overrides) if overrides else self

    def configured(self, section: Mapping[str, Any]) -> Timers:
        """These defaults with a cloud file's `timers`. A timeout without its heartbeat interval shortens that too."""
        own = self.but(section)
        longest = {
            ("agent_report", "agent_down"): max(5, own.agent_down // 5),
            ("service_report", "service_down"): max(5, own.service_down // 5),
            ("etcd_heartbeat", "etcd_election"): 0.1 if own.etcd_election < 1 else self.etcd_heartbeat,
        }
        intervals = {
            interval: min(getattr(self, interval), seconds)
            for (interval, timeout), seconds in longest.items()
            if section.get(interval) is None and getattr(own, timeout) != getattr(self, timeout)
        }
        return own.but(intervals)

    @staticmethod
    def configures(name: str) -> bool:
        """Whether the timer configures a daemon, as opposed to being an estimate. Raises KeyError."""
        return not Timers.model_fields[name].json_schema_extra

    def vip_failover(self) -> float:
        """Upper bound for the VIP to move after a power loss. It needs no fencing (`services/pacemaker/cib.py`)."""
        # qnetd votes only once it has given up the silent member.
        membership = max(self.corosync_token + self.corosync_consensus, 2 * self.qdevice_timeout)
        return membership + self.election + self.address_takeover

    def anycast_failover(self) -> float:
        """Upper bound for the routers to stop sending clients to a controller that lost power."""
        return 3 * self.bgp_bfd_interval + self.address_takeover

    def fenced_failover(self) -> float:
        """Upper bound for the failover of a resource that must never run twice, and so waits for fencing."""
        return self.vip_failover() + self.fence_delay + self.fence

    def monitored_failover(self) -> float:
        """Upper bound for Pacemaker to move a resource off a live host after a process died or hung, such as the VIP's
        HAProxy. Ignores that systemd may restart a dead process sooner."""
        return self.monitor_interval + self.monitor_patience + self.election + self.address_takeover

    def server_down(self) -> float:
        """Upper bound for HAProxy to mark a silent server down: the first failing check starts at most
        one interval after the fault, the following ones come at the fast interval."""
        return (
            self.check_interval
            + self.check_fall * self.check_timeout
            + (self.check_fall - 1) * self.check_fast_interval
        )

    def database_failover(self) -> float:
        """Upper bound for the database to accept writes again after its writer lost power: the
        survivors agree on a new component while HAProxy, in parallel, moves to the first backup."""
        return max(self.evs_suspect + self.evs_install, self.server_down()) + self.connect

    def api_hung(self) -> float:
        """Upper bound for HAProxy to stop sending requests to an API server that accepts connections but never
        responds. Outlier ejection applies only while all other servers are fast."""
        return self.api_check_interval + self.api_prompt_timeout

    def database_hung(self) -> float:
        """Like `database_failover`, for a hung writer: its health agent fails the check once its last status is stale,
        while the other members evict it."""
        return max(self.evs_inactive + self.evs_install, HEALTH_MAX_AGE_S + self.server_down()) + self.connect

    def block_failover(self) -> float:
        """Upper bound for Ceph to serve every object again after a storage host lost power.

        A peer misses the next heartbeat and reports the OSD. If a monitor was lost with that report, its lease expires,
        the others hold an election and the report is repeated. Two map updates follow: OSD down, and new primary up.
        """
        detection = self.osd_heartbeat_interval + self.osd_heartbeat_grace + self.osd_mon_report_interval
        return detection + self.mon_lease + self.mon_election_timeout + 2 * self.paxos_propose_interval

    def router_failover(self) -> float:
        """Upper bound for a router to fail over after its host lost power (RFC 5798): three missed advertisements plus
        the skew time for priority 50, which Neutron gives to every router."""
        return (3 + (256 - 50) / 256) * self.vrrp_advert

    def gateway_failover(self) -> float:
        """Upper bound for an OVN router to fail over after its host lost power: three missed BFD packets, then new
        flows and gratuitous ARP."""
        return 3 * self.bfd_interval + self.address_takeover

    @property
    def ovn_slow_probe(self) -> int:
        """The probe interval in seconds of chassis, which are many, and of the databases."""
        return 2 * self.ovn_probe

    def ovn_elected(self) -> float:
        """Upper bound for an OVN database to have a new leader after one round of votes."""
        return self.ovn_election + 1

    def ovn_failover(self) -> float:
        """Upper bound for Neutron to write to OVN again after the leader lost power. A reconnect waits one second."""
        return max(self.ovn_elected(), 2 * self.ovn_probe) + 1

    def northd_failover(self) -> float:
        """Upper bound for the southbound database to pass the lock of a silent ovn-northd on."""
        return max(self.ovn_failover(), 2 * self.ovn_slow_probe)

    def guest_failover(self, guests: float = 1) -> float:
        """Upper bound for the last of these guests to respond elsewhere after its host lost power. Assumes that a
        health check passed just before the fault and that every later check runs into its timeout. Instance HA
        requests one evacuation after another, and each destination serializes their claims."""
        return self._guest_host_fenced() + self.guest_start + (guests - 1) * self.guest_queue

    def guest_restarted(self) -> float:
        """Upper bound for a guest to respond after its QEMU process died on a live host. The host's agent polls libvirt
        once a second and is polled in turn. Ignores that a local restart needs no scheduling."""
        return 1 + self.guest_check_interval + self.guest_start

    def compute_marked_down(self) -> float:
        """Upper bound for Nova to stop scheduling to a compute host that lost power: its heartbeat expires, or it is
        fenced and forced down."""
        return min(self.service_down, self._guest_host_fenced())

    def _guest_host_fenced(self) -> float:
        detection = self.guest_check_interval + self.guest_check_fall * max(
            self.guest_check_interval, self.guest_check_timeout
        )
        return detection + self.fence

    def network_reassigned(self) -> float:
        """Upper bound for a network to be rescheduled from its only DHCP agent, not counting the new server's start.
        Neutron reschedules after twice `agent_down`, and checks every half `agent_down`."""
        return 2 * self.agent_down + max(self.agent_down // 2, 1)

    def disk_failover(self) -> float:
        """Upper bound for a database or broker to fail over with its disk: Pacemaker moves the group, then the disk is
        promoted and mounted and the journal is replayed."""
        return self.fenced_failover() + self.disk_takeover

    def producer_failover(self) -> float:
        """Until DNS changes are published again: an etcd election, which renews all leases, the active producer's lease
        of 21 s, a standby's next attempt 3 s later, and an assumed 15 s for its start."""
        return 2 * self.etcd_election + 21 + 3 + 15

    def bus_failover(self) -> float:
        """Upper bound for queues to get new leaders after a broker goes silent. Erlang declares a peer down after 0.75
        to 1.25 tick times; the election is negligible beside that."""
        return 1.25 * self.rabbit_ticktime

    def osd_failover(self) -> float:
        """Like `block_failover`, after one OSD was killed on a live host: peers get "connection refused" by the next
        heartbeat and report it immediately."""
        return self.osd_heartbeat_interval + 2 * self.paxos_propose_interval


HEALTH_MAX_AGE_S = 2.0
"""Maximum age in seconds of a database member's last status (`services/galera/onhost/galera_member.py`)."""

METAL = Timers(
    corosync_token=2.5,
    corosync_consensus=3.0,
    election=1.0,
    fence=10,
    fence_timeout=60,
    address_takeover=1.0,
    monitor_interval=1,
    monitor_patience=2,
    check_interval=1,
    check_fast_interval=0.5,
    check_timeout=2,
    check_fall=3,
    check_rise=2,
    connect=1,
    api_check_interval=2,
    api_check_timeout=5,
    api_check_fall=3,
    api_prompt_timeout=1,
    evs_suspect=3,
    evs_inactive=8,
    evs_install=2,
    database_connect=3,
    database_read=10,
    rpc_response=30,
    rabbit_ticktime=15,
    # etcd shares its disk and cores with the database, and holds only locks and leases of 20 s or more.
    # Its defaults, 0.1 and 1 s, would cause needless elections.
    etcd_heartbeat=0.2,
    etcd_election=2,
    osd_heartbeat_interval=6,
    osd_heartbeat_grace=10,
    osd_mon_report_interval=2,
    mon_lease=5,
    mon_election_timeout=5,
    paxos_propose_interval=1,
    disk_takeover=30,
    vrrp_advert=1,
    guest_check_interval=1,
    guest_check_timeout=2,
    guest_check_fall=8,
    guest_start=60,
    switch_back=6,
    # A heartbeat that is lost with a controller delays the next one by `rpc_response`. No failover of guests or
    # routers waits for these.
    agent_report=30,
    agent_down=75,
    service_report=15,
    service_down=60,
    member_start=300,
)

_LAB_CHANGES: dict[str, object] = {
    # One second is too short on a shared machine: stalls of 850 ms got a healthy host fenced.
    "corosync_token": 1.5,
    "corosync_consensus": 1.8,
    "fence": 0.9,
    "fence_timeout": 20,
    "boot_grace": 300,
    "check_fast_interval": 0.3,
    "check_timeout": 1,
    "check_fall": 2,
    "connect": 0.5,
    "evs_suspect": 2,
    "evs_inactive": 5,
    "evs_install": 1,
    "rabbit_ticktime": 8,
    "osd_heartbeat_interval": 1,
    "osd_heartbeat_grace": 6,
    "osd_mon_report_interval": 1,
    "mon_lease": 2,
    "mon_election_timeout": 2,
    "paxos_propose_interval": 0.25,
    # Six consecutive failures, so that a stall of a second or two on a shared machine fences no host.
    "guest_check_timeout": 1,
    "guest_check_fall": 6,
    "guest_start": 45,
    "agent_report": 5,
    "agent_down": 15,
    "service_report": 5,
    "service_down": 20,
    # Generous: many hosts on few cores start three to four times slower when the machine is short of memory.
    "member_start": 600,
}
LAB = METAL.but(_LAB_CHANGES)
