"""Lists the variables that the conversion has not used, each with a reason."""

from __future__ import annotations

import re

from fournines.convert.draft import Draft
from fournines.convert.kolla.inventory import Definition
from fournines.convert.kolla.services import runs
from fournines.convert.kolla.variables import Variables, is_true
from fournines.model.spec.unknown_services import OTHER_PROJECTS
from fournines.services import catalogue

_BUILT_IN = {
    *("cinder_backup", "hacluster", "keepalived", "loadbalancer", "neutron_agent_ha", "neutron_port_forwarding"),
    *("neutron_qos", "neutron_trunk", "nova_ssh"),
}
"""Besides the services of the catalogue: `enable_` flags for what every cloud has."""
_SERVICES = {"ovn": "ovn-db", "prometheus": "monitoring"}
"""Where a flag's name is not that of the service. The catalogue's `prometheus` stores meters."""
_DEPLOYMENT = re.compile(
    r"(ansible|docker|podman|container|keepalived|workaround)_|kolla_(base|container|install)|config_strategy"
    r"|openstack_tag|neutron_bridge_name"
)
_BY_HAND = {
    r"(enable_)?prometheus(_.*)?": "services.monitoring",
    r"(enable_)?gnocchi.*": "services.ceilometer",
    r"enable_central_logging|syslog_.*": "services.logs",
    r"enable_mariabackup|mariadb_backup_.*": "services.backup",
    r"(enable_)?ceph_rgw.*|enable_swift": "services.radosgw",
    r"enable_cinder_backend_.*|cinder_ceph_backends": "services.cinder.backends",
    r"enable_cells|nova_cell_name": "cells",
    r"multiple_regions_names|keystone_(internal|public|admin)_url": "identity",
    r"keystone_identity_(providers|mappings)|(enable_)?keystone_(enable_)?federation.*": "services.oidc",
    r"(external_)?ntp_.*": "site.ntp",
}
"""Variables -> their counterpart, which needs more than they say."""


def report(draft: Draft, variables: Variables) -> None:
    reasons: dict[str, set[str]] = {}
    for name, definition in variables.unused():
        if name in variables.looked_up:
            reason = "outranked by another definition or by kolla-ansible's default, or set only for other hosts"
            reasons.setdefault(reason, set()).add(f"{name} ({definition.source})")
        elif reason := _reason(draft, variables, name, definition):
            reasons.setdefault(reason, set()).add(name)
    draft.dropped.extend(f"{reason}: {', '.join(sorted(names))}" for reason, names in sorted(reasons.items()))
    if (variables.folder / "passwords.yml").exists():
        draft.dropped.append("passwords.yml: nines generates its own secrets")


def _reason(draft: Draft, variables: Variables, name: str, definition: Definition) -> str | None:
    """Why the variable is not carried over; None if the cloud already does what it says."""
    feature = name.removeprefix("enable_")
    if feature != name:
        service = _SERVICES.get(feature, feature)
        deployed = feature in _BUILT_IN or (service in catalogue() and runs(draft, service))
        value = variables.expand(str(definition.value), variables.members("control")[0])
        if value and is_true(value.text) == deployed:
            return None
        if deployed:
            return "always deployed, although switched off" if value else "always deployed, whatever the template gives"
    if key := next((key for pattern, key in _BY_HAND.items() if re.fullmatch(pattern, name)), None):
        return f"set up `{key}` yourself for"
    if feature != name and feature in OTHER_PROJECTS:
        return "OpenStack projects that nines does not deploy"
    if _DEPLOYMENT.match(name):
        return "settings of Ansible and the containers"
    if feature != name:
        return "features that the new cloud lacks; find out who uses them"
    return "variables that were not converted; set what the new cloud needs of them under `config`"
