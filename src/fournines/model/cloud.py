"""The resolved cloud: every host, service, daemon and endpoint, and what needs what. Plain frozen data.

Made by `fournines.model.resolve` from a Spec and the service catalogue; nothing here reads a file,
starts a process or knows a particular service.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any, Literal

from fournines.model.ports import Port
from fournines.model.profile import Profile, profile_of
from fournines.model.timers import Timers

Role = Literal["control", "network", "compute", "storage"]
ProviderKind = Literal["lab", "ssh"]


@dataclass(frozen=True, slots=True)
class Failover:
    """What it costs those who stand on a service that a member of it is lost, while enough of it live."""

    timer: str
    """The method of `Timers` that gives its upper bound in seconds."""
    of: Literal["active", "each"] = "active"
    """Whose loss costs that: the one that is active, or each member's."""
    killed: str | None = None
    """The same where only the member's daemons end, on a host that lives; empty: that costs nothing. None: as much."""
    fenced: bool = False
    """Nobody takes over before the power of the lost host is off."""


@dataclass(frozen=True, slots=True)
class Strategy:
    """How a service is kept available. A value that others read, never a branch on its name."""

    name: Literal["active-active", "active-backup", "quorum", "external"]
    supervisor: Literal["systemd", "pacemaker", "elsewhere"]
    reach: Literal["vip", "proxy", "members", "local", "address"]
    """Where clients connect: the VIP, a node-local proxy, the member list, their own host's member, somebody else's."""
    alive: Literal["any", "majority", "all-but-one", "elsewhere"]
    """How many members must live for the service to be served."""
    failover: Failover | None = None
    """What the loss of a member costs under it, whatever the service."""
    disk: bool = False
    """Its data lies on one disk that moves with it."""


@dataclass(frozen=True, slots=True)
class Needs:
    """One edge of the needs graph: a service stands on `target`."""

    target: str
    alive: Literal["any", "majority", "all-but-one", "all", "local", "one"] = "any"
    """How many of the target's members must live; `local` is the member on the same host, `one` a given member."""
    soft: bool = False
    """Without it the service is slower, not down; a soft need does not order the deployment unless `first`."""
    first: bool = False
    """Of a soft one: deployed before, for who starts without it loses time."""
    optional: bool = False
    """Counts only in a cloud that has the target."""
    changes: bool = False
    """Only who changes something stands on it: what is there is read, and runs on, without."""

    @property
    def orders(self) -> bool:
        """Whether the target is deployed before the service."""
        return self.first or not self.soft


@dataclass(frozen=True, slots=True)
class Spread:
    """What the members of a service may lose at a time."""

    domain: Literal["host", "rack"]
    """What counts as one loss, however many members it has."""
    spare: int
    """So many domains may be lost, and it is still served."""
    copies: int | None = None
    """So many members have a copy of any piece of data, or lead what a request passes, and only who wants those waits
    when one of them is lost; None: whoever is lost, everybody waits."""

    def domain_of(self, host: Host) -> str:
        """Name of the one that the host is in: by itself where it has no rack."""
        return host.rack or host.name if self.domain == "rack" else host.name


ALIVE = "/alive"
"""At which uWSGI says that it takes requests (`services/openstack/common/uwsgi.py`)."""


@dataclass(frozen=True, slots=True)
class Endpoint:
    """Where clients of a service connect through the VIP."""

    name: str
    """Unique in the cloud; a service's first has the service's own name."""
    port: int
    path: str = ""
    kind: str = ""
    """The catalogue's service type, such as `identity`; empty for what is not in the catalogue."""
    also: tuple[tuple[str, str], ...] = ()
    """(type, path) of what else the catalogue says of the same port, where it speaks several languages."""
    check: str = f"GET {ALIVE}"
    """What the load balancer asks, which needs no database: a slow database must not empty the rotation."""
    check_every_s: float | None = None
    """Where a check costs more than a request to an API, or next to nothing; None: as the timers have it."""
    public: bool = True
    """Clients of the cloud use it; else only its own hosts do."""
    published: int | None = None
    """Port on the VIP, where it is another than the daemons' own."""
    plain: int | None = None
    """Port on the VIP that sends clients of plain HTTP to TLS on 443, for what people open in a browser."""
    balance: str = "leastconn"
    """How the load balancer spreads requests, in HAProxy's words. By default to who has the fewest: one that hangs is
    given no second one while the first waits."""
    idle_s: float = 60
    """Seconds for which a request, or an open console, may be silent."""
    lasting: str = ""
    """How paths end whose requests last as long as their client is slow, such as uploads. They are given two thirds of
    the servers' threads at most: without the rest nobody else would be answered."""
    whole: bool = False
    """It reads a request before it knows who sends it, and nine clients that sent theirs byte by byte would hold all of
    its threads. It is given whole ones alone, and none of more than 14 kB with its headers."""
    http2: bool = True
    """Offered to clients."""
    keep_alive: bool = False
    """Whether a client's connection outlives an answer. A request on one that was kept is lost with the VIP's holder; a
    new connection waits for the next one."""

    @property
    def hashed(self) -> bool:
        """Whether the request decides who serves it, not the servers' load or turn."""
        return self.balance not in ("leastconn", "roundrobin")

    @property
    def vip_port(self) -> int:
        return self.published or self.port

    @property
    def vip_ports(self) -> tuple[int, ...]:
        """All that it listens on there."""
        return (self.vip_port,) if self.plain is None else (self.vip_port, self.plain)


