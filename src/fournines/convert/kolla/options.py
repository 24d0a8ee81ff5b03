"""Puts oslo.config options into the draft: under a key of their own if they have one, else under `config`."""

from __future__ import annotations

import re

from fournines.convert.draft import Draft, KeyPath
from fournines.convert.kolla.settings import PATH, Setting
from fournines.convert.kolla.variables import split
from fournines.design.checks.overrides import is_wiring

_DERIVED = {
    "nines connects the services itself": (
        r".*\.(transport_url|(slave_)?connection|memcached?_servers|auth_url|www_authenticate_uri|backend_url|my_ip"
        r"|bind_(host|port)|\w+_listen(_port)?|local_ip|ovn_[ns]b_connection|ovsdb_connection|(glance_)?api_servers)"
        r"|(service_user|nova|neutron|placement|cinder|trustee)\.(username|password)"
    ),
    "nines chooses Neutron's drivers, and derives this from the networks of the cloud file": (
        r"DEFAULT\.(core_plugin|service_plugins|global_physnet_mtu)|ovs\.bridge_mappings|agent\.tunnel_types"
        r"|ml2\.(\w+_drivers|tenant_network_types|path_mtu|physical_network_mtus)|ml2_type_(flat|vlan)\..*"
    ),
    "nines derives this from services.ceph and services.cinder.backends": (
        r"DEFAULT\.(enabled_backends|backup_ceph_(conf|user|pool))|libvirt\.(images_rbd_(pool|ceph_conf)"
        r"|rbd_user|rbd_secret_uuid)|glance_store\.(default_backend|default_store|stores|rbd_store_\w+)"
    ),
}
"""Reason -> the options, as SECTION.OPTION, whose values only fit the old cloud."""
_RESOURCES = re.compile(r"default_(volume_type|floating_pool|availability_zone|schedule_zone)|\w*(project|user)_id")
_KEYS: dict[tuple[str, str, str], KeyPath] = {
    ("nova-compute", "DEFAULT", "cpu_allocation_ratio"): ("cpu_allocation_ratio",),
    ("nova-compute", "DEFAULT", "ram_allocation_ratio"): ("ram_allocation_ratio",),
    ("nova-compute", "DEFAULT", "reserved_host_memory_mb"): ("reserved_memory_megabytes",),
    ("nova-compute", "DEFAULT", "resize_confirm_window"): ("resize_confirm_seconds",),
    ("nova-compute", "compute", "cpu_dedicated_set"): ("dedicated_cpus",),
    ("nova-compute", "compute", "cpu_shared_set"): ("shared_cpus",),
    ("keystone", "security_compliance", "lockout_failure_attempts"): ("lockout", "attempts"),
    ("keystone", "security_compliance", "lockout_duration"): ("lockout", "seconds"),
    ("keystone", "token", "expiration"): ("token_expiration_seconds",),
    ("heat", "DEFAULT", "num_engine_workers"): ("engine_workers",),
    ("cinder", "DEFAULT", "osapi_volume_workers"): ("processes",),
    ("glance", "DEFAULT", "workers"): ("processes",),
    ("neutron", "DEFAULT", "api_workers"): ("processes",),
    ("neutron", "DEFAULT", "rpc_workers"): ("rpc_workers",),
    ("neutron", "DEFAULT", "rpc_state_report_workers"): ("rpc_state_report_workers",),
    ("neutron", "DEFAULT", "dhcp_agents_per_network"): ("dhcp_agents_per_network",),
    ("neutron", "DEFAULT", "max_l3_agents_per_router"): ("max_l3_agents_per_router",),
    ("nova", "DEFAULT", "osapi_compute_workers"): ("api_processes",),
    ("nova", "DEFAULT", "metadata_workers"): ("metadata_processes",),
    ("nova", "conductor", "workers"): ("conductor_workers",),
    ("nova", "scheduler", "workers"): ("scheduler_workers",),
}
"""A service's option -> the key path in its entry."""
_CPU = ("cpu_mode", "cpu_models")


def place(draft: Draft, settings: list[Setting]) -> None:
    reached = {(each.origin, each.service) for each in settings}
    cpu: list[Setting] = []
    for each in settings:
        name = f"{each.section}.{each.key}"
        compute = each.section == "libvirt" or ("nova-compute", each.section, each.key) in _KEYS
        if is_wiring(each.section, each.key):
            draft.dropped.append(f"{each.origin}: nines connects the services itself")
        elif why := next((why for why, pattern in _DERIVED.items() if re.fullmatch(pattern, name)), None):
            draft.dropped.append(f"{each.origin}: {why}")
        elif compute and each.service != "nova-compute":
            if (each.origin, "nova-compute") not in reached:
                draft.dropped.append(f"{each.origin}: it is for nova-compute, which does not read this file")
        elif compute and each.key in _CPU:
            cpu.append(each)
        # nova-compute inherits from nova, so one of the two is enough.
        elif compute or each.service != "nova-compute" or (each.origin, "nova") not in reached:
            _place(draft, each)
    _cpu_models(draft, cpu)


def put(draft: Draft, path: KeyPath, setting: Setting) -> None:
    """Puts the value at that key, with a note if it needs the operator."""
    draft.put(path, setting.value, setting.origin)
    if isinstance(setting.value, dict):
        draft.remarks[setting.origin] = f"a file with the secret of {setting.origin}"
    elif PATH.search(str(setting.value)):
        draft.remarks[setting.origin] = f"on the hosts, the path of {setting.origin}: it was one in a container"
    elif _RESOURCES.fullmatch(setting.key):
        draft.remarks[setting.origin] = f"in the new cloud, what {setting.origin} refers to"
    elif setting.renamed:
        draft.remarks[setting.origin] = f"verify {setting.origin}: it is now [{setting.section}] {setting.key}"


def _entry(service: str, host: str | None) -> KeyPath:
    return ("hosts", host, "services", service) if host else ("services", service)


def _place(draft: Draft, setting: Setting) -> None:
    match setting.service, setting.host, setting.section, setting.key, setting.value:
        case "neutron", None, "DEFAULT", "dns_domain", str(domain):
            draft.put(("services", "neutron", "dns_domain"), domain.rstrip("."), setting.origin)
        case ("neutron-dhcp", None, "DEFAULT", "dnsmasq_dns_servers", str(servers)):
            draft.put(("services", "neutron", "resolvers"), split(servers), setting.origin)
        case service, host, section, key, _:
            put(draft, (*_entry(service, host), *_KEYS.get((service, section, key), ("config", section, key))), setting)


def _cpu_models(draft: Draft, settings: list[Setting]) -> None:
    """`cpu_model` stands for two options, which different files may set."""
    scopes: dict[str | None, dict[str, Setting]] = {None: {}}
    for each in settings:
        if each.host:
            scopes.setdefault(each.host, dict(scopes[None]))
        for host in [each.host] if each.host else scopes:
            scopes[host][each.key] = each
    used: set[str] = set()
    for host, own in scopes.items():
        mode, models = (own.get(key) for key in _CPU)
        chosen = mode if mode and mode.value != "custom" else models
        if chosen and (host is None or own != scopes[None]):
            for each in dict.fromkeys((chosen.origin, (mode or chosen).origin)):
                draft.put((*_entry("nova-compute", host), "cpu_model"), chosen.value, each)
                used.add(each)
    why = "overridden, or without its partner: cpu_models and cpu_mode = custom need each other"
    draft.dropped += [f"{each.origin}: {why}" for each in settings if each.origin not in used]
