"""A small server on each compute host that reports running and crashed guests (`onhost/compute_agent.py`). It also
holds back nova-compute after a boot until no guest of the host is being evacuated."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import replace

from fournines.model.cloud import Cloud, Failover, Host, Needs, Spread
from fournines.model.ports import LivenessProbe, Port
from fournines.model.protocols import FailsOver
from fournines.model.resources import File, Resource
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services.facts import Facts
from fournines.services.protocols import Monitored, Networked, Replicated, Supervised
from fournines.services.render import daemon, restart_after, server_unit, unit
from fournines.state import Vault

PORT = 9201
ADMISSION = "compute-admission.service"
"""Becomes active when instance HA has admitted the host."""
SECRET = "compute admission"  # noqa: S105 - its name in the vault
_UNIT = "compute-agent.service"
_PROGRAM = "/usr/local/lib/fournines/compute_agent.py"
_CONF = "/etc/fournines/compute-agent.json"


class ComputeFacts(Facts):
    boot: str = ""
    admitted: bool = False
    running: Sequence[str] = ()
    """Guests' IDs, once for each QEMU process."""
    crashed: Sequence[str] = ()
    off: Sequence[str] = ()
    nova: float | None = None
    """The uptime of nova-compute in seconds."""


class ComputeAgent(FailsOver, Networked, Supervised, Monitored, Replicated):
    name = "compute-agent"
    part_of = "nova"
    roles = ("compute",)
    strategies = (LOCAL,)
    needs = (Needs("libvirt", "local"),)
    ports = (Port(PORT),)
    packages = ("python3-libvirt",)
    log_units = (_UNIT, ADMISSION)
    # Otherwise a hung agent would get a host with healthy guests fenced.
    liveness_probe = LivenessProbe(f"{{management}}:{PORT}", "HEAD / HTTP/1.0\r\n\r\n")
    # Affects only the guests of the failed host. A brief outage of the agent itself affects none.
    failover = Failover("guest_failover", of="each", killed="", fenced=True)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_PROGRAM, content=on_host("compute_agent.py"))
        config = {"address": str(host.management), "secret": vault.password(SECRET)}
        yield File.private(_CONF, json.dumps(config) + "\n")
        yield from daemon(_UNIT, _agent_unit(), _PROGRAM, _CONF)
        yield File(path=f"/etc/systemd/system/{ADMISSION}", content=_admission_unit())

    def spread(self, cloud: Cloud) -> Spread:
        """Each guest runs on one host, and any other can take it over."""
        return replace(super().spread(cloud), copies=1)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command.get(f"http://{host.management}:{PORT}/", "its compute agent to respond")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.get(f"http://{host.management}:{PORT}/", "its guests")


def _agent_unit() -> str:
    return server_unit(
        "What guests run on this host",
        ("ExecStart", f"/usr/bin/python3 {_PROGRAM} serve"),
        *restart_after("1"),
        # A host whose agent does not respond is fenced.
        ("OOMScoreAdjust", "-900"),
        ("Nice", "-5"),
        after="network.target libvirtd.service",
    )


def _admission_unit() -> str:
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
