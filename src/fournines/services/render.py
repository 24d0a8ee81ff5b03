"""Renders configuration files: Jinja templates, oslo INI files and systemd units."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache
from typing import TYPE_CHECKING

from fournines.model.resources import File, Unit
from fournines.programs import files_in

if TYPE_CHECKING:
    from jinja2 import Environment

IniValue = str | int | float | bool | Iterable[str]


@cache
def environment(*, html: bool = False) -> Environment:
    """Loads templates by file name from every `templates/` folder. `html` escapes values."""
    # Imported lazily: `check` and `predict` load all services but render nothing.
    from jinja2 import Environment, FunctionLoader, StrictUndefined

    return Environment(
        loader=FunctionLoader(lambda name: files_in("templates")[name].read_text(encoding="utf-8")),
        autoescape=html,  # noqa: S701 - configuration files are not escaped
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        auto_reload=False,
    )


def template(name: str, **values: object) -> str:
    """Renders the file with that name from any `templates/` folder. An undefined variable is an error."""
    return environment().get_template(name).render(**values)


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
    """A systemd timer for the service of the same name. `when`: its `[Timer]` lines, such as `OnCalendar=daily`."""
    lines = "\n".join(when)
    return f"[Unit]\nDescription={description}\n\n[Timer]\n{lines}\n\n[Install]\nWantedBy=timers.target\n"


START_TIMEOUT = ("TimeoutStartSec", "600")
"""For OpenStack daemons. All start together at boot; on saturated CPUs some need more than 300 s, and a timeout makes
them start over."""

QUORUM_PRIORITY = ("Nice", "-15")
"""For a daemon whose peers evict it after seconds of silence. It must outrank the APIs, which all start together at
boot: at -5, a Galera member waited 2.7 s for a CPU and the cluster fell apart."""

FD_STORE = (("NotifyAccess", "main"), ("FileDescriptorStoreMax", "1"))
"""For a daemon whose listening socket comes from `onhost/fd_store.py`."""

REQUEST_PATH_PRIORITY = ("Nice", "-5")
"""For a daemon on the path of every API request: after a failover, the whole backlog reaches it at once."""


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


def restart_after(delay: str) -> list[tuple[str, str]]:
    return [("Restart", "always"), ("RestartSec", delay)]


def run_as(user: str) -> list[tuple[str, str]]:
    return [("User", user), ("Group", user)]


def daemon(name: str, content: str, *reads: str) -> tuple[File, Unit]:
    """A unit file and its running unit, which restarts when that file or one of `reads` changes."""
    path = f"/etc/systemd/system/{name}"
    return File(path=path, content=content), Unit(name=name, reads=(*reads, path))


def periodic(
    name: str, description: str, *when: str, needs: tuple[str, str], service: Iterable[tuple[str, str]]
) -> Iterable[File | Unit]:
    """A one-shot service with its running `timer`. `needs`: its line in `[Unit]`."""
    content = unit(description, unit=[needs], service=[("Type", "oneshot"), *service], wanted_by=None)
    yield File(path=f"/etc/systemd/system/{name}.service", content=content)
    yield from daemon(f"{name}.timer", timer(description, *when))


def server_unit(description: str, *service: tuple[str, str], after: str = "network.target") -> str:
    """A unit whose restarts systemd never gives up."""
    return unit(description, unit=[("After", after), ("StartLimitIntervalSec", "0")], service=service)
