"""Daily housekeeping jobs, such as purging soft-deleted rows."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.resources import File, Resource, Unit
from fournines.services.render import timer, unit

_UNITS = "/etc/systemd/system"


def daily(name: str, description: str, *, user: str, command: str) -> Iterable[Resource]:
    """A timer `name` and its service, which runs a shell command (without single quotes) as `user`.

    It runs on every controller. The jobs are idempotent, so they need no leader.
    """
    # systemd expands `$` and `%`.
    escaped = command.replace("$", "$$").replace("%", "%%")
    yield File(
        path=f"{_UNITS}/{name}.service",
        content=unit(
            description,
            unit=[("After", "network.target haproxy-local.service")],
            service=[
                ("Type", "oneshot"),
                ("User", user),
                ("ExecStart", f"/bin/sh -c '{escaped}'"),
                ("Nice", "19"),
            ],
            wanted_by=None,
        ),
    )
    yield File(
        path=f"{_UNITS}/{name}.timer",
        content=timer(description, "OnCalendar=daily", "RandomizedDelaySec=6h"),
    )
    yield Unit(name=f"{name}.timer", reads=(f"{_UNITS}/{name}.timer",))
