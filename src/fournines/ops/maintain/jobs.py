"""Customers' long jobs on a controller, such as volume backups: they finish first, as before a daemon's restart."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from fournines.deploy.driver import StageDriver
from fournines.errors import HostError, WaitError
from fournines.model.cloud import Cloud
from fournines.model.steps import Disruption, Stage, Step
from fournines.ops.maintain import REASON, Duty
from fournines.ops.maintain.site import Site
from fournines.services import service_as, services_in
from fournines.services.openstack.common.base import OpenStack
from fournines.services.pacemaker.managed import moved_units
from fournines.services.protocols import PacemakerManaged


class Jobs(Duty):
    name = "jobs"
    # It has no mark of its own, so `--done` relies on that of control.
    after = ("control",)

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.having("control") if _declared(cloud, host.name))

    def drain(self, site: Site, host: str) -> Sequence[str]:
        return _wait(site, ((name, step) for name, each in _declared(site.cloud, host) for step in each.before))

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        for name, each in _declared(site.cloud, host):
            for step in each.after:
                _run(site, name, step)


class PacemakerJobs(Duty):
    """Standby stops the daemons that Pacemaker runs, so their jobs are awaited before it."""

    name = "pacemaker-jobs"
    after = ("compute", "network", "gateway")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.having("control") if self._waits(cloud, host.name))

    def drain(self, site: Site, host: str) -> Sequence[str]:
        return _wait(site, self._waits(site.cloud, host))

    def undrain(self, site: Site, host: str) -> None:
        """The waits change nothing."""

    def _waits(self, cloud: Cloud, host: str) -> list[tuple[str, Step]]:
        return [
            (name, each.before[-1])
            for name, each in _declared(cloud, host)
            if service_as(cloud, name, PacemakerManaged).supervised(cloud) or each.units[0] in moved_units(cloud, name)
        ]


def _declared(cloud: Cloud, host: str) -> list[tuple[str, Disruption]]:
    """With their services. Guests' jobs are part of the compute duty."""
    own = cloud.host(host)
    return [
        (name, each)
        for name, placement in cloud.services.items()
        if isinstance(service := services_in(cloud).get(name), OpenStack) and "control" in service.roles
        if own in placement.hosts
        for each in service.long_jobs(cloud, own, REASON)
    ]


def _wait(site: Site, steps: Iterable[tuple[str, Step]]) -> list[str]:
    left: list[str] = []
    for service, step in steps:
        try:
            _run(site, service, step)
        except (HostError, WaitError) as error:
            left.append(f"{error.message}; {error.remedy}")
    return left


def _run(site: Site, service: str, step: Step) -> None:
    StageDriver(Stage(name=service, after=(), parts=()), site.fleet, site.observer).run_step(step)
