"""Restarts the OpenStack daemons that Pacemaker runs. `apply` only reloads them, which keeps their parent process."""

from __future__ import annotations

from fournines.events import Event
from fournines.model.steps import Command
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.services import catalogue
from fournines.services.openstack.common.base import OpenStack


def restart_moved(site: Site) -> None:
    """Raises HostError."""
    for name, placement in site.cloud.services.items():
        if isinstance(service := catalogue()[name], OpenStack) and placement.strategy.supervisor == "pacemaker":
            for unit in service.moved:
                site.observer(Event("change", name, f"restart {unit}"))
                argv = ("crm_resource", "--restart", "--resource", unit.removesuffix(".service"))
                site.run(placement.hosts[0].name, Command(awaits="", argv=argv, timeout=ANSWER_S))