@dataclass(frozen=True, slots=True)
class Network:
    name: str
    cidr: IPv4Network
    vip: IPv4Address | None
    gateway: IPv4Address | None
    mtu: int
    trunk: bool = False
    """Hosts are on it by links to two switches at least."""
    floating: tuple[IPv4Address, IPv4Address] | None = None
    """First and last address that routers and floating IPs may take; None: any that no host has."""


@dataclass(frozen=True, slots=True)
class Public:
    """How clients outside call the cloud."""

    name: str
    """A DNS name that leads to the VIP."""
    certificate: str | None
    """Where the operator keeps one for that name, with its key; None: the cloud's own authority signs it."""


@dataclass(frozen=True, slots=True)
class Bmc:
    """The Redfish endpoint that can cut a host's power."""

    address: str
    port: int
    system: str
    """Path of the system resource, such as `/redfish/v1/Systems/c1`."""
    username: str
    password_file: str | None
    """Where the operator keeps its password; None: the lab's own, in the state's secrets as `bmc`."""
    feeds: tuple[str, ...] | None = None
    """Power feeds that it hangs on itself; None: its host's."""
    switches: tuple[str, ...] | None = None
    """Switches through which it is reached; None: its host's."""
    verify: bool = True
    """Whether its certificate must be trusted."""


@dataclass(frozen=True, slots=True)
class Ssh:
    """How the SSH provider reaches a host."""

    address: str
    port: int
    user: str
    key: str | None
    """Path of the private key; None leaves the choice to ssh."""


@dataclass(frozen=True, slots=True)
class Disk:
    """One disk of a storage host."""

    name: str
    """Unique on its host, and stays with the disk."""
    path: str
    """On the host: a block device; in a lab a file."""
    serial: str | None
    """Of the drive; in a lab HOST-NAME."""
    db: str | None
    """A faster device on the host, for metadata and journal."""
    bytes: int | None = None
    """In a lab: what `path` is made with."""
    db_bytes: int | None = None
    """The same of `db`."""
    wipe: bool = False
    """The operator has said, by its serial number, that whatever it holds may be lost."""
    wipe_db: bool = False
    """The same of `db`, by its host and path: other disks' journals may lie beside it, or in it."""
    size: int | None = None
    """Bytes, as far as the spec says."""


@dataclass(frozen=True, slots=True)
class Host:
    name: str
    index: int
    """Position in the spec, from 1: Corosync's node id, and the order of preference among equals."""
    roles: frozenset[Role]
    rack: str | None
    zone: str
    feeds: tuple[str, ...]
    switches: tuple[str, ...]
    addresses: Mapping[str, IPv4Address]
    """Network name -> address."""
    bmc: Bmc | None
    ssh: Ssh | None
    disks: tuple[Disk, ...] = ()
    cores: int | None = None
    memory_gigabytes: int | None = None
    """As the cloud file states them, else as gathered from the host; None where no host was asked."""
    container: bool = False
    """It shares its kernel, so it cannot set kernel-wide sysctls, raise limits or make cgroups for guests."""

    @property
    def management(self) -> str:
        """Address on the management network, as text."""
        return str(self.addresses["management"])

    @property
    def for_guests(self) -> bool:
        """And for nothing else: no other host needs it."""
        return self.roles.isdisjoint(("control", "network", "storage"))


@dataclass(frozen=True, slots=True)
class Daemon:
    """One service running on one host."""

    service: str
    host: str

    @property
    def id(self) -> str:
        return f"{self.service}@{self.host}"


