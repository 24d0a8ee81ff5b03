"""What surrounds a restart of ovs-vswitchd: routers fail over first, and the next host waits until this one is back.

The steps about routers are advisory. No customer's router may stop an operation, and one that stays only pauses for the
restart itself (`onhost/openvswitch_flows.py`).
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command, Disruption, Step
from fournines.services.openstack.neutron import backend
from fournines.services.openstack.neutron.onhost.openvswitch_flows import CANARY_TABLE
from fournines.services.ovn import common

MONITOR_PORT = 9203
"""Of the uplink monitors of both backends."""
_WAIT = Command(argv=("true",))


def disruption(cloud: Cloud, host: Host, unit: str) -> Disruption:
    routing = cloud.services.get(backend.counterpart(cloud, "neutron-l3"))
    gateways = routing.hosts if routing and host in routing.hosts else ()
    peers = [each for each in gateways if each.name != host.name]
    impact = ["guests' traffic pauses briefly"] if "compute" in host.roles else []
    if gateways:
        impact.append("routers pause briefly as they fail over" if peers else "routers and floating IPs pause briefly")
    before, after = _handover(cloud, host, peers) if peers else ((), ())
    return Disruption(
        units=(unit,), impact="; ".join(impact), exclusive=True, before=before, after=(*after, *_forwards(cloud, host))
    )


def _forwards(cloud: Cloud, host: Host) -> Iterable[Step]:
    ovn = backend.uses_ovn(cloud)
    daemon = "ovn-controller" if ovn else "neutron-openvswitch-agent"

    def wait(awaits: str, table: int, *, advisory: bool) -> Step:
        return Step(
            name=f"wait for {awaits}",
            host=host.name,
            done=_command(awaits, "openvswitch_forwards.py", f"{daemon}.service", str(table)),
            run=_WAIT,
            timeout=cloud.timers.member_start,
            remedy=f"see nines logs {host.name} {backend.counterpart(cloud, 'neutron-openvswitch')}",
            advisory=advisory,
        )

    yield wait("the switch's flows", 0, advisory=False)
    if not ovn:
        # The agent may be stuck until a later stage of this operation repairs it.
        yield wait("Neutron's agent to reconnect", CANARY_TABLE, advisory=True)


def _handover(cloud: Cloud, host: Host, peers: list[Host]) -> tuple[tuple[Step], tuple[Step]]:
    """The steps before and after the restart."""
    if ovn := backend.uses_ovn(cloud):
        chassis = {common.chassis_name(each): each.management for each in peers}
        program = "ovn_handover.py", json.dumps(common.gateway_config(cloud, host, MONITOR_PORT) | {"peers": chassis})
    else:
        config = {"address": host.management, "others": [each.management for each in peers], "port": MONITOR_PORT}
        program = "l3_handover.py", json.dumps(config)
    before = Step(
        name="fail routers over",
        host=host.name,
        done=_command("routers to be active on other hosts", *program, "moved"),
        run=_command("", *program, "move", timeout=1800),
        timeout=5,
        retry_delays=(),
        advisory=True,
    )
    after = Step(
        name="restore standby routers",
        host=host.name,
        done=_command("standby routers to be ready", *program, "standing"),
        run=_command("", *program, "offer") if ovn else _WAIT,
        timeout=cloud.timers.member_start,
        advisory=True,
    )
    return (before,), (after,)


def _command(awaits: str, program: str, *arguments: str, timeout: float = 60) -> Command:
    return Command.piped(program, *arguments, awaits=awaits, timeout=timeout)
