"""Restarts the OpenStack daemons that Pacemaker runs. `apply` only reloads some, which keeps their parent process."""

from __future__ import annotations

from fournines.events import Event
from fournines.model.steps import Command
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.services import catalogue
from fournines.services.openstack.common.base import OpenStack
from fournines.services.pacemaker import managed
from fournines.services.pacemaker.service import moved_units


def restart_moved(site: Site) -> None:
    """Those of Pacemaker's class `systemd`. Raises HostError."""
    for name, placement in site.cloud.services.items():
        for unit in moved_units(site.cloud, name) if isinstance(catalogue()[name], OpenStack) else ():
            site.observer(Event("change", name, f"restart {unit}"))
            argv = ("crm_resource", "--restart", "--resource", unit.removesuffix(".service"))
            site.run(placement.hosts[0].name, Command(awaits="", argv=argv, timeout=ANSWER_S))


def restart_supervised(site: Site, service: str, host: str) -> None:
    """Those of a service that run on this host through our agents. Raises HostError."""
    if units := managed.daemons(site.cloud, catalogue()[service]):
        site.observer(Event("change", service, f"restart {', '.join(units)}", host))
        timeout = site.cloud.timers.member_start + ANSWER_S
        site.run(host, Command(awaits="", argv=("systemctl", "try-restart", "--", *units), timeout=timeout))
