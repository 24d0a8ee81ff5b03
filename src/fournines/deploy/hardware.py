"""Cores, memory and virtualization of real hosts: what their services are sized and configured by.

`plan`, `apply` and `up` gather them; the state folder records them for other verbs, and for hosts that are off. What
the cloud file states wins.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, replace

from fournines.deploy.transport import together
from fournines.errors import HostError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud, Host
from fournines.state import State, write_private

_FILE = "hardware.json"
_ASK = "systemd-detect-virt --container; getconf _NPROCESSORS_ONLN; sed -n 's/^MemTotal: *//p' /proc/meminfo"
_SAME_MEMORY = 0.03
"""A kernel update changes what is reserved by less than this share: no reason to restart a database."""


@dataclass(frozen=True, slots=True)
class Hardware:
    cores: int
    memory_bytes: int
    container: bool


def gather(cloud: Cloud, fleet: Fleet, state: State) -> Cloud:
    """The cloud with its hosts as they are now. One that does not answer is as recorded: the look that follows tells
    of it."""
    known = _recorded(state)
    asked = together({host.name: lambda name=host.name: _ask(fleet, name) for host in cloud.hosts if host.ssh})
    found = {name: _steady(now, known.get(name)) for name, now in asked.items() if now}
    if known | found != known:
        text = json.dumps({name: asdict(each) for name, each in (known | found).items()}, indent=1)
        write_private(state.folder / _FILE, text + "\n")
    return recall(cloud, state)


def recall(cloud: Cloud, state: State) -> Cloud:
    """The cloud with its hosts as last gathered. Asks no host."""
    known = _recorded(state)
    changed = [_with(host, known[host.name]) for host in cloud.hosts if host.ssh and host.name in known]
    return cloud.with_hosts(changed) if changed else cloud


def _with(host: Host, found: Hardware) -> Host:
    return replace(
        host,
        cores=host.cores or found.cores,
        memory_gigabytes=host.memory_gigabytes or max(1, round(found.memory_bytes / 2**30)),
        container=found.container,
    )


def _ask(fleet: Fleet, name: str) -> Hardware | None:
    try:
        # A login script may print something before.
        kind, cores, kilobytes, _ = run(fleet[name], ("sh", "-c", _ASK), timeout=30).split()[-4:]
        return Hardware(int(cores), int(kilobytes) << 10, kind != "none")
    except (HostError, ValueError):
        return None


def _steady(now: Hardware, before: Hardware | None) -> Hardware:
    if before and abs(now.memory_bytes - before.memory_bytes) < _SAME_MEMORY * before.memory_bytes:
        return replace(now, memory_bytes=before.memory_bytes)
    return now


def _recorded(state: State) -> dict[str, Hardware]:
    """Nothing of a damaged file: the next `gather` writes it anew."""
    try:
        return {name: Hardware(**each) for name, each in json.loads((state.folder / _FILE).read_text()).items()}
    except (FileNotFoundError, ValueError, TypeError, AttributeError):
        return {}
