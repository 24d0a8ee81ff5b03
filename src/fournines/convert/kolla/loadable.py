"""Options that name drivers, filters or plugins. A daemon fails at its start or first request on one that is gone."""

from __future__ import annotations

import re

from fournines.convert.draft import Draft
from fournines.convert.kolla.variables import split
from fournines.services.overrides import schema

_CLASS_OPTION = re.compile(r"(.*_)?(driver|class|classes|manager|handler)|available_filters|osapi_volume_extension")
_PLUGIN_GROUPS = {
    ("cinder", "DEFAULT", "scheduler_default_filters"): "cinder.scheduler.filters",
    ("cinder", "DEFAULT", "scheduler_default_weighers"): "cinder.scheduler.weights",
    ("keystone", "token", "provider"): "keystone.token.provider",
    ("neutron", "DEFAULT", "interface_driver"): "neutron.interface_drivers",
    ("neutron", "DEFAULT", "ipam_driver"): "neutron.ipam_drivers",
    ("neutron", "securitygroup", "firewall_driver"): "neutron.agent.firewall_drivers",
    ("neutron-l3", "agent", "extensions"): "neutron.agent.l3.extensions",
    ("neutron-openvswitch", "agent", "extensions"): "neutron.agent.l2.extensions",
    ("", "key_manager", "backend"): "castellan.drivers",
    ("", "oslo_messaging_notifications", "driver"): "oslo.messaging.notify.drivers",
}
"""(service, its project or any, section, option) -> the group of entry points in which a short name is looked up."""


def without_missing(draft: Draft, origin: str, service: str, section: str, key: str, texts: list[str]) -> list[str]:
    """The option's assignments without the names that Debian's packages cannot load, which are listed."""
    kept: list[str] = []
    for text in texts:
        names = split(text)
        missing = [name for name in names if _is_missing(service, section, key, name)]
        if not missing:
            kept.append(text)
            continue
        why = f"this release cannot load {', '.join(missing)}; look for a successor in its release notes"
        draft.dropped.append(f"{origin}: {why}")
        if rest := [name for name in names if name not in missing]:
            kept.append(",".join(rest))
    return kept


def _is_missing(service: str, section: str, key: str, name: str) -> bool:
    """False also where that is unknown, as for a vendor's own package."""
    if not re.fullmatch(r"[A-Za-z_][\w.-]*", name):
        return False
    code = schema.load("code")
    project = service.partition("-")[0]
    if (project, section, key) == ("nova", "filter_scheduler", "enabled_filters"):
        filters = code["classes"]["nova"]
        return not any(each.startswith("nova.scheduler.filters.") and each.endswith(f".{name}") for each in filters)
    if (project, key) == ("nova", "compute_driver"):
        name = f"nova.virt.{name}"
    package, dot, _ = name.partition(".")
    if dot:
        known = code["classes"].get(package)
        return bool(known and _CLASS_OPTION.fullmatch(key)) and name not in known
    groups = (_PLUGIN_GROUPS.get((each, section, key)) for each in (service, project, ""))
    group = f"keystone.{section}" if (project, key) == ("keystone", "driver") else ""
    plugins = code["plugins"].get(next(filter(None, groups), group))
    return plugins is not None and name not in plugins
