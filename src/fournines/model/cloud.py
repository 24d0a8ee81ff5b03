"""The resolved cloud: every host, service, daemon, endpoint and dependency, as frozen data.

`fournines.model.resolve` builds it from a Spec and the service catalogue. Nothing here reads a file, starts a process
or knows a particular service.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any, Literal

from fournines.model.columns import Column, Letter, OwnBudgets
from fournines.model.derived import per_cloud
from fournines.model.disks import Disk
from fournines.model.endpoints import ALIVE as ALIVE
from fournines.model.endpoints import Endpoint as Endpoint
from fournines.model.keystone_pair import KeystonePair
from fournines.model.networks import FALLBACK, Network, PhysicalNetwork, ProviderNetwork, Public, PublicVip
from fournines.model.overrides import Overrides, files_in, texts_under
from fournines.model.ports import Port
from fournines.model.profile import Profile, profile_of
from fournines.model.site import Bmc, PackageSource
from fournines.model.timers import Timers

Role = Literal["control", "network", "compute", "storage", "cell"]
ProviderKind = Literal["lab", "ssh"]


@dataclass(frozen=True, slots=True)
class Failover:
    """The outage that a service's clients see when one member is lost and enough members survive."""

    timer: str
    """Name of the `Timers` method that gives the upper bound in seconds."""
    of: Literal["active", "each"] = "active"
    """Whether only the loss of the active member causes the outage, or the loss of any member."""
    killed: str | None = None
    """The method to use when the daemons die but the host stays up. Empty: no outage. None: the same as `timer`."""
    fenced: bool = False
    """Takeover waits until the lost host is fenced."""


@dataclass(frozen=True, slots=True)
class Strategy:
    """How a service is made highly available. Code reads the fields and never branches on the name."""

    name: Literal["active-active", "active-backup", "quorum", "anycast", "external"]
    supervisor: Literal["systemd", "pacemaker", "elsewhere"]
    reach: Literal["vip", "proxy", "members", "local", "address"]
    """Where clients connect: the VIP, a host-local proxy, the member list, the local member, or an external address."""
    alive: Literal["any", "majority", "all-but-one", "elsewhere"]
    """How many members must be up for the service to be available."""
    failover: Failover | None = None
    """The outage after losing a member. Overrides the service's own `failover`."""
    disk: bool = False
    """The data is on one disk that fails over with the service."""

    @property
    def moves(self) -> bool:
        """Pacemaker runs it on one host at a time."""
        return self.supervisor == "pacemaker" and self.failover is not None


@dataclass(frozen=True, slots=True)
class Needs:
    """One edge of the dependency graph: a service depends on `target`."""

    target: str
    alive: Literal["any", "majority", "all-but-one", "all", "local", "one"] = "any"
    """How many of the target's members must be up. `local`: the member on the same host; `one`: a specific member."""
    soft: bool = False
    """Without the target the service is slower, not down. A soft dependency orders the deployment only with `first`."""
    first: bool = False
    """Deploy a soft dependency first anyway, because starting without it is slow."""
    optional: bool = False
    """Applies only if the cloud has the target."""
    changes: bool = False
    """Only changes need the target: reads and existing resources work without it."""

    @property
    def orders(self) -> bool:
        """Whether the target is deployed before the service."""
        return self.first or not self.soft


@dataclass(frozen=True, slots=True)
class Spread:
    """How many failure domains a service can lose at once."""

    domain: Literal["host", "rack"]
    """The failure domain: it counts as one loss, however many members it holds."""
    spare: int
    """Number of domains that can be lost with the service still available."""
    copies: int | None = None
    """Number of members that hold a given piece of data or lead a given request's path. Losing a member delays only the
    requests that involve it. None: losing any member delays all requests."""

    def domain_of(self, host: Host) -> str:
        """Name of the host's failure domain. A host without a rack is its own domain."""
        return host.rack or host.name if self.domain == "rack" else host.name


@dataclass(frozen=True, slots=True)
class Ssh:
    """How the SSH provider reaches a host."""

    address: str
    port: int
    user: str
    key: str | None
    """Path of the private key; None leaves the choice to ssh."""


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
    """From the cloud file, else gathered from the host; None if neither is available."""
    container: bool = False
    """The host shares a kernel, so it cannot set kernel-wide sysctls, raise limits or create cgroups for guests."""
    domain: str | None = None
    """Its DNS domain. `name` never includes it."""
    cell: str | None = None
    """One of `Cloud.cells`; None in the first cell, and outside any."""
    virtual: bool = False
    """The host runs under a hypervisor."""
    cpu_flags: frozenset[str] = frozenset()
    """Those of /proc/cpuinfo; empty if unknown."""

    def __hash__(self) -> int:
        return hash(self.name)

    @property
    def management(self) -> str:
        """Address on the management network, as text."""
        return str(self.addresses["management"])

    @property
    def compute_only(self) -> bool:
        """Whether the host only runs guests, so that no other host depends on it."""
        return self.roles.isdisjoint(("control", "network", "storage", "cell"))


