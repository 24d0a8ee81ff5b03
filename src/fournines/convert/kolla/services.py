"""Variables that choose and configure services, and the list of those that have no counterpart."""

from __future__ import annotations

import re

from fournines.convert.draft import Draft
from fournines.convert.kolla.variables import Variables, is_true
from fournines.model.protocols import FailsOver, Scheduled
from fournines.model.spec.placeholders import FILL_IN
from fournines.model.spec.unknown_services import OTHER_PROJECTS
from fournines.services import catalogue

_BUILT_IN = {
    *("cinder_backup", "hacluster", "keepalived", "neutron_agent_ha", "neutron_port_forwarding", "neutron_qos"),
    *("neutron_trunk", "nova_ssh", "openstack_core"),
}
"""Besides the services of the catalogue: `enable_` flags for what every cloud has."""
_DEPLOYMENT = re.compile(
    r"(ansible|docker|podman|container|keepalived|workaround)_|kolla_(base|container|install)|config_strategy"
    r"|openstack_tag|neutron_bridge_name"
)


def has_external_ceph(variables: Variables) -> bool:
    flags = [variables.flag(f"{service}_backend_ceph") for service in ("glance", "cinder", "nova")]
    return any(flags)


def convert(draft: Draft, variables: Variables) -> None:
    def put(service: str, key: str, value: object) -> None:
        if value:
            draft.section("services", service)[key] = value

    for name, service in catalogue().items():
        if Scheduled.of(service).by_default or not variables.flag(f"enable_{name}"):
            continue
        if name == "octavia" and variables.get("neutron_plugin_agent") != "ovn":
            draft.dropped.append("enable_octavia: nines deploys only its OVN provider, not amphorae")
        else:
            draft.section("services", name)
    put("keystone", "token_expiration_seconds", variables.get("fernet_token_expiry"))
    put("neutron", "resolvers", re.findall(r"[^,\s]+", variables.get("neutron_dnsmasq_dns_servers") or ""))
    put("neutron", "dns_domain", (variables.get("neutron_dns_domain") or "").rstrip("."))
    put("nova-compute", "allow_emulation", variables.get("nova_compute_virt_type") == "qemu")
    if has_external_ceph(variables):
        draft.section("services", "ceph").update(_external_ceph(variables))
    if not variables.flag("enable_mariadb", default=True):
        put("galera", "strategy", "external")
        for key in ("address", "port", "user"):
            put("galera", key, variables.get(f"database_{key}"))
    if not variables.flag("enable_rabbitmq", default=True):
        put("rabbitmq", "strategy", "external")
    if (agent := variables.get("neutron_plugin_agent")) == "ovn":
        distributed = variables.flag("neutron_ovn_distributed_fip")
        draft.section("services", "neutron").update(backend=agent, distributed_floating_ips=distributed)
    elif agent not in (None, "openvswitch"):
        draft.dropped.append(f"neutron_plugin_agent: nines deploys ML2 with Open vSwitch or OVN, not {agent}")
    if proxy := variables.get("container_http_proxy") or variables.get("docker_http_proxy"):
        draft.section("site")["proxy"] = FILL_IN if "@" in proxy else proxy


def _external_ceph(variables: Variables) -> dict[str, object]:
    users = {
        user: ({"name": name} if name else {}) | {"key_file": FILL_IN}
        for user in ("glance", "cinder", "cinder-backup", "nova")
        if (name := variables.get(f"ceph_{user.replace('-', '_')}_user")) or user in ("glance", "cinder")
    }
    owners = {"images": "glance", "vms": "nova", "volumes": "cinder", "backups": "cinder_backup"}
    pools = {pool: name for pool, owner in owners.items() if (name := variables.get(f"ceph_{owner}_pool_name"))}
    found: dict[str, object] = {"strategy": "external", "fsid": FILL_IN, "monitors": FILL_IN, "users": users}
    return found | ({"pools": pools} if pools else {})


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


def report_unused(draft: Draft, variables: Variables) -> None:
    reasons: dict[str, list[str]] = {}
    for name, value in variables.unused().items():
        if reason := _reason(name, value):
            reasons.setdefault(reason, []).append(name)
    draft.dropped.extend(f"{reason}: {', '.join(names)}" for reason, names in sorted(reasons.items()))
    if (variables.folder / "passwords.yml").exists():
        draft.dropped.append("passwords.yml: nines generates its own secrets")


def _reason(name: str, value: object) -> str | None:
    """Why the variable is not carried over; None if the cloud already does what it says."""
    if name.startswith("enable_") and "{" not in str(value):
        feature = name.removeprefix("enable_")
        if feature in catalogue() or feature in _BUILT_IN:
            return None if is_true(value) else "always deployed, although switched off"
        if not is_true(value):
            return None
        if feature in OTHER_PROJECTS:
            return "OpenStack projects that nines does not deploy"
    return "settings of Ansible and the containers" if _DEPLOYMENT.match(name) else "variables without a counterpart"
