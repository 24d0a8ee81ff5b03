"""What daemons said during a drill: `logs/HOST-SERVICE.log`, from the journals of the hosts, a bounded part of each.

A unit that is no service's log is named by itself, so nothing is left out for not being known. Times are the host's, in
UTC. `HOST-cut.log`: there was more. `HOST-unread.log`: why there is none.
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
"""Bytes of text that are kept of one host."""
PEERS = 8
"""Of so many hosts at most that may have taken over from those that were struck."""
_RAW = 4
"""So many bytes of JSON may be read for each of them: every line comes with a dozen fields that nobody asked for."""
_FIELDS = "MESSAGE,UNIT,_SYSTEMD_UNIT,SYSLOG_IDENTIFIER,_PID"
_READ = f"""
journalctl --quiet --no-pager --output=json --output-fields={_FIELDS} --since="@$1" --until="@$2" | head -c "$3"
"""
_TIMEOUT_S = 60


@contextmanager
def of_drill(
    cloud: Cloud, fleet: Fleet, observer: Observer, results: Path | None
) -> Generator[Callable[[Collection[str], Path], None]]:
    """Around a drill: `keep` those of the `witnesses`, beside its other evidence.

    Also where it raises, when they are needed most; not where it is interrupted, for somebody waits then. The drill
    tells what this yields whom it aims at, and its folder. Before that the folder is `results`; None: nothing is kept.
    """
    since = time.time()
    struck: set[str] = set()

    def aimed(hosts: Collection[str], folder: Path) -> None:
        nonlocal results
        struck.update(hosts)
        results = folder

    def kept() -> None:
        if results is None:
            return
        names = witnesses(cloud, struck)
        observer(Event("start", "logs", f"of {', '.join(names)}"))
        keep(cloud, fleet, names, since, time.time(), results / "logs")
        observer(Event("done", "logs"))

    try:
        yield aimed
    except Exception:
        kept()
        raise
    kept()


def witnesses(cloud: Cloud, struck: Collection[str]) -> list[str]:
    """All controllers, whom it struck, and the first `PEERS` others of their roles: why a guest or a router was late is
    told where it went. Pure."""
    roles = {role for name in struck for role in cloud.host(name).roles}
    near = {host.name for host in cloud.hosts if host.name in struck or "control" in host.roles}
    peers = [host.name for host in cloud.hosts if host.name not in near and roles & {*host.roles}][:PEERS]
    return [host.name for host in cloud.hosts if host.name in near or host.name in peers]


def keep(
    cloud: Cloud, fleet: Fleet, hosts: Collection[str], since: float, until: float, folder: Path, limit: int = LIMIT
) -> None:
    """Write what these hosts said between two times (seconds since 1970) into the folder. Never raises HostError."""
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    parallel(lambda name: _keep(cloud, fleet[name], since, until, folder, limit), hosts)


def _keep(cloud: Cloud, host: Host, since: float, until: float, folder: Path, limit: int) -> None:
    window = [str(math.floor(since)), str(math.ceil(until)), str(_RAW * limit)]
    try:
        raw = run(host, ["sh", "-c", _READ, "nines", *window], timeout=_TIMEOUT_S)
    except HostError as error:
        write_private(folder / f"{host.name}-unread.log", f"{error.message}\n")
        return
    services = _services(cloud, host.name)
    texts: dict[str, list[str]] = {}
    left = limit
    cut = len(raw.encode()) >= _RAW * limit
    for entry in _entries(raw):
        line = _line(entry)
        left -= len(line.encode())
        if left < 0:
            cut = True
            break
        unit = str(entry.get("UNIT") or entry.get("_SYSTEMD_UNIT") or entry.get("SYSLOG_IDENTIFIER") or "other")
        texts.setdefault(services.get(unit) or _file_name(unit), []).append(line)
    for service, lines in texts.items():
        write_private(folder / f"{host.name}-{service}.log", "".join(lines))
    if cut:
        write_private(folder / f"{host.name}-cut.log", f"only the first {limit} bytes of the window are kept\n")


def _entries(raw: str) -> Iterator[Mapping[str, Any]]:
    """Those that came whole: the last one may have been cut."""
    for line in raw.split("\n"):
        try:
            entry = json.loads(line)
        except ValueError:
            continue
        yield entry


def _line(entry: Mapping[str, Any]) -> str:
    at = dt.datetime.fromtimestamp(int(entry["__REALTIME_TIMESTAMP"]) / 1e6, dt.UTC)
    message: str | list[int] | list[str] | None = entry.get("MESSAGE")
    # What is no text comes as a list of bytes, what a line says twice as a list of texts, what is too large as nothing.
    if isinstance(message, list):
        numbers = [each for each in message if isinstance(each, int)]
        message = bytes(numbers).decode(errors="replace") if numbers else "; ".join(map(str, message))
    who = f"{entry.get('SYSLOG_IDENTIFIER', '?')}[{entry.get('_PID', '?')}]"
    return f"{at:%Y-%m-%dT%H:%M:%S.%f}Z {who}: {message or ''}\n"


def _services(cloud: Cloud, host: str) -> dict[str, str]:
    """Unit -> the service whose log it is there."""
    here = [placed.name for placed in cloud.services.values() if any(one.name == host for one in placed.hosts)]
    known = catalogue()
    return {unit: name for name in here if name in known for unit in known[name].log_units}


def _file_name(unit: str) -> str:
    stem = re.sub(r"\.(service|scope|socket|timer|mount|slice|target)$", "", unit)
    return re.sub(r"[^A-Za-z0-9@._-]", "_", stem)[:80] or "other"
