"""The common-cause failures of hosts, derived from what the hosts share.

All hosts share the machine room and the upkeep of their hardware, so hardware has one common cause. The hosts of a role
share its kernel modules, packages and workload, so the operating system has one for each role.

Invariant: a host's common causes depend only on its own roles, and grow with them. Groups are therefore never merged,
and a group of one host is not dropped: either would let a change to one host remove a cause from the others.
"""

from __future__ import annotations

from collections.abc import Mapping

from fournines.design.predict.parts import Part
from fournines.model.cloud import Cloud


def host_groups(cloud: Cloud) -> Mapping[str, frozenset[str]]:
    """Group, such as `compute hosts` -> the hosts with that role."""
    return {
        f"{role} hosts": frozenset(host.name for host in cloud.hosts if role in host.roles)
        for role in sorted({role for host in cloud.hosts for role in host.roles})
    }


def common_causes(cloud: Cloud) -> list[Part]:
    """The hardware's common cause, then each role's."""
    groups = [("hosts", frozenset(host.name for host in cloud.hosts), "hardware")]
    groups += [(group, hosts, "system") for group, hosts in host_groups(cloud).items()]
    return [
        Part(f"all {group} at once", "group", group, ("hosts",), of="host", hosts=hosts, rate=rate)
        for group, hosts, rate in groups
    ]
