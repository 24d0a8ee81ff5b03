"""DRBD 8.4, the version in Debian's kernel: synchronous replication of a failover disk between two controllers.

A primary that loses its peer suspends writes until a constraint keeps Pacemaker from promoting the peer, or the peer is
fenced. An outdated copy is therefore never promoted. After a split-brain, which takes an operator's override, DRBD
discards a side only if that side wrote nothing.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.managed import Managed, Operation, Primitive
from fournines.model.ports import Port
from fournines.model.resources import File, Resource
from fournines.model.steps import Command, OkToStop
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine
from fournines.services.failover.disk import FailoverDisk, disks_of
from fournines.services.render import template
from fournines.state import Vault

PACKAGES = ("drbd-utils", "kmod")
_FIRST_PORT = 7787
_FENCE_PEER = "/usr/local/lib/fournines/drbd-fence-peer"


def port(disk: FailoverDisk) -> Port:
    return Port(_FIRST_PORT + disk.number)


def resources(disk: FailoverDisk, vault: Vault) -> Iterable[Resource]:
    # Debian's file would report each new host to LINBIT.
    yield File(path="/etc/drbd.d/global_common.conf", content="global {\n    usage-count no;\n}\n")
    yield File(path=_FENCE_PEER, content=on_host("drbd_fence_peer.sh"), mode=0o755)
    secret = vault.password(f"drbd {disk.service}")
    content = template("drbd.res.j2", disk=disk, port=port(disk).number, secret=secret, fence_peer=_FENCE_PEER)
    yield File.private(f"/etc/drbd.d/{disk.service}.res", content)


def clone(disk: FailoverDisk) -> Managed:
    operations = (
        Operation("monitor", 120, 19, "Promoted"),
        Operation("monitor", 120, 21, "Unpromoted"),
        *(Operation(name, 240) for name in ("start", "promote", "demote", "notify", "stop")),
    )
    name = f"{disk.service}-drbd"
    member = Primitive(
        name=name, agent="ocf:linbit:drbd", parameters={"drbd_resource": disk.service}, operations=operations
    )
    meta = {"promotable": "true", "promoted-max": "1", "clone-max": "2", "notify": "true"}
    return Managed(name=f"{name}-clone", members=(member,), kind="clone", meta=meta)


def with_facts(disk: FailoverDisk, facts: Command) -> Command:
    """The service's facts command, which now also reports `drbd`; see `onhost/drbd_facts.py`."""
    if not disk.replicated:
        return facts
    return Command.python(
        "drbd_facts.py", str(disk.number), *facts.argv, awaits=facts.awaits, stdin=facts.stdin, timeout=facts.timeout
    )


def peer_copies(cloud: Cloud, host: str) -> list[tuple[FailoverDisk, str]]:
    """Each disk that the host replicates, with the host that has the other copy."""
    own = (disk for disk in disks_of(cloud) if disk.replicated and any(each.name == host for each in disk.hosts))
    return [(disk, peer.name) for disk in own for peer in disk.hosts if peer.name != host]


def ok_to_stop(cloud: Cloud, host: str) -> OkToStop | None:
    """Requires that the other controller can take over every replicated disk."""
    if not (copies := peer_copies(cloud, host)):
        return None
    peer, minors = copies[0][1], (f"{disk.service}={disk.number}" for disk, _ in copies)
    return OkToStop(
        host=peer,
        check=Command.python("drbd_takeover.py", *minors, awaits=f"UpToDate DRBD copies on {peer}"),
        must=True,
    )


def status_lines(disk: FailoverDisk, said: FactsByHost) -> Iterable[StatusLine]:
    states = {host: facts["drbd"] for host, facts in said.items() if facts.get("drbd")}
    if alone := [host for host, state in states.items() if state["connection"] == "StandAlone"]:
        text = f"drbd: {disk.service} is StandAlone on {' and '.join(alone)}, as after a split-brain"
        yield StatusLine(text, trouble=True, code="DRBD-STANDALONE", subject=disk.service, hosts=tuple(alone))
    elif behind := [(host, state) for host, state in states.items() if state["disks"] != "UpToDate/UpToDate"]:
        host, state = behind[0]
        text = f"drbd: {disk.service} cannot fail over: {state['connection']}, {state['disks']} on {host}"
        yield StatusLine(text, trouble=True, code="DRBD-DEGRADED", subject=disk.service)