class _Hosts(tuple[Host, ...]):
    """Hosts with a membership test in constant time."""

    @cached_property
    def _members(self) -> frozenset[Host]:
        return frozenset(self)

    def __contains__(self, host: object) -> bool:
        return host in self._members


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
    """One service in this cloud: its hosts, HA strategy and dependencies."""

    name: str
    strategy: Strategy
    hosts: tuple[Host, ...]
    needs: tuple[Needs, ...]
    endpoints: tuple[Endpoint, ...]
    options: Mapping[str, object] = field(default_factory=dict[str, object])
    """The service's own keys of the spec, already validated by the service's `Options` model."""
    failover: Failover | None = None
    """The outage after losing one member; None: clients see none."""
    built: bool = True
    """False for a design that can be checked and predicted but not deployed."""
    tie_breaker: Host | None = None
    """An arbiter: it votes with the members but serves no requests."""
    missing: tuple[str, ...] = ()
    """Options that the strategy needs to be deployed, and that the cloud file lacks."""
    host_options: Mapping[str, Mapping[str, object]] = field(default_factory=dict[str, "Mapping[str, object]"])
    """Host -> the options that it sets for itself."""
    overrides: Mapping[str | None, Overrides] = field(default_factory=dict[str | None, Overrides])
    """Host -> its own `config` and `policy`; under None, those of the whole service."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "hosts", _Hosts(self.hosts))

    def options_on(self, host: Host) -> Mapping[str, object]:
        """The options of the member on that host."""
        return {**self.options, **self.host_options.get(host.name, {})}

    @property
    def daemons(self) -> tuple[Daemon, ...]:
        return tuple(Daemon(self.name, host.name) for host in self.hosts)


@dataclass(frozen=True, slots=True)
class Load:
    """The expected workload. A field is None if the cloud file omits it."""

    guest_vcpus: int | None = None
    guest_memory_gigabytes: int | None = None
    stored_gigabytes: int | None = None
    """Before replication."""
    requests_at_once: int | None = None
    """Peak concurrent requests on the busiest API."""
    guests: int | None = None


@dataclass(frozen=True, slots=True, weakref_slot=True)
class Cloud:
    name: str
    region: str
    cell: str
    sla: float
    """The availability SLO as a fraction, such as 0.9999."""
    provider: ProviderKind
    networks: Mapping[str, Network]
    hosts: tuple[Host, ...]
    services: Mapping[str, Placement]
    """In deployment order: dependencies first."""
    load: Load = Load()
    rates: Mapping[str, Mapping[str, Any]] = field(default_factory=dict[str, "Mapping[str, Any]"])
    """Component kind -> the operator's overrides of its failure rates; see `fournines.design.predict.rates`."""
    accept: Mapping[str, str] = field(default_factory=dict[str, str])
    """Code of an accepted finding -> the operator's reason."""
    budgets: OwnBudgets = field(default_factory=dict[Letter, "Mapping[Column, float]"], kw_only=True)
    """The operator's outage budgets; see `fournines.model.budgets.budget`."""
    own_timers: Timers | None = None
    """The profile's timers with the operator's overrides; None without overrides."""
    open_ports: tuple[Port, ...] = ()
    """Ports that the firewall opens on every host for the operator's own programs."""
    ssh_sources: tuple[IPv4Network, ...] = field(default=(), kw_only=True)
    """The only subnets besides the management network that reach sshd; if empty, all but the customers'."""
    public: Public | None = None
    """None: external clients use the VIP's address."""
    ntp: tuple[str, ...] = ()
    """NTP servers; if empty, each host keeps its NTP configuration."""
    away: frozenset[str] = frozenset()
    """Names of dead hosts that this run skips. They remain part of the cloud, but no step waits for them."""
    public_vips: tuple[PublicVip, ...] = ()
    """IPv4 first. Without an IPv4 one, the internal VIP also serves the public endpoints."""
    physical_networks: Mapping[str, PhysicalNetwork] = field(default_factory=dict[str, PhysicalNetwork])
    provider_networks: Mapping[str, ProviderNetwork] = field(default_factory=dict[str, ProviderNetwork])
    package_source: PackageSource = field(default_factory=PackageSource)
    source: bytes = field(default=b"", compare=False, repr=False)
    """The cloud file, for backups."""
    cells: Mapping[str, int] = field(default_factory=dict[str, int])
    """Name -> id of the cells besides `cell`; see `fournines.model.cells`."""
    identity: Cloud | None = None
    """The other region that runs this one's Keystone and Horizon; see `fournines.model.regions`."""
    regions: Mapping[str, str] = field(default_factory=dict[str, str])
    """Region -> cloud, for the other regions that use this cloud's Keystone and Horizon."""
    internal_name: str | None = None
    """The DNS name of the internal VIP, if it has one."""
    internal_tls: bool = False
    """TLS from HAProxy to other hosts' API servers, to the database, and to guests' consoles."""
    keystone_pair: KeystonePair | None = None
    """Set in all regions of a Keystone with a standby. `identity` and `regions` then follow the current primary."""

    @property
    def home(self) -> str:
        """The cloud whose file declares this one's Keystone, wherever that runs now."""
        return self.keystone_pair.home if self.keystone_pair else (self.identity or self).name

    @property
    def joined(self) -> bool:
        """Whether that is another cloud. This one's names in Keystone then include its region or its name."""
        return self.home != self.name

    def network(self, purpose: str) -> Network:
        """The network that carries this traffic: those in `FALLBACK` have defaults."""
        return self.networks[purpose] if purpose in self.networks else self.network(FALLBACK[purpose])

    @property
    def floating_network(self) -> ProviderNetwork | None:
        """The first external network, on which `nines` puts the routers that it creates."""
        return next((each for each in self.provider_networks.values() if each.external), None)

    @property
    def public_address(self) -> str:
        """The IPv4 address of the public endpoints."""
        return next((str(each.address) for each in self.public_vips if each.address.version == 4), self.vip)

    @property
    def vip(self) -> str:
        """The API's virtual IP address, on the management network."""
        vip = self.networks["management"].vip
        if vip is None:
            raise LookupError("the management network has no vip; the loader refuses such a spec")
        return str(vip)

    @property
    def anycast(self) -> bool:
        """Whether every fit controller announces the VIPs by BGP. Otherwise Pacemaker puts them on one."""
        return bool(self.networks["management"].anycast)

    @property
    def vip_names(self) -> tuple[str, ...]:
        """The internal VIP's address, and its name if it has one."""
        return (self.vip, self.internal_name) if self.internal_name else (self.vip,)

    @property
    def profile(self) -> Profile:
        return profile_of(self.provider)

    @property
    def timers(self) -> Timers:
        return self.own_timers or self.profile.timers

    @property
    @per_cloud
    def fidelity(self) -> Literal["container", "vm", "metal"]:
        """`vm` also beside containers, and `metal` only if every host is."""
        if self.profile.operator_hosts and any(host.virtual and not host.container for host in self.hosts):
            return "vm"
        return "container" if self.has_containers else "metal"

    @property
    def has_containers(self) -> bool:
        return not self.profile.operator_hosts or any(host.container for host in self.hosts)

    def host(self, name: str) -> Host:
        """The host of that name. Raises KeyError."""
        return self._by_name()[name]

    @per_cloud
    def _by_name(self) -> Mapping[str, Host]:
        return {host.name: host for host in self.hosts}

    def with_hosts(self, changed: Iterable[Host]) -> Cloud:
        """A copy in which these hosts replace those with the same names, also in every placement."""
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
        """The operator's files that hold secrets: BMC passwords, the public certificate, and services' options."""
        return [Path(name).expanduser() for name in self._files(("file", "password_file", "key_file"))]

    def named_files(self) -> list[str]:
        """All the operator's files that a deployment reads, except the SSH key, as the cloud file writes them."""
        named = self._files(("file", "password_file", "key_file", "ca_file", "recipients_file"))
        release = self.package_source.openstack
        return [*named, release.key_file] if release and release.key_file else named

    def _files(self, keys: Collection[str]) -> list[str]:
        named = [host.bmc.password_file for host in self.hosts if host.bmc]
        named.append(self.public.certificate if self.public else None)
        for placement in self.services.values():
            named += texts_under((placement.options, placement.host_options), keys)
            named += files_in([value for each in placement.overrides.values() for value in each.config.values()])
        return [name for name in dict.fromkeys(named) if name]

    @per_cloud
    def having(self, role: Role) -> tuple[Host, ...]:
        """Hosts with that role, in the spec's order."""
        return _Hosts(host for host in self.hosts if role in host.roles)

    @property
    @per_cloud
    def endpoints(self) -> Mapping[str, Endpoint]:
        """Every endpoint by name, in deployment order."""
        return {each.name: each for placement in self.services.values() for each in placement.endpoints}

    def url(self, endpoint: str) -> str:
        """An endpoint's internal URL, used by the cloud's daemons and by `nines`. Raises KeyError."""
        server = self._serving(endpoint)
        return server._url(server.internal_name or server.vip, endpoint)

    def public_url(self, endpoint: str) -> str:
        """An endpoint's URL for external clients. Raises KeyError."""
        server = self._serving(endpoint)
        return server._url(server.public.name if server.public else server.public_address, endpoint)

    def server_ports(self, endpoint: Endpoint) -> tuple[int, ...]:
        """The ports on which each of its servers takes requests."""
        return (endpoint.port, endpoint.tls_port) if self.internal_tls else (endpoint.port,)

    def server_url(self, host: Host, endpoint: str) -> str:
        """The root URL at which other controllers reach that host's own server of an endpoint. Raises KeyError."""
        found = self.endpoints[endpoint]
        scheme, port = ("https", found.tls_port) if self.internal_tls else ("http", found.port)
        return f"{scheme}://{host.management}:{port}"

    def _serving(self, endpoint: str) -> Cloud:
        """A service without endpoints here is that of the identity region."""
        shared = endpoint in self.services and endpoint not in self.endpoints
        return self.identity if self.identity and shared else self

    def _url(self, name: str, endpoint: str) -> str:
        found = self.endpoints[endpoint]
        return f"https://{name}:{found.vip_port}{found.path}"
