"""What an upgrade covers: OpenStack projects, and their packages and daemons on each host. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from fournines.deploy.package_source import upgraded
from fournines.model.cloud import Cloud
from fournines.model.protocols import Upgradable
from fournines.model.resources import Package
from fournines.model.steps import HostPart, Stage
from fournines.services import Upgrade, service_as
from fournines.services.openstack.common import database
from fournines.services.openstack.common.database import Database
from fournines.services.pacemaker import managed


@dataclass(frozen=True, slots=True)
class Member:
    """One service of a project on one host."""

    stage: Stage
    part: HostPart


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
        if upgrade := service_as(cloud, each.service, Upgradable).upgrade:
            members: dict[str, list[Member]] = {host: [] for host in hosts}
            for stage in stages:
                for part in (part for part in stage.parts if _own(part, upgrade)):
                    members[part.host].append(Member(stage, part))
            found.append(Project(each.service, upgrade, each, {host: own for host, own in members.items() if own}))
    return sorted(found, key=lambda project: project.upgrade.order)


def chosen(cloud: Cloud, every: Iterable[Project]) -> list[Project]:
    """Those that `site.openstack` covers."""
    return [project for project in every if project.name in upgraded(cloud)]


def outages(cloud: Cloud, every: Iterable[Project]) -> list[str]:
    """The projects whose API runs on one controller at a time. It is down while it moves or restarts."""
    return [project.name for project in every if managed.moves(cloud, project.name)]


def _own(part: HostPart, upgrade: Upgrade) -> list[Package]:
    return [each for each in part.resources if isinstance(each, Package) and each.name.startswith(upgrade.packages)]
