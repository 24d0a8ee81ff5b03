"""Collects a size-limited part of the hosts' journals during a drill into `logs/HOST-SERVICE.log`.

A unit that belongs to no service gets a file under its own name, so nothing is omitted. Times are on the host's clock,
in UTC. `HOST-cut.log` marks a truncated journal, and `HOST-unread.log` has the error if none could be read.
"""

from __future__ import annotations

import datetime as dt
import json
import math
import re
import time
from collections.abc import Callable, Collection, Generator, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from fournines.errors import HostError
from fournines.events import Event, Observer
from fournines.hosts import Fleet, Host, run
from fournines.model.cloud import Cloud
from fournines.parallel import parallel
from fournines.services import catalogue
from fournines.state import write_private

LIMIT = 2_000_000
"""Maximum bytes of text per host."""
PEERS = 8
"""Maximum number of hosts that are included because they may have taken over from a target."""
_RAW = 4
"""Bytes of JSON read per byte of text: journalctl adds a dozen fields to every entry."""
_FIELDS = "MESSAGE,UNIT,_SYSTEMD_UNIT,SYSLOG_IDENTIFIER,_PID"
_READ = f"""
journalctl --quiet --no-pager --output=json --output-fields={_FIELDS} --since="@$1" --until="@$2" | head -c "$3"
"""
_TIMEOUT_S = 60


@contextmanager
def collecting(
    cloud: Cloud, fleet: Fleet, observer: Observer, results: Path | None
) -> Generator[Callable[[Collection[str], Path], None]]:
    """Wrap a drill, and save the logs of `relevant_hosts` with its other evidence.

    Logs are also saved when the drill raises, but not on an interrupt, when the operator is waiting. The drill calls
    the yielded function with its targets and its folder. Until then the folder is `results`; None saves nothing.
    """
    since = time.time()
    targets: set[str] = set()

    def on_target(hosts: Collection[str], folder: Path) -> None:
        nonlocal results
        targets.update(hosts)
        results = folder

    def save_all() -> None:
        if results is None:
            return
        names = relevant_hosts(cloud, targets)
        observer(Event("start", "logs", f"of {', '.join(names)}"))
        save(cloud, fleet, names, since, time.time(), results / "logs")
        observer(Event("done", "logs"))

    try:
        yield on_target
    except Exception:
        save_all()
        raise
    save_all()


def relevant_hosts(cloud: Cloud, targets: Collection[str]) -> list[str]:
    """All controllers, the targets, and the first `PEERS` other hosts that share a role with a target. Pure.

    The cause of a slow guest or router failover is logged on the host that took over.
    """
    roles = {role for name in targets for role in cloud.host(name).roles}
    near = {host.name for host in cloud.hosts if host.name in targets or "control" in host.roles}
    peers = [host.name for host in cloud.hosts if host.name not in near and roles & {*host.roles}][:PEERS]
    return [host.name for host in cloud.hosts if host.name in near or host.name in peers]


def save(
    cloud: Cloud, fleet: Fleet, hosts: Collection[str], since: float, until: float, folder: Path, limit: int = LIMIT
) -> None:
    """Save these hosts' journals between two Unix times into the folder. Never raises HostError."""
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    parallel(lambda name: _save_host(cloud, fleet[name], since, until, folder, limit), hosts)


def _save_host(cloud: Cloud, host: Host, since: float, until: float, folder: Path, limit: int) -> None:
    window = [str(math.floor(since)), str(math.ceil(until)), str(_RAW * limit)]
    try:
        raw = run(host, ["sh", "-c", _READ, "nines", *window], timeout=_TIMEOUT_S)
    except HostError as error:
        write_private(folder / f"{host.name}-unread.log", f"{error.message}\n")
        return
    services = _services(cloud, host.name)
    texts: dict[str, list[str]] = {}
    left = limit
    truncated = len(raw.encode()) >= _RAW * limit
    for entry in _entries(raw):
        line = _line(entry)
        left -= len(line.encode())
        if left < 0:
            truncated = True
            break
        unit = str(entry.get("UNIT") or entry.get("_SYSTEMD_UNIT") or entry.get("SYSLOG_IDENTIFIER") or "other")
        texts.setdefault(services.get(unit) or _file_name(unit), []).append(line)
    for service, lines in texts.items():
        write_private(folder / f"{host.name}-{service}.log", "".join(lines))
    if truncated:
        write_private(folder / f"{host.name}-cut.log", f"truncated to the first {limit} bytes\n")


def _entries(raw: str) -> Iterator[Mapping[str, Any]]:
    """The complete entries. The last line may be truncated."""
    for line in raw.split("\n"):
        try:
            entry = json.loads(line)
        except ValueError:
            continue
        yield entry


def _line(entry: Mapping[str, Any]) -> str:
    at = dt.datetime.fromtimestamp(int(entry["__REALTIME_TIMESTAMP"]) / 1e6, dt.UTC)
    message: str | list[int] | list[str] | None = entry.get("MESSAGE")
    # journalctl gives binary data as a list of bytes, a repeated field as a list of strings, an oversized one as null.
    if isinstance(message, list):
        numbers = [each for each in message if isinstance(each, int)]
        message = bytes(numbers).decode(errors="replace") if numbers else "; ".join(map(str, message))
    source = f"{entry.get('SYSLOG_IDENTIFIER', '?')}[{entry.get('_PID', '?')}]"
    return f"{at:%Y-%m-%dT%H:%M:%S.%f}Z {source}: {message or ''}\n"


def _services(cloud: Cloud, host: str) -> dict[str, str]:
    """Unit -> the service on this host that owns its log."""
    here = [placed.name for placed in cloud.services.values() if any(one.name == host for one in placed.hosts)]
    known = catalogue()
    return {unit: name for name in here if name in known for unit in known[name].log_units}


def _file_name(unit: str) -> str:
    stem = re.sub(r"\.(service|scope|socket|timer|mount|slice|target)$", "", unit)
    return re.sub(r"[^A-Za-z0-9@._-]", "_", stem)[:80] or "other"
