"""Hosts that an apply leaves as they are, because they are dead: of many compute hosts one always is."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Host, Role
from fournines.model.steps import Stage

_KEPT: frozenset[Role] = frozenset({"control", "storage"})
"""Of these, members vote or have copies: with one away, the restart of another may stop the cloud."""


def may_be_left(host: Host) -> bool:
    return host.roles.isdisjoint(_KEPT)


def refuse_unless_left(cloud: Cloud, names: Collection[str]) -> None:
    """Raises NinesError for a host that the cloud has not, or cannot do without."""
    for name in names:
        host = next((each for each in cloud.hosts if each.name == name), None)
        if host is None:
            raise NinesError(f"no host {name} in this cloud", f"there are: {', '.join(h.name for h in cloud.hosts)}")
        if not may_be_left(host):
            raise NinesError(
                f"{name} is for {' and '.join(sorted(host.roles & _KEPT))}: while it is away, the restart of another "
                "one may stop the cloud",
                "mend it first; for good, take it out of the cloud file",
            )


def stages_without(stages: Collection[Stage], names: Collection[str]) -> tuple[Stage, ...]:
    """The same, and nothing to be done on these hosts."""
    return tuple(
        replace(
            stage,
            parts=tuple(part for part in stage.parts if part.host not in names),
            steps=tuple(step for step in stage.steps if step.host not in names),
        )
        for stage in stages
    )


def cloud_without(cloud: Cloud, names: Collection[str]) -> Cloud:
    """What is left to be proved."""
    return replace(
        cloud,
        hosts=tuple(host for host in cloud.hosts if host.name not in names),
        services={
            name: replace(each, hosts=tuple(host for host in each.hosts if host.name not in names))
            for name, each in cloud.services.items()
        },
    )
