"""What an upgrade covers: OpenStack projects, and their packages and daemons on each host. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from fournines.deploy.package_source import upgraded
from fournines.model.cloud import Cloud
from fournines.model.resources import Package, Unit
from fournines.model.steps import HostPart, Stage
from fournines.services import Upgrade, catalogue
from fournines.services.openstack.common import database
from fournines.services.openstack.common.database import Database

_FIRST = ("keystone", "placement", "glance", "barbican", "cinder", "neutron", "nova")
"""Each before the projects that call it. Deployment order is not enough: it ignores soft dependencies."""


@dataclass(frozen=True, slots=True)
class Member:
    """One service of a project on one host."""

    stage: Stage
    part: HostPart

    @property
    def units(self) -> list[str]:
        """Its daemons, except those that Pacemaker runs."""
        declared = (each.name for each in self.part.resources if isinstance(each, Unit) and each.running)
        return [name for name in declared if name in catalogue()[self.stage.name].log_units]


@dataclass(frozen=True, slots=True)
class Project:
    name: str
    upgrade: Upgrade
    database: Database
    members: Mapping[str, Sequence[Member]]
    """By host, in the order of the upgrade: controllers first."""

    def packages(self, host: str) -> list[str]:
        """NAME/SUITE."""
        own = (each for member in self.members[host] for each in _own(member.part, self.upgrade))
        return sorted({f"{each.name}/{each.suite}" for each in own})


def projects(cloud: Cloud, stages: Sequence[Stage]) -> list[Project]:
    """All projects of the cloud, in the order of an upgrade."""
    hosts = [host.name for host in sorted(cloud.hosts, key=lambda it: ("control" not in it.roles, it.compute_only))]
    found: list[Project] = []
    for each in database.declared(cloud):
        if upgrade := catalogue()[each.service].upgrade:
            members: dict[str, list[Member]] = {host: [] for host in hosts}
            for stage in stages:
                for part in (part for part in stage.parts if _own(part, upgrade)):
                    members[part.host].append(Member(stage, part))
            found.append(Project(each.service, upgrade, each, {host: own for host, own in members.items() if own}))
    return sorted(found, key=lambda project: (*_FIRST, project.name).index(project.name))


def chosen(cloud: Cloud, every: Iterable[Project]) -> list[Project]:
    """Those that `site.openstack` covers."""
    return [project for project in every if project.name in upgraded(cloud)]


def batches(cloud: Cloud, hosts: Iterable[str]) -> list[list[str]]:
    """One host at a time; compute hosts after the first by tenths."""
    names = list(hosts)
    rest = [name for name in names if cloud.host(name).compute_only][1:]
    size = max(1, len(cloud.having("compute")) // 10)
    return [
        *([name] for name in names if name not in rest),
        *(rest[at : at + size] for at in range(0, len(rest), size)),
    ]


def _own(part: HostPart, upgrade: Upgrade) -> list[Package]:
    return [each for each in part.resources if isinstance(each, Package) and each.name.startswith(upgrade.packages)]
