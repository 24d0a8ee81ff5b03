"""The typed model of a cloud file, with ranges expanded.

The docstrings are the operator's reference: `nines schema` and docs/reference/cloud-file.md are generated from them.
Cross-field validation (an address inside its network, a declared rack) is in `checks`.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from ipaddress import IPv4Address, IPv4Network
from typing import Annotated, Any, Literal, cast

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Discriminator, Field

from fournines.model.columns import ClassName, Column
from fournines.model.spec.base import Model
from fournines.model.spec.bmc import Bmc
from fournines.model.spec.cells import FIRST, Cell, CellName
from fournines.model.spec.descriptions import Described
from fournines.model.spec.disks import MIN_DISK_GIGABYTES as MIN_DISK_GIGABYTES
from fournines.model.spec.disks import Disk
from fournines.model.spec.fields import (
    CloudName,
    DiskName,
    DnsDomain,
    DomainName,
    DomainNames,
    FindingCode,
    HostAddress,
    HostName,
    Machine,
    NetworkName,
    Path,
    Port,
    Reason,
    Roles,
    StrategyName,
    User,
    none_as_empty,
    percentage,
)
from fournines.model.spec.identity import FIRST_REGION, Identity
from fournines.model.spec.networks import Internal, Network, Public
from fournines.model.spec.overrides import HostService, Overrides
from fournines.model.spec.provider_networks import Device, PhysicalName, PhysicalNetwork, ProviderNetwork
from fournines.model.spec.rates import Rates
from fournines.model.spec.site import Site


class LabProvider(Model):
    """Hosts are containers on this machine. nines creates and removes them, with their networks and BMCs."""

    kind: Literal["lab"] = "lab"
    """`lab` selects this provider."""


class OpenPorts(Model):
    """Ports of your own programs on the hosts, such as a monitoring agent."""

    tcp: tuple[Port, ...] = ()
    """TCP ports to open, such as 10050 for a Zabbix agent."""
    udp: tuple[Port, ...] = ()
    """UDP ports to open, such as 161 for SNMP."""


class SshProvider(Model):
    """Hosts are your own Debian machines, reached over SSH."""

    kind: Literal["ssh"]
    """`ssh` selects this provider."""
    user: User = "root"
    """SSH user: root, or a user with passwordless sudo."""
    port: Port = 22
    """SSH port."""
    key: Path | None = None
    """SSH private key file on this machine. By default ssh uses its own configuration and agent."""
    sources: tuple[IPv4Network, ...] = ()
    """The only subnets besides the management network from which sshd is reachable, on any of a host's addresses.
    By default it is reachable from all but the external, public and provider networks, and not on those."""
    open: OpenPorts = OpenPorts()
    """Extra ports that the firewall opens to any source on every host's management address. All other ports that the
    cloud does not need are closed."""


class Rack(Model):
    """A failure domain: hosts that share power and switches and can fail together."""

    feeds: DomainNames = ()
    """Power feeds of the rack's hosts, from the top-level `feeds`."""
    switches: DomainNames = ()
    """Switches that the rack's hosts are cabled to, from the top-level `switches`."""
    zone: DomainName = "nova"
    """Availability zone of the rack's compute hosts."""


class HostSsh(Model):
    """Overrides of the provider's SSH settings for one host."""

    address: Machine | None = None
    """Address or DNS name to connect to. By default the host's management address."""
    port: Port | None = None
    """SSH port. By default `provider.port`."""
    user: User | None = None
    """SSH user. By default `provider.user`."""
    key: Path | None = None
    """SSH private key file on this machine. By default `provider.key`."""


