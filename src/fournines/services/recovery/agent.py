"""Tells recovery what a host's daemons are working on (`onhost/recovery_agent.py`). It runs only when asked."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.ports import Port
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services.protocols import Networked, Supervised
from fournines.services.recovery.onhost.recovery_survey import PORT
from fournines.services.render import ini, unit
from fournines.state import Vault

_NAME = "fournines-recovery-agent"
_PROGRAM = "/usr/local/lib/fournines/recovery_agent.py"
_DESCRIPTION = "Requests that OpenStack's daemons are working on"


class RecoveryAgent(Networked, Supervised):
    name = "recovery-agent"
    roles = ("control", "cell", "compute")
    strategies = (LOCAL,)
    ports = (Port(PORT),)
    packages = ()
    log_units = (f"{_NAME}@*.service",)
    jobs = log_units
    leaves = ()

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        path = f"/etc/systemd/system/{_NAME}"
        yield File(path=_PROGRAM, content=on_host("recovery_agent.py"))
        service = [
            ("ExecStart", f"-/usr/bin/python3 -IS {_PROGRAM}"),
            ("StandardOutput", "socket"),
            ("StandardError", "journal"),
            ("SyslogLevel", "err"),
            ("LogLevelMax", "notice"),
        ]
        yield File(path=f"{path}@.service", content=unit(_DESCRIPTION, service=service, wanted_by=None))
        sections = {
            "Unit": {"Description": _DESCRIPTION},
            "Socket": {"ListenStream": f"{host.management}:{PORT}", "FreeBind": "yes", "Accept": "yes"},
            "Install": {"WantedBy": "sockets.target"},
        }
        yield File(path=f"{path}.socket", content=ini(sections))
        yield Unit(name=f"{_NAME}.socket", reads=(f"{path}.socket",))

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the recovery agent's socket", argv=("systemctl", "is-active", f"{_NAME}.socket"))
