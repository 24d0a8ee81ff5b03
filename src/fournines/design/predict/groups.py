"""The common-cause groups of hosts."""

from __future__ import annotations

from collections.abc import Mapping

from fournines.model.cloud import Cloud


def host_groups(cloud: Cloud) -> Mapping[str, frozenset[str]]:
    """Group, such as `compute hosts` -> its hosts.

    The hosts of a role are a group, whatever other roles some of them have. A role whose hosts all lie in another's
    group gets none of its own: that would count their common cause twice.
    """
    roles: dict[frozenset[str], list[str]] = {}
    for role in sorted({role for host in cloud.hosts for role in host.roles}):
        roles.setdefault(frozenset(host.name for host in cloud.hosts if role in host.roles), []).append(role)
    return {
        f"{' and '.join(names)} hosts": hosts
        for hosts, names in roles.items()
        if len(hosts) > 1 and not any(hosts < other for other in roles)
    }
