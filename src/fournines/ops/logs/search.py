"""Searches the hosts' journals, and the collectors for a host that does not respond."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet, Host, run
from fournines.model.cloud import Cloud
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.services.logs import FOLDER
from fournines.services.logs.service import collectors
from fournines.state.masking import masker

_TIMEOUT_S = 180.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Query:
    """See `onhost/log_search.py`."""

    patterns: Sequence[str] = ()
    since: float = 0
    until: float
    units: Sequence[str] = ()
    limit: int
    tracebacks: bool = False


@dataclass(frozen=True, slots=True)
class Entry:
    time: float
    host: str
    unit: str
    program: str
    message: str


@dataclass(frozen=True, slots=True)
class Found:
    entries: list[Entry]
    """Oldest first, with secrets masked."""
    truncated: bool
    collected: list[str]
    """The hosts that did not respond, whose lines come from the collectors."""
    missing: dict[str, str]
    """Host that could not be searched -> why."""


def responds(host: Host) -> bool:
    try:
        run(host, ("true",), timeout=20)
    except HostError:
        return False
    return True


def search(cloud: Cloud, fleet: Fleet, hosts: Collection[str], query: Query) -> Found:
    own, errors = _ask(fleet, hosts, query)
    entries = [_entry(each, host) for host, found in own.items() for each in found]
    sources = [host.name for host in collectors(cloud) if errors and host.name not in errors]
    copies, failed = _collected(cloud, fleet, sources, query, "journal", errors)
    covered = len(failed) < len(sources)
    return _found(entries + copies, query, [*errors] if covered else [], {} if covered else errors)


def audit_trail(cloud: Cloud, fleet: Fleet, hosts: Collection[str], query: Query) -> Found:
    """Without `hosts`, of all that ever sent events. Raises NinesError."""
    if not (sources := [host.name for host in collectors(cloud)]):
        remedy = "add `logs: {}` under services, then run nines apply"
        raise NinesError(f"{cloud.name} has no audit trail", remedy, code="LOGS-NO-AUDIT-TRAIL")
    entries, errors = _collected(cloud, fleet, sources, query, "audit", hosts)
    return _found(entries, query, [], errors if len(errors) == len(sources) else {})


def _collected(
    cloud: Cloud, fleet: Fleet, sources: Sequence[str], query: Query, store: str, hosts: Collection[str]
) -> tuple[list[Entry], dict[str, str]]:
    """The union of the collectors' copies, since each may have been down for a time."""
    names = {host.management: host.name for host in cloud.hosts}
    addresses = [cloud.host(name).management for name in hosts]
    copies, errors = _ask(fleet, sources, query, folder=f"{FOLDER}/{store}", addresses=addresses)
    merged = Counter[Entry]()
    for copy in copies.values():
        merged |= Counter(_entry(each, names.get(each["address"]) or each["address"]) for each in copy)
    # A sender repeats what was not acknowledged. Equal audit events are one, but equal lines of a traceback are not.
    return [*(merged if store == "audit" else merged.elements())], errors


def _ask(fleet: Fleet, hosts: Collection[str], query: Query, **more: object) -> tuple[dict[str, Any], dict[str, str]]:
    command = ("nice", "python3", "-ISc", on_host("log_search.py"))
    request = json.dumps(asdict(query) | more | {"limit": query.limit + 1})

    def ask(host: str) -> Any:
        try:
            return json.loads(run(fleet[host], command, stdin=request, timeout=_TIMEOUT_S))
        except HostError as error:
            timed_out = error.code == "HOST-COMMAND-TIMEOUT"
            return "timed out; narrow it with --since" if timed_out else error.message.rpartition("\n")[2]

    results = dict(zip(hosts, parallel(ask, hosts), strict=True))
    errors = {host: each for host, each in results.items() if isinstance(each, str)}
    return {host: each for host, each in results.items() if host not in errors}, errors


def _entry(raw: Any, host: str) -> Entry:
    return Entry(raw["time"], host, raw["unit"], raw["program"], raw["message"])


def _found(entries: list[Entry], query: Query, collected: list[str], missing: dict[str, str]) -> Found:
    secrets, newest = masker(), sorted(entries, key=lambda it: it.time)[max(0, len(entries) - query.limit) :]
    masked = [Entry(it.time, it.host, it.unit, it.program, secrets.mask(it.message, short=False)) for it in newest]
    return Found(masked, len(entries) > query.limit, collected, missing)
