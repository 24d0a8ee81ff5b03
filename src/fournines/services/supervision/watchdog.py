"""Restarts a Nova or Cinder daemon that runs but has a stale heartbeat (`onhost/watchdog.py`).

systemd sees only a process, and health checks only a broker connection. cinder-volume can hang for good after two of
three controllers lose power; and if it starts before Ceph responds, it gives up after four attempts.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import services_in
from fournines.services.openstack.common.base import OpenStack
from fournines.services.pacemaker import managed
from fournines.services.protocols import Supervised
from fournines.services.render import periodic
from fournines.services.supervision import stale_heartbeats
from fournines.state import Vault

_NAME = "watchdog"
_PROGRAM = f"/usr/local/lib/fournines/{_NAME}.py"
_CONF = f"/etc/fournines/{_NAME}.json"
_GRACE_S = 180
"""How long a daemon is down, by `service_down`, before it is restarted."""


class Watchdog(Scheduled, Supervised):
    name = _NAME
    strategies = (LOCAL,)
    needs = (Needs("galera", "local", soft=True),)
    packages = ()
    log_units = (f"fournines-{_NAME}.service",)
    jobs = log_units
    leaves = ()
    stops_first = True

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Also on the controllers of cells."""
        return tuple(host for host in hosts if host.roles & {"control", "cell"})

    def health(self, cloud: Cloud, host: Host) -> Check:
        runs = 'systemctl is-active "$1.timer" && ! systemctl is-failed --quiet "$1.service"'
        return Command.shell(runs, "sh", f"fournines-{_NAME}", awaits="the watchdog's timer to be active")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        watched = {
            # Daemons that move register under the cloud's name, and are this host's if their units run here.
            name: {
                "units": service.log_units,
                "ages": stale_heartbeats.ages(*service.heartbeat, host.name if managed.moves(cloud, name) else None),
            }
            for name in sorted(cloud.services)
            if isinstance(service := services_in(cloud)[name], OpenStack) and any(service.heartbeat)
            if service.cell == host.cell
        }
        down = cloud.timers.service_down
        yield File(path=_PROGRAM, content=on_host(f"{_NAME}.py"))
        yield File(path=_CONF, content=json.dumps(watched, indent=1) + "\n")
        description = "Starts daemons again that hang"
        settings = [
            ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} {down + _GRACE_S} {down}"),
            ("StandardInput", f"file:{_CONF}"),
            ("Nice", "10"),
            ("LogLevelMax", "notice"),
        ]
        when, after = ("OnActiveSec=60", "OnUnitInactiveSec=60"), ("After", "mariadb.service")
        yield from periodic(f"fournines-{_NAME}", description, *when, needs=after, service=settings)
