"""What must be done once a day on behalf of a service, such as removing rows that nobody needs any more."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.resources import File, Resource, Unit
from fournines.services.render import timer, unit

_UNITS = "/etc/systemd/system"


def daily(name: str, description: str, *, user: str, command: str) -> Iterable[Resource]:
    """The timer `name` and what it starts: a shell command without single quotes, run as that Unix user.

    On every controller: removing what another one has removed does no harm, and no leader is needed.
    """
    # systemd has its own use for these.
    written = command.replace("$", "$$").replace("%", "%%")
    yield File(
        path=f"{_UNITS}/{name}.service",
        content=unit(
            description,
            unit=[("After", "network.target haproxy-local.service")],
            service=[
                ("Type", "oneshot"),
                ("User", user),
                ("ExecStart", f"/bin/sh -c '{written}'"),
                # Nobody waits for it.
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