class Host(Model):
    """One host, or several if its name has a range. Values may then have ranges of the same length, which expand in
    lockstep with the name."""

    roles: Roles
    """One or more of control, network, compute, storage and cell (a controller of one of `cells`). The roles decide
    which services run on the host."""
    networks: dict[NetworkName, HostAddress]
    """The host's IPv4 address on each of its networks. `management` is required."""
    devices: dict[PhysicalName, Device] = {}
    """The host's interface on each physical network, where it differs from the network's `device`."""
    domain: DnsDomain | None = None
    """The host's DNS domain; by default `site.domain`. It may also follow the name: cmp1.dc1.example.net."""
    cell: DomainName | None = None
    """The Nova cell of a host with the role cell or compute, from the top-level `cells`. By default the first cell."""
    rack: DomainName | None = None
    """The host's rack, from the top-level `racks`."""
    feeds: DomainNames | None = None
    """The host's power feeds. By default its rack's."""
    switches: DomainNames | None = None
    """Switches that the host is cabled to. By default its rack's."""
    disks: dict[DiskName, Annotated[Disk, BeforeValidator(none_as_empty)]] = {}
    """Disks for Ceph, by a name that you choose; required for the storage role and not allowed otherwise. The name
    identifies the OSD, so a replacement disk needs a new name."""
    bmc: Bmc | None = None
    """The host's BMC. Only with the ssh provider; a lab provides its own."""
    cores: Annotated[int, Field(ge=1, le=4096)] | None = None
    """Number of CPU cores, for capacity checks and default worker counts. Gathered from a real host if omitted."""
    memory_gigabytes: Annotated[int, Field(ge=1, le=65536)] | None = None
    """Memory in GiB, for capacity checks and default cache sizes. Gathered from a real host if omitted."""
    ssh: HostSsh | None = None
    """SSH settings for this host. Only with the ssh provider."""
    services: dict[str, Annotated[HostService, BeforeValidator(none_as_empty)]] = {}
    """What differs on this host from the top-level `services`, by service."""


class ServiceChoice(BaseModel):
    """The high-availability strategy and the options of one service."""

    model_config = ConfigDict(extra="allow", frozen=True, use_attribute_docstrings=True)

    strategy: StrategyName | None = None
    """High-availability strategy. Each service supports only some, and has a default."""

    @property
    def options(self) -> dict[str, object]:
        """Every other key, not yet validated: the service's own `Options` does that."""
        return dict(self.model_extra or {})


class Load(Model):
    """The expected workload, which `nines check` compares with the cloud's capacity."""

    guests: Annotated[int, Field(ge=0, le=10_000_000)] | None = None
    """Number of guests, which decides how long an evacuation takes. Default: one for every 4 of `guest_vcpus`, else
    for every 8 GiB of `guest_memory_gigabytes`, else 20 on each compute host, or 1 in a lab."""
    guest_vcpus: Annotated[int, Field(ge=0)] | None = None
    """Total vCPUs of all guests."""
    guest_memory_gigabytes: Annotated[int, Field(ge=0)] | None = None
    """Total memory of all guests, in GiB."""
    stored_gigabytes: Annotated[int, Field(ge=0)] | None = None
    """Data stored in Ceph, in GB, before replication."""
    requests_at_once: Annotated[int, Field(ge=0)] | None = None
    """Peak number of concurrent requests on the busiest API."""


_Budget = Annotated[float, Field(ge=0, le=86400, allow_inf_nan=False)]


