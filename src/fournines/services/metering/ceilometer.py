"""Ceilometer's polling agents. Deployed only if the cloud file has `services: {ceilometer: {}}`.

Every controller polls all APIs for its own Prometheus, so there is no coordinator, broker or failover. Every compute
host polls its libvirt, and all replicas scrape it.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import replace

from pydantic import field_validator

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.columns import Letter
from fournines.model.ports import Port, Serving
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource
from fournines.model.steps import Check, Command, Http, Step
from fournines.model.strategies import LOCAL, SPREAD
from fournines.model.visible import Visible
from fournines.programs import on_host
from fournines.services import FactsByHost, Options, StatusLine
from fournines.services.facts import EMPTY, Facts
from fournines.services.metering import credentials
from fournines.services.openstack.common import admin_steps, database, oslo
from fournines.services.openstack.common.base import OpenStack, Worker
from fournines.services.openstack.common.oslo import Sections
from fournines.services.protocols import Monitored, Networked, Predicted
from fournines.state import Vault

INTERVALS = (30, 60, 120, 300, 600, 900)
"""`nines usage` finds the samples of these intervals only, so none may be removed."""
CENTRAL_PORT, COMPUTE_PORT = 9101, 9102
COMPUTE_KINDS = ("guests", "traffic")
_CENTRAL_KINDS = {
    "keystone": ("projects",),
    "cinder": ("volumes", "snapshots"),
    "glance": ("images",),
    "neutron": ("floating_ips",),
    "radosgw": ("objects",),
}
_PROGRAM = "/usr/local/lib/fournines/ceilometer_polling.py"


class CeilometerOptions(Options):
    interval_seconds: int = 300
    """Time between two polls, which is the resolution of `nines usage`: 30, 60, 120, 300, 600 or 900."""

    @field_validator("interval_seconds")
    @classmethod
    def _known(cls, seconds: int) -> int:
        if seconds not in INTERVALS:
            raise ValueError(f"choose from {', '.join(map(str, INTERVALS))}")
        return seconds


def interval(cloud: Cloud) -> int:
    """Seconds between two polls."""
    return CeilometerOptions.model_validate(cloud.services["ceilometer"].options).interval_seconds


def central_kinds(cloud: Cloud) -> tuple[str, ...]:
    """The kinds of resource that the controllers poll."""
    return tuple(kind for api, kinds in _CENTRAL_KINDS.items() if api in cloud.endpoints for kind in kinds)


class MeterFacts(Facts):
    failing: Mapping[str, str] = EMPTY
    """Kind of resource -> why its polls fail."""


class _Agent(OpenStack, Scheduled, Monitored, Networked):
    user = "ceilometer"
    by_default = False
    config_format = None
    oslo = ("ceilometer", "ceilometer-auth", "oslo.log")

    @abstractmethod
    def kinds(self, cloud: Cloud) -> tuple[str, ...]:
        """The kinds of resource that it polls."""

    @property
    def _conf(self) -> str:
        return f"/etc/ceilometer/fournines-{self.name}.conf"

    def _address(self, host: Host) -> str:
        (port,) = self.ports
        return f"{'127.0.0.1' if port.reach == 'host' else host.management}:{port.number}"

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(
            unit=self.log_units[0].removesuffix(".service"),
            command=f"/usr/bin/python3 {_PROGRAM} {self._conf} {interval(cloud)} {' '.join(self.kinds(cloud))}",
            program=File(path=_PROGRAM, content=on_host("ceilometer_polling.py")),
            notifies=False,
            listens=False,
            after=("libvirtd.service",) if "compute" in self.roles else (),
        )

    def _sections(self, host: Host) -> Sections:
        return {
            "DEFAULT": {"use_stderr": True, "host": host.name},
            "polling": {"prometheus_listen_addresses": self._address(host)},
        }

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        return ()

    def fault_class(self, unit: str) -> Letter:
        return "A"

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="the polling agent to respond", url=f"http://{self._address(host)}/", timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.get(f"http://{self._address(host)}/", "the last polls")

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        for kind in self.kinds(cloud):
            failing = {
                host: why
                for host, its in MeterFacts.by_host(facts[self.name]).items()
                if (why := its.failing.get(kind))
            }
            if failing:
                text = f"Ceilometer cannot poll {kind} on {', '.join(failing)}: {next(iter(failing.values()))}"
                yield StatusLine(text, trouble=True, code="METERING-POLL-FAILED")


class Ceilometer(_Agent, Predicted):
    name = "ceilometer"
    strategies = (SPREAD,)
    needs = (Needs("prometheus", "local"), *(Needs(api, optional=api != "keystone") for api in _CENTRAL_KINDS))
    ports = (Port(CENTRAL_PORT, reach="host"),)
    visible = (Visible("metering", "metering", "read", (Needs("ceilometer"),), before="alarms"),)
    packages = ("ceilometer-common",)
    options = CeilometerOptions
    log_units = ("ceilometer-central.service",)

    def kinds(self, cloud: Cloud) -> tuple[str, ...]:
        return central_kinds(cloud)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        timeout = min(60, interval(cloud) // 3)
        return {self._conf: {**self._sections(host), **credentials.sections(cloud, vault, self.name, timeout)}}

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        return credentials.with_session_options(super().resources(cloud, host, vault))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        roles = ("admin", "service", *(["ResellerAdmin"] if "objects" in self.kinds(cloud) else []))
        for user in vault.generations("keystone").valid(oslo.regional(cloud, self.name)):
            query = (
                "SELECT count(DISTINCT r.name) FROM keystone.local_user u"
                " JOIN keystone.assignment a ON a.actor_id = u.user_id JOIN keystone.role r ON r.id = a.role_id"
                f" WHERE u.domain_id = 'default' AND u.name = '{user}' AND r.name IN {roles!r}"
            )
            step = admin_steps.identity_step(
                cloud,
                vault,
                name=f"create the user {user}",
                done=database.sql(f"the user {user} and its roles", query, str(len(roles))),
                program="ceilometer_user.py",
                user=user,
                user_password=vault.password(oslo.account(user)),
                roles=roles,
            )
            yield replace(step, when="before")


class CeilometerCompute(_Agent):
    name = "ceilometer-compute"
    part_of = "ceilometer"
    roles = ("compute",)
    strategies = (LOCAL,)
    needs = (Needs("libvirt", "local"),)
    ports = (Port(COMPUTE_PORT),)
    packages = ("ceilometer-common", "python3-libvirt")
    log_units = ("ceilometer-compute.service",)

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return "ceilometer" in chosen

    def kinds(self, cloud: Cloud) -> tuple[str, ...]:
        return COMPUTE_KINDS

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        return {self._conf: self._sections(host)}
