"""Variables that choose and configure services."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from fournines.convert.draft import Draft
from fournines.convert.kolla.settings import Setting
from fournines.convert.kolla.variables import Variables
from fournines.model.protocols import FailsOver, Scheduled
from fournines.model.spec.placeholders import FILL_IN
from fournines.services import catalogue

_APIS = ("aodh", "barbican", "cinder", "designate", "glance", "heat", "keystone", "neutron", "octavia", "placement")
PROJECTS = (*_APIS, "masakari", "nova")
"""Those that take `config`."""
_OPTIONAL = ("ceilometer", "aodh", "designate", "heat", "masakari", "octavia")
_WORKERS = "openstack_service_workers"
_KEYS: dict[tuple[str, str], tuple[str, ...]] = {
    **{(project, "processes"): (f"{project}_api_workers", _WORKERS) for project in _APIS},
    ("heat", "engine_workers"): ("heat_engine_workers", _WORKERS),
    ("horizon", "processes"): ("horizon_wsgi_processes", _WORKERS),
    ("horizon", "threads"): ("horizon_wsgi_threads",),
    ("keystone", "token_expiration_seconds"): ("fernet_token_expiry",),
    ("neutron", "dhcp_agents_per_network"): ("dhcp_agents_per_network",),
    ("neutron", "max_l3_agents_per_router"): ("max_l3_agents_per_router",),
    ("neutron", "rpc_workers"): ("openstack_service_rpc_workers",),
    ("nova", "api_processes"): ("nova_api_workers", _WORKERS),
    ("nova", "conductor_workers"): ("nova_cell_conductor_workers", _WORKERS),
    ("nova", "metadata_processes"): ("nova_metadata_api_workers", _WORKERS),
    ("nova", "scheduler_workers"): ("nova_scheduler_workers", _WORKERS),
}
"""A service and its key -> the variables, of which the first that is set counts."""


def runs(draft: Draft, name: str, host: str | None = None) -> bool:
    """Whether the cloud runs the service: on that host, or on any."""
    service, hosts = catalogue()[name], draft.section("hosts")
    placed = any(role in service.roles for each in ([host] if host else hosts) for role in hosts[each]["roles"])
    return placed and Scheduled.of(service).wanted(draft.section("services"))


def convert(draft: Draft, variables: Variables) -> None:
    def put(service: str, key: str, variable: str, value: object) -> None:
        if value:
            draft.put(("services", service, key), value, variable)

    if (agent := variables.get("neutron_plugin_agent")) == "ovn":
        put("neutron", "backend", "neutron_plugin_agent", agent)
        name = "neutron_ovn_distributed_fip"
        draft.put(("services", "neutron", "distributed_floating_ips"), variables.flag(name), name)
    elif agent not in (None, "openvswitch"):
        draft.dropped.append("neutron_plugin_agent: nines deploys ML2 with Open vSwitch or OVN only")
    _optional(draft, variables, ovn=agent == "ovn")
    for (service, key), names in _KEYS.items():
        if runs(draft, service) and (name := next(filter(variables.get, names), None)):
            put(service, key, name, variables.get(name))
    name = "neutron_dnsmasq_dns_servers"
    put("neutron", "resolvers", name, variables.items(name, "network"))
    put("neutron", "dns_domain", "neutron_dns_domain", (variables.get("neutron_dns_domain") or "").rstrip("."))
    if runs(draft, "designate"):
        servers = [each.lower().rstrip(".") for each in variables.items("designate_ns_record")]
        put("designate", "name_servers", "designate_ns_record", servers)
    _virtualization(draft, variables)
    if not variables.flag("enable_mariadb", default=True):
        put("galera", "strategy", "enable_mariadb", "external")
        for key in ("address", "port", "user"):
            put("galera", key, f"database_{key}", variables.get(f"database_{key}"))
    if not variables.flag("enable_rabbitmq", default=True):
        put("rabbitmq", "strategy", "enable_rabbitmq", "external")
    if name := next(filter(variables.get, ("container_http_proxy", "docker_http_proxy")), None):
        proxy = variables.get(name) or ""
        draft.put(("site", "proxy"), FILL_IN if "@" in proxy else proxy, name)
        draft.differences.append(f"{name}: site.proxy is for apt alone")


def _optional(draft: Draft, variables: Variables, *, ovn: bool) -> None:
    if not variables.flag("enable_openstack_core", default=True):
        draft.dropped.append("enable_openstack_core: Keystone, Glance, Nova, Neutron and Horizon are always deployed")
    for name in _OPTIONAL:
        if not variables.flag(f"enable_{name}"):
            continue
        if name == "octavia":
            notes = draft.differences if ovn else draft.dropped
            notes.append("enable_octavia: nines deploys only its OVN provider, not amphorae")
        if name == "aodh" and not runs(draft, "ceilometer"):
            draft.dropped.append("enable_aodh: it needs Ceilometer")
        elif name == "masakari" and not variables.members("compute"):
            draft.dropped.append("enable_masakari: it needs compute hosts")
        elif name != "octavia" or ovn:
            draft.put(("services", name), {}, f"enable_{name}")


def _virtualization(draft: Draft, variables: Variables) -> None:
    name = "nova_compute_virt_type"
    kinds = {variables.on(host, name) for host in variables.members("compute")}
    if "qemu" in kinds:
        draft.put(("services", "nova-compute", "allow_emulation"), True, name)
        draft.differences.append(f"{name}: every host uses KVM if it can, and QEMU's emulation otherwise")
    if kinds - {None, "kvm", "qemu"}:
        draft.dropped.append(f"{name}: nines deploys KVM and QEMU only")


def settings(draft: Draft, variables: Variables, names: Mapping[str, str]) -> Iterator[Setting]:
    """The options that kolla-ansible's templates take from variables. Files under config/ override them."""
    for project in (each for each in PROJECTS if runs(draft, each)):
        name = next(filter(variables.get, (f"{project}_logging_debug", "openstack_logging_debug")), None)
        if name and variables.flag(name):
            yield Setting(name, project, None, "DEFAULT", "debug", "true")
    name = "neutron_tenant_network_types"
    if types := variables.get(name):
        yield Setting(name, "neutron", None, "ml2", "tenant_network_types", types)
    name = "nova_libvirt_cpu_mode"
    modes: dict[str | None, str | None] = {
        names[host]: variables.on(host, name) for host in variables.members("compute")
    }
    if len(distinct := {*modes.values()}) == 1:
        modes = {None: distinct.pop()}
    yield from (Setting(name, "nova-compute", host, "libvirt", "cpu_mode", it) for host, it in modes.items() if it)


def complete_external(draft: Draft) -> None:
    """Add placeholders for the options that the external services still lack."""
    for name, options in draft.section("services").items():
        if options.get("strategy") == "external":
            required = FailsOver.of(catalogue()[name]).external_options
            options |= {key: FILL_IN for key in required if key not in options}
            draft.to_fill.append(
                f"services.{name}: how to reach it, with credentials in files. Two clouds must not share pools, "
                "databases or queues: give this one its own while the old one runs"
            )