class Spec(Model):
    """A cloud: its hosts, networks, failure domains and services."""

    model_config = ConfigDict(title="fournines cloud")

    name: CloudName
    """Name of the cloud, as in `--os-cloud NAME`: at most 16 lower-case letters, digits and hyphens."""
    sla: Annotated[float, Field(gt=0, lt=100, allow_inf_nan=False), AfterValidator(percentage)] = 99.99
    """Availability target (SLO), in per cent. Predictions and drill reports are compared with it."""
    region: DomainName = FIRST_REGION
    """Name of the Keystone region."""
    identity: Identity = Identity()
    """Shares one Keystone and one Horizon between several regions."""
    cell: DomainName = FIRST
    """Name of the first Nova cell, which uses the controllers' database and broker."""
    cells: dict[CellName, Annotated[Cell, BeforeValidator(none_as_empty)]] = {}
    """Further Nova cells by name. Each runs on its own hosts with the role cell."""
    provider: Annotated[LabProvider | SshProvider, Discriminator("kind")] = LabProvider()
    """Where the hosts are: `{kind: lab}` for containers on this machine, `{kind: ssh}` for your own machines."""
    feeds: DomainNames = ()
    """Names of the power feeds that racks, hosts and BMCs refer to."""
    switches: DomainNames = ()
    """Names of the switches that racks, hosts and BMCs refer to."""
    racks: dict[DomainName, Annotated[Rack, BeforeValidator(none_as_empty)]] = {}
    """Racks by name. A name may contain a range, such as r[1-3]."""
    networks: dict[NetworkName, Network]
    """Networks by name: management (required; APIs and cluster traffic), tunnel (tenant networks) and storage (Ceph),
    both by default on management; replication (between Ceph's OSDs), by default on storage; migration (of running
    guests), by default on management; external (routers and
    floating IPs); public (the public VIP)."""
    physical_networks: dict[PhysicalName, Annotated[PhysicalNetwork, BeforeValidator(none_as_empty)]] = {}
    """Interfaces without an address that carry provider networks or projects' VLANs, by name."""
    provider_networks: dict[DomainName, ProviderNetwork] = {}
    """Further external networks, and networks that guests attach to directly, by their name in Neutron."""
    internal: Internal | None = None
    """The name of the internal endpoints, and TLS behind the load balancer."""
    public: Public | None = None
    """Public DNS name and certificate of the APIs. By default clients use the VIP's address."""
    site: Site = Site()
    """Site infrastructure that the hosts use, such as NTP servers."""
    hosts: Annotated[dict[HostName, Host], Field(min_length=1)]
    """Hosts by hostname, in any letter case. A name may contain a range, such as c[1-3]."""
    services: dict[str, Annotated[ServiceChoice, BeforeValidator(none_as_empty)]] = {}
    """Strategy and options by service. A service that is not listed keeps its defaults; an optional service runs only
    if it is listed. OpenStack's services and Ceph also take the keys of `hosts.NAME.services.NAME`."""
    load: Load = Load()
    """The expected workload, for capacity checks."""
    rates: Rates = Rates()
    """Your own failure and repair rates, which override the defaults of `nines predict`."""
    timers: dict[str, object] = {}
    """Overrides of the failover timers. Labs and real hosts have different defaults. See `nines explain
    TIME-BUDGET`."""
    budgets: dict[ClassName, Annotated[dict[Column, _Budget], BeforeValidator(none_as_empty)]] = {}
    """Your own outage budgets in seconds, by fault class and kind of request: `controller-loss: {token: 10}`. The
    others keep their defaults. See `nines explain budgets`."""
    accept: dict[FindingCode, Reason] = {}
    """Accepted findings of `nines check`: the code, and your reason. An accepted error does not block `nines up`."""

    def gateway(self, network: str) -> IPv4Address | None:
        """The network's configured or default gateway. Raises KeyError."""
        declared = self.networks[cast("NetworkName", network)]
        if declared.gateway is None and self.provider.kind == "lab":
            return declared.cidr.network_address + 1
        return declared.gateway


ServiceModels = Mapping[str, tuple[type[BaseModel], tuple[str, ...]]]
"""Service -> the model of its options, and the names of the strategies that it supports."""


def json_schema(
    services: ServiceModels | None = None,
    timers: Mapping[str, Any] | None = None,
    host_keys: Mapping[str, Collection[str]] | None = None,
) -> dict[str, Any]:
    """The JSON Schema of a cloud file, for editors. `services` and `timers` restrict those sections to the given keys
    and describe them. `host_keys`: service -> the options and the keys of `Overrides` that a host may set."""
    schema: dict[str, Any] = {"$schema": "https://json-schema.org/draft/2020-12/schema", **Spec.model_json_schema()}
    host = schema["$defs"]["Host"]["properties"]
    # Editors complete the keys of `properties`, but not those of `propertyNames`.
    for networks in (schema["properties"]["networks"], host["networks"]):
        names = networks.pop("propertyNames")["enum"]
        networks["properties"] = dict.fromkeys(names, networks["additionalProperties"])
        networks |= {"additionalProperties": False, "required": ["management"]}
    budgets = schema["properties"]["budgets"]
    for level in (budgets["additionalProperties"], budgets):
        level["properties"] = dict.fromkeys(level.pop("propertyNames")["enum"], level["additionalProperties"])
        level["additionalProperties"] = False
    if timers is not None:
        schema["properties"]["timers"] |= {"properties": dict(timers), "additionalProperties": False}
    if services is None:
        return schema
    overrides = Overrides.model_json_schema()["properties"]
    entries: dict[str, Any] = {}
    host_entries: dict[str, Any] = {}
    for name, (options, strategies) in services.items():
        entry = options.model_json_schema(ref_template=f"#/$defs/{name}.{{model}}", schema_generator=Described)
        schema["$defs"] |= {f"{name}.{model}": found for model, found in entry.pop("$defs", {}).items()}
        strategy = {"enum": list(strategies), "description": "High-availability strategy; the first is the default."}
        own = entry.get("properties", {})
        per_host = {key: own[key] if key in own else overrides[key] for key in (host_keys or {}).get(name, ())}
        entries[name] = {**entry, "properties": {"strategy": strategy, **own, **per_host}}
        if per_host:
            host_entries[name] = {"type": "object", "properties": per_host, "additionalProperties": False}
    schema["properties"]["services"] |= {"properties": entries, "additionalProperties": False}
    host["services"] |= {"properties": host_entries, "additionalProperties": False}
    return schema
