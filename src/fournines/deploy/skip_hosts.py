"""`--without`: skip dead hosts in an apply. Among many compute hosts, one is always down."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Host, Role
from fournines.model.steps import Stage

_REQUIRED_ROLES: frozenset[Role] = frozenset({"control", "storage", "cell"})
"""These hosts hold quorum votes or replicas: with one down, restarting another may take the cloud down."""


def skippable(host: Host) -> bool:
    return host.roles.isdisjoint(_REQUIRED_ROLES)


def require_skippable(cloud: Cloud, names: Collection[str]) -> None:
    """Raise NinesError for a host that is unknown or cannot be skipped."""
    for name in names:
        host = next((each for each in cloud.hosts if each.name == name), None)
        if host is None:
            known = ", ".join(each.name for each in cloud.hosts)
            raise NinesError(f"no host {name} in this cloud", f"its hosts: {known}", code="HOST-UNKNOWN")
        if not skippable(host):
            roles = " and ".join(sorted(host.roles & _REQUIRED_ROLES))
            raise NinesError(
                f"cannot skip {name}, a {roles} host: while it is down, restarting another may take the cloud down",
                "repair it first, or remove it from the cloud file for good",
                code="DEPLOY-HOST-REQUIRED",
            )


def stages_without(stages: Collection[Stage], names: Collection[str]) -> tuple[Stage, ...]:
    """The stages without the parts and steps of these hosts."""
    return tuple(
        replace(
            stage,
            parts=tuple(part for part in stage.parts if part.host not in names),
            steps=tuple(step for step in stage.steps if step.host not in names),
        )
        for stage in stages
    )


def cloud_without(cloud: Cloud, names: Collection[str]) -> Cloud:
    """The cloud to verify after an apply that skipped these hosts."""
    return replace(
        cloud,
        hosts=tuple(host for host in cloud.hosts if host.name not in names),
        services={
            name: replace(each, hosts=tuple(host for host in each.hosts if host.name not in names))
            for name, each in cloud.services.items()
        },
    )
