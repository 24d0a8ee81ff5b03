"""A small server on each compute host: who runs there, who crashed; and the gate before Nova, which a host that was
fenced passes when its guests are no longer being started elsewhere (`onhost/compute_agent.py`)."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace

from fournines.model.cloud import Cloud, Failover, Host, Needs, Spread
from fournines.model.ports import Port, Pulse
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Service
from fournines.services.render import unit
from fournines.state import Vault

PORT = 9201
ADMISSION = "compute-admission.service"
"""Started when the cluster has admitted the host."""
SECRET = "compute admission"  # noqa: S105 - its name in the vault
_UNIT = "compute-agent.service"
_PROGRAM = "/usr/local/lib/fournines/compute_agent.py"
_CONF = "/etc/fournines/compute-agent.json"


class ComputeAgent(Service):
    """Facts: boot, admitted, running (ids of the guests that have a process there, each as often as it has one),
    crashed and off (ids), nova (seconds for which nova-compute has run)."""

    name = "compute-agent"
    part_of = "nova"
    roles = ("compute",)
    strategies = (LOCAL,)
    needs = (Needs("libvirt", "local"),)
    ports = (Port(PORT),)
    packages = ("python3-libvirt",)
    log_units = (_UNIT, ADMISSION)
    # Else a host is fenced, with all its guests well, because this alone hangs.
    pulse = Pulse(f"{{management}}:{PORT}", "HEAD / HTTP/1.0\r\n\r\n")
    # Of whoever has a guest there. The agent itself may be away for a moment, and guests run on.
    failover = Failover("guest_failover", of="each", killed="", fenced=True)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield Directory(path="/etc/fournines")
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=_PROGRAM, content=on_host("compute_agent.py"))
        config = {"address": str(host.management), "secret": vault.password(SECRET)}
        yield File(path=_CONF, content=json.dumps(config) + "\n", mode=0o600, secret=True)
        path = f"/etc/systemd/system/{_UNIT}"
        yield File(path=path, content=_serving())
        yield Unit(name=_UNIT, reads=(_PROGRAM, _CONF, path))
        yield File(path=f"/etc/systemd/system/{ADMISSION}", content=_waiting())

    def spread(self, cloud: Cloud) -> Spread:
        """Each guest is on one of them, and others take it over."""
        return replace(super().spread(cloud), copies=1)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="its agent to answer", argv=("python3", "-ISc", _ASK, str(host.management)))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="its guests", argv=("python3", "-ISc", _ASK, str(host.management)))


_ASK = f"""
import json, sys, urllib.request
print(json.dumps(json.load(urllib.request.urlopen(f"http://{{sys.argv[1]}}:{PORT}/", timeout=5))))
"""


def _serving() -> str:
    return unit(
        "What guests run on this host",
        unit=[("After", "network.target libvirtd.service"), ("StartLimitIntervalSec", "0")],
        service=[
            ("ExecStart", f"/usr/bin/python3 {_PROGRAM} serve"),
            ("Restart", "always"),
            ("RestartSec", "1"),
            # A host whose agent is silent is fenced.
            ("OOMScoreAdjust", "-900"),
            ("Nice", "-5"),
        ],
    )


def _waiting() -> str:
    return unit(
        "The cluster admits this host to run guests",
        unit=[("After", _UNIT)],
        service=[
            ("Type", "oneshot"),
            ("RemainAfterExit", "yes"),
            ("ExecStart", f"/usr/bin/python3 {_PROGRAM} wait"),
            ("TimeoutStartSec", "infinity"),
        ],
        wanted_by=None,
    )
