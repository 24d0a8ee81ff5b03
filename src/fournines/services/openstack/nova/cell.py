"""The conductors and console proxies of a cell besides the first, on the cell's own database and broker.

They have no access to the API database or the controllers' broker, so a cell makes no up-calls.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from dataclasses import replace

from pydantic import PositiveInt

from fournines.model import cells
from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.ports import Serving
from fournines.model.protocols import ConfigError, PerCell, Validated
from fournines.model.resources import Resource
from fournines.model.steps import Check, Command, PreflightCheck, Step
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.programs import on_host
from fournines.services import Certificate, FactsByHost, Options, StatusLine
from fournines.services.galera.base import DatabaseFacts
from fournines.services.openstack.common import cell_access, database, oslo
from fournines.services.openstack.common.base import BUS, OpenStack, Worker
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.nova import cell_status, consoles, departures
from fournines.services.openstack.nova.service import (
    CONF,
    CONSOLE,
    CONSOLE_PROXY,
    MAX_CONSOLES,
    Nova,
    common_sections,
    proxy_options,
)
from fournines.services.protocols import Monitored, Networked
from fournines.services.sizing import sizes
from fournines.state import Vault

_CONSOLE_PORTS = 6100
DATABASE = Database.of("nova", conf=CONF, migrate="nova-manage db sync --local_cell")
"""Not the service's `database`, which would be one on the controllers. Their daily purge covers all cells."""


def online_migrations(cell: str) -> str:
    """A shell command for the user nova on a controller."""
    return shlex.join(("python3", "-Ic", on_host("nova_cell_migrations.py"), cell))


class NovaCellOptions(Options):
    conductor_workers: PositiveInt | None = None
    """nova-conductor processes on each cell controller. Default: 1 to 8, by its cores and memory; 1 in a lab."""


class NovaCell(OpenStack, PerCell, Validated, Monitored, Networked):
    """Facts: those of `cell_status.facts`."""

    name = "nova-cell"
    part_of = user = "nova"
    roles = ("cell",)
    per_cell = True
    strategies = (ACTIVE_ACTIVE,)
    # A conductor does not start without Placement.
    needs = (*database.NEEDS, BUS, Needs("placement", "any"))
    oslo = Nova.oslo
    packages = ("nova-conductor", "nova-consoleproxy")
    masked = Nova.masked
    options = NovaCellOptions
    settings: NovaCellOptions
    heartbeat = Nova.heartbeat
    log_units = ("nova-conductor.service", "nova-novncproxy.service")
    helpers = ("nova-novncproxy.service",)

    def cell_endpoints(self, cell: str, number: int) -> tuple[Endpoint, ...]:
        """A console's token is in its cell's database, so each cell has its own port on the VIP."""
        return (replace(CONSOLE, name=cells.name_in(CONSOLE.name, cell), published=_CONSOLE_PORTS + number),)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        for name in ("galera", "rabbitmq") if self.cell == next(iter(cloud.cells)) else ():
            if cloud.services[name].strategy.alive != "majority":
                text = f"services.{name}.strategy: a cloud with `cells` needs the strategy quorum; remove this key"
                yield ConfigError(("services", name, "strategy"), text)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        conductor = f"/usr/bin/nova-conductor --config-file={CONF}"
        yield Worker(unit="nova-conductor", command=conductor, processes=self._conductors(cloud))
        yield replace(CONSOLE_PROXY, listens=False)

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        """None: cell controllers run no Pacemaker."""
        return ()

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return MAX_CONSOLES

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        return (consoles.CERTIFICATE,)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        return (consoles.proxy_certificate(vault), *super().resources(cloud, host, vault))

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        common = common_sections(cloud, host, vault)
        return {
            CONF: {
                **common,
                "database": database.oslo_options(cloud, vault, self.user),
                "conductor": {"workers": self._conductors(cloud)},
                "vnc": {**proxy_options(host), **common["vnc"]},
                **oslo.messaging(cloud),
            }
        }

    def health(self, cloud: Cloud, host: Host) -> Check:
        return replace(oslo.broker_connected(cloud, self.log_units[:1]), units=self.log_units)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        own = cells.seen_from(cloud, self.cell)
        for step in database.steps(own, vault, DATABASE):
            yield replace(step, keep=step.keep and replace(step.keep, name="schema-nova-cell"))
        yield from cell_access.steps(own, vault, DATABASE)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        return departures.still_running(cloud, self.cell)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return cell_status.facts(cloud, host)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        yield from cell_status.status_lines(cloud, self.name, facts)
        members = [*map(DatabaseFacts, facts[cells.name_in("galera", self.cell)].values())]
        if any(facts[self.name].values()) or any(each.status == "Primary" for each in members):
            return
        voters = members or [*map(DatabaseFacts, facts[self.name].values())]
        if 2 * sum(each.unread for each in voters) >= len(voters):
            text = f"whether the cell {self.cell} serves is unknown: its controllers could not be read"
            yield StatusLine(text, trouble=True, code="NOVA-CELL-UNKNOWN")
        else:
            text = f"the cell {self.cell} is down: its guests cannot be changed or evacuated, and their lists fail"
            yield StatusLine(text, trouble=True, code="NOVA-CELL-DOWN")

    def _conductors(self, cloud: Cloud) -> int:
        return self.settings.conductor_workers or sizes(cloud, self.cell).workers
