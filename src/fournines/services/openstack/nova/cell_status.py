"""What one cell's database tells `nines status` about Nova's services and guests."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model import cells
from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Command
from fournines.services import FactsByHost, StatusLine
from fournines.services.facts import EMPTY, Facts
from fournines.services.instance_ha.onhost.instance_ha_rule import MAINTAINED
from fournines.services.openstack.common import database, removed_hosts
from fournines.services.supervision import stale_heartbeats

PAUSED = 3
"""The `power_state` of a guest that the hypervisor has paused."""
HEARTBEAT = ("nova.services", "last_seen_up")
_DRAINED = "SELECT host, COALESCE(disabled_reason, '') FROM nova.services WHERE topic = 'conductor' AND NOT deleted"


class CellFacts(Facts):
    disabled: Mapping[str, str] = EMPTY
    """Compute host -> the reason given."""
    errors: Mapping[str, int] = EMPTY
    """Host -> the number of its guests in ERROR."""
    paused: Mapping[str, int] = EMPTY
    """The same for guests that the hypervisor has paused."""
    stranded: Mapping[str, int] = EMPTY
    """The same for all guests of a host that is not in the cloud file."""


def facts(cloud: Cloud, host: Host) -> Command | None:
    """Nova's facts in the host's cell. A cell controller adds `drained`: each conductor's `disabled_reason`."""
    return database.facts(
        "Nova's service list",
        cells.seen_from(cloud, host.cell),
        host,
        disabled="SELECT host, COALESCE(disabled_reason, '') FROM nova.services"
        " WHERE `binary` = 'nova-compute' AND disabled AND NOT deleted",
        silent=f"{stale_heartbeats.query(*HEARTBEAT, cloud.timers.service_down)} AND NOT deleted",
        errors="SELECT COALESCE(host, 'no host'), COUNT(*) FROM nova.instances"
        " WHERE vm_state = 'error' AND NOT deleted GROUP BY host",
        paused="SELECT host, COUNT(*) FROM nova.instances WHERE vm_state = 'active' AND task_state IS NULL"
        f" AND power_state = {PAUSED} AND NOT deleted GROUP BY host",
        stranded="SELECT host, COUNT(*) FROM nova.instances WHERE NOT deleted"
        f" AND host NOT IN ({removed_hosts.names(cloud, 'nova-compute')}) GROUP BY host",
        **({"drained": _DRAINED} if host.cell else {}),
    )


def status_lines(cloud: Cloud, service: str, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
    yield from stale_heartbeats.status_lines(service, facts, cloud.name)
    found = CellFacts(database.first_facts(facts[service]))
    for host, reason in sorted(found.disabled.items()):
        if not reason.startswith(MAINTAINED):
            text = f"nova: {host} is disabled and gets no new guests: {reason or 'no reason given'}"
            yield StatusLine(text, code="NOVA-COMPUTE-DISABLED")
    if errors := found.errors:
        where = ", ".join(f"{number} on {host}" for host, number in sorted(errors.items()))
        text = f"guests in error: {where}: openstack server list --all-projects --status ERROR"
        yield StatusLine(text, code="NOVA-GUESTS-ERROR")
    for host, number in sorted(found.paused.items()):
        guests = f"{number} guests on {host} were paused unexpectedly by the hypervisor"
        which = "openstack server list --all-projects --status ACTIVE --power-state paused"
        text = f"{guests}: {which}; `virsh domstate --reason ID` on the host shows why"
        yield StatusLine(text, code="NOVA-GUESTS-PAUSED")
    for host, number in sorted(found.stranded.items()):
        guests = f"{number} guests are on {host}, which is not a compute host in the cloud file, and cannot start"
        which = f"openstack server list --all-projects --host {host}"
        yield StatusLine(f"{guests}: move each with openstack server evacuate; {which}", code="NOVA-GUESTS-STRANDED")