@dataclass(frozen=True, slots=True)
class Placement:
    """One service as this cloud has it: where it runs, how it is kept available, what it stands on."""

    name: str
    strategy: Strategy
    hosts: tuple[Host, ...]
    needs: tuple[Needs, ...]
    endpoints: tuple[Endpoint, ...]
    options: Mapping[str, object] = field(default_factory=dict[str, object])
    """The service's own keys of the spec, already validated by the service's `Options` model."""
    failover: Failover | None = None
    """What the loss of a member costs while enough live; None: nothing that a client sees."""
    built: bool = True
    """Otherwise nothing here can build it so: it can be checked and predicted."""
    tie_breaker: Host | None = None
    """Votes with its members, and serves nothing."""

    @property
    def daemons(self) -> tuple[Daemon, ...]:
        return tuple(Daemon(self.name, host.name) for host in self.hosts)


@dataclass(frozen=True, slots=True)
class Load:
    """What the cloud is to carry; None: the spec does not say."""

    guest_vcpus: int | None = None
    guest_memory_gigabytes: int | None = None
    stored_gigabytes: int | None = None
    """Before copies."""
    requests_at_once: int | None = None
    """That the busiest API serves at the same time at its worst."""


@dataclass(frozen=True, slots=True)
class Cloud:
    name: str
    region: str
    cell: str
    sla: float
    """Availability promised, as a fraction: 0.9999."""
    provider: ProviderKind
    networks: Mapping[str, Network]
    hosts: tuple[Host, ...]
    services: Mapping[str, Placement]
    """In deployment order: what is needed comes before what needs it."""
    load: Load = Load()
    rates: Mapping[str, Mapping[str, Any]] = field(default_factory=dict[str, "Mapping[str, Any]"])
    """Kind of part -> what the operator knows better of its failures; see `fournines.design.predict.rates`."""
    accept: Mapping[str, str] = field(default_factory=dict[str, str])
    """Code of a finding that the operator accepts -> why."""
    own_timers: Timers | None = None
    """With what the operator sets otherwise; None: nothing."""
    open_ports: tuple[Port, ...] = ()
    """Of programs that are the operator's, on every host."""
    public: Public | None = None
    """None: clients outside call it by the VIP."""
    ntp: tuple[str, ...] = ()
    """NTP servers; none: each host's NTP client keeps its own."""
    away: frozenset[str] = frozenset()
    """Names of hosts that are dead and left as they are: they belong to it, and nobody waits for them."""

    @property
    def vip(self) -> str:
        """The virtual address of the API, as text: on the management network today."""
        vip = self.networks["management"].vip
        if vip is None:
            raise LookupError("the management network has no vip; the loader refuses such a spec")
        return str(vip)

    @property
    def profile(self) -> Profile:
        return profile_of(self.provider)

    @property
    def timers(self) -> Timers:
        return self.own_timers or self.profile.timers

    @property
    def fidelity(self) -> Literal["container", "metal"]:
        shared_kernel = not self.profile.operator_hosts or any(host.container for host in self.hosts)
        return "container" if shared_kernel else "metal"

    def host(self, name: str) -> Host:
        """The host of that name. Raises KeyError."""
        for host in self.hosts:
            if host.name == name:
                return host
        raise KeyError(name)

    def with_hosts(self, changed: Iterable[Host]) -> Cloud:
        """The same cloud with these in place of its hosts of the same names, in its services too."""
        hosts = {host.name: host for host in (*self.hosts, *changed)}
        services = {
            name: replace(
                placement,
                hosts=tuple(hosts[host.name] for host in placement.hosts),
                tie_breaker=placement.tie_breaker and hosts[placement.tie_breaker.name],
            )
            for name, placement in self.services.items()
        }
        return replace(self, hosts=tuple(hosts.values()), services=services)

    def secret_files(self) -> list[Path]:
        """The operator's files that hold secrets: BMC passwords, and the public certificate with its key."""
        named = [host.bmc.password_file for host in self.hosts if host.bmc]
        named.append(self.public.certificate if self.public else None)
        return [Path(name).expanduser() for name in named if name]

    def having(self, role: Role) -> tuple[Host, ...]:
        """Hosts with that role, in the spec's order."""
        return tuple(host for host in self.hosts if role in host.roles)

    @property
    def endpoints(self) -> Mapping[str, Endpoint]:
        """Every endpoint by name, in deployment order."""
        return {each.name: each for placement in self.services.values() for each in placement.endpoints}

    def url(self, endpoint: str) -> str:
        """Of an endpoint, as the cloud's own daemons and `nines` call it. Raises KeyError."""
        return self._url(self.vip, endpoint)

    def public_url(self, endpoint: str) -> str:
        """Of an endpoint, as clients outside call it. Raises KeyError."""
        return self._url(self.public.name if self.public else self.vip, endpoint)

    def _url(self, name: str, endpoint: str) -> str:
        found = self.endpoints[endpoint]
        return f"https://{name}:{found.vip_port}{found.path}"
