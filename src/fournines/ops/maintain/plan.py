"""Decides from an inspection whether a host may enter maintenance. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.ops.facts import health_problems, members, unhealthy
from fournines.ops.maintain import Views
from fournines.ops.quorum import quorum


def refusal(
    cloud: Cloud, views: Views, present: Mapping[str, Collection[str]], host: str, batch: Collection[str] = ()
) -> NinesError | None:
    """The reason why the host cannot be drained, or None. `present` is the result of `in_maintenance`.

    All other hosts must be healthy. The host itself may be unhealthy, since maintenance is for that, but it must be
    reachable unless it is already in maintenance. `batch`: compute hosts that are drained along with it.
    """
    own = {host, *batch}
    if others := [name for name in present if name not in own]:
        return NinesError(
            f"{', '.join(others)} is in maintenance: one host at a time",
            f"nines maintain {others[0]} --done",
            code="MAINTAIN-IN-PROGRESS",
        )
    problems = [line for each in cloud.hosts if each.name not in own for line in unhealthy(views, cloud, each.name)]
    if problems:
        # Suggest removal only for pure compute hosts: other hosts vote or hold replicas.
        down = [
            each
            for each in health_problems(views, cloud)
            if not each.service and cloud.host(each.host).roles <= {"compute"}
        ]
        names = " and ".join(each.host for each in down if each.host != host)
        removal = f"; if {names} stays down: remove it from the cloud file, then nines apply" if names else ""
        return NinesError(
            f"cannot drain {host} while the cloud is not healthy: {'; '.join(problems)}",
            f"see nines status and fix that first{removal}",
            code="MAINTAIN-CLOUD-UNHEALTHY",
        )
    view = views.get(host)
    if host not in present and (view is None or not view.reachable):
        return NinesError(f"{host} is unreachable and cannot be drained", "see nines status", code="HOST-UNREACHABLE")
    if (lost := majorities(cloud, views, host)) and host not in present:
        return NinesError(
            f"quorum would be lost without {host}: {'; '.join(lost)}",
            "see nines status; or add hosts",
            code="MAINTAIN-NO-QUORUM",
        )
    return None


def majorities(cloud: Cloud, views: Views, host: str) -> list[str]:
    """The services that would lose quorum without this host, one line each."""
    lost: list[str] = []
    for name in cloud.services:
        found = quorum(cloud, views, name) if host in members(cloud, name) else None
        if found and not found.holds_with(found.serving - _serves(views, host, name)):
            lost.append(f"{name} ({found.detail}) needs more than half of {found.of} besides {host}")
    return lost


def _serves(views: Views, host: str, service: str) -> bool:
    """Whether the member on this host counts towards quorum. An unhealthy one does not."""
    view = views.get(host)
    member = view.services.get(service) if view else None
    return member is not None and (member.health is None or member.health.ok)
