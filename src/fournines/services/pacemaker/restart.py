"""What must happen around a restart of Pacemaker, Corosync or HAProxy on a cluster node."""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command, Disruption, OkToStop, Step
from fournines.services.pacemaker import managed
from fournines.services.pacemaker.onhost.cib_transition import SETTLE_S

TIMEOUT_S = 2 * SETTLE_S + 120
"""For a program that waits for Pacemaker to settle. It gives up sooner, with the reason."""


def disruption(cloud: Cloud, host: Host, unit: str) -> Disruption:
    """A restart of a unit that takes the node out of the cluster."""
    if len(cloud.services["pacemaker"].hosts) == 1:
        return Disruption(units=(unit,), impact="outage: no API responds until the VIP is back", exclusive=True)
    moving = ", ".join(name for name in sorted(cloud.services) if managed.moves(cloud, name))
    drain = Step(
        name="put the Pacemaker node into standby",
        host=host.name,
        done=_command(host, "drained", "Pacemaker to move the node's resources"),
        run=_command(host, "drain"),
        retry_delays=(),
    )
    undrain = Step(
        name="take the Pacemaker node out of standby",
        host=host.name,
        done=_command(host, "undrained", "the node to rejoin the Pacemaker cluster"),
        run=_command(host, "undrain"),
    )
    impact = moving and f"API requests fail while these move to another controller: {moving}"
    return Disruption(units=(unit,), impact=impact, exclusive=True, before=(drain,), after=(undrain,))


def drainable(cloud: Cloud, host: Host) -> OkToStop | None:
    """Defers a restart whose drain would be refused, so that the apply goes on to start the other nodes."""
    if "pacemaker" not in cloud.services or len(cloud.services["pacemaker"].hosts) == 1:
        return None
    return OkToStop(host=host.name, check=_command(host, "drainable", "another online Pacemaker node"), must=True)


def move_vip(cloud: Cloud, host: Host) -> Step:
    """Advisory: if no other host can take the VIP, the restart may be what repairs the cloud."""
    # Every controller has the VIP on its loopback.
    elsewhere = """! ip -o address show to "$1" | grep -v '^[0-9]*: lo '"""
    return Step(
        name="move the VIP to another controller",
        host=host.name,
        done=Command.shell(elsewhere, "sh", cloud.vip, awaits="the VIP to leave the host"),
        run=_command(host, "move-vip"),
        timeout=15,
        advisory=True,
    )


def _command(host: Host, verb: str, awaits: str = "") -> Command:
    """Carries its program, so that it also works on a host that an earlier version has built."""
    return Command.python("pacemaker_drain.py", verb, host.name, awaits=awaits, timeout=30 if awaits else TIMEOUT_S)
