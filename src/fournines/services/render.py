"""Rendering of configuration files: Jinja templates of this folder, oslo INI, systemd units."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache
from typing import TYPE_CHECKING

from fournines.programs import files_in

if TYPE_CHECKING:
    from jinja2 import Environment

IniValue = str | int | float | bool | Iterable[str]


@cache
def _environment() -> Environment:
    # Here, for check and predict know all services and render nothing.
    from jinja2 import Environment, FunctionLoader, StrictUndefined

    def load(name: str) -> str:
        return files_in("templates")[name].read_text(encoding="utf-8")

    return Environment(  # noqa: S701 - configuration files, not HTML
        loader=FunctionLoader(load),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        auto_reload=False,
    )


def template(name: str, **values: object) -> str:
    """The rendered template `templates/NAME`. An undefined name is an error."""
    return _environment().get_template(name).render(**values)


def _text(value: IniValue) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str | int | float):
        return str(value)
    return ",".join(value)


def ini(sections: Mapping[str, Mapping[str, IniValue]]) -> str:
    """An INI file: section -> option -> value. Booleans become true/false, lists comma-separated."""
    blocks: list[str] = []
    for section, options in sections.items():
        blocks.append("\n".join([f"[{section}]", *(f"{key} = {_text(value)}" for key, value in options.items())]))
    return "\n\n".join(blocks) + "\n"


def timer(description: str, *when: str) -> str:
    """A systemd timer of the service of its name: lines of its section, such as `OnCalendar=daily`."""
    lines = "\n".join(when)
    return f"[Unit]\nDescription={description}\n\n[Timer]\n{lines}\n\n[Install]\nWantedBy=timers.target\n"


LOADS = ("TimeoutStartSec", "600")
"""Of a daemon of OpenStack. All of a host start together, and on full cores some were ended after 300 s, to load once
more from the beginning."""

FIRST = ("Nice", "-15")
"""Of a daemon whose peers give it up after seconds of silence: it comes before the host's APIs, which all start at once
when the host returns. With -5 the database's member on such a host once waited 2.7 s for a core, and all three lost
each other."""

KEPT_PORT = (("NotifyAccess", "main"), ("FileDescriptorStoreMax", "1"))
"""Of a daemon that listens by `onhost/fd_store.py`."""

PASSED = ("Nice", "-5")
"""Of a daemon that requests to any API pass: after a failover all that waited is asked at once, and waits for it."""


def unit(
    description: str,
    *,
    unit: Iterable[tuple[str, str]] = (),
    service: Iterable[tuple[str, str]],
    wanted_by: str | None = "multi-user.target",
) -> str:
    """A systemd service unit; a key may repeat."""
    lines = ["[Unit]", f"Description={description}", *(f"{key}={value}" for key, value in unit), ""]
    lines += ["[Service]", *(f"{key}={value}" for key, value in service)]
    if wanted_by:
        lines += ["", "[Install]", f"WantedBy={wanted_by}"]
    return "\n".join(lines) + "\n"
