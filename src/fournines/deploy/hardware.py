"""CPUs, memory and virtualization of real hosts, by which their services are sized and configured.

`plan`, `apply` and `up` gather them. The state folder records them for other verbs, and for hosts that are off. Values
in the cloud file take precedence.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from dataclasses import asdict, dataclass, replace

from fournines.deploy.transport import run_parallel
from fournines.errors import HostError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud, Host
from fournines.state import State, write_private

_FILE = "hardware.json"
_QUERY = (
    "grep -m1 ^flags /proc/cpuinfo; systemd-detect-virt --quiet --vm && echo virtual: yes; "
    "systemd-detect-virt --container; getconf _NPROCESSORS_ONLN; sed -n 's/^MemTotal: *//p' /proc/meminfo"
)
_MEMORY_TOLERANCE = 0.03
"""A kernel update changes reserved memory by less than this fraction, which must not restart a database."""


@dataclass(frozen=True, slots=True)
class Hardware:
    cores: int
    memory_bytes: int
    container: bool
    virtual: bool = False
    cpu_flags: str = ""


def gather(cloud: Cloud, fleet: Fleet, state: State, only: Collection[str] | None = None) -> Cloud:
    """The cloud with its hosts' current hardware. An unreachable host keeps its record; preflight reports it.

    `only`: the hosts to ask, besides the controllers, whose sizes affect other hosts.
    """
    asked = [host for host in cloud.hosts if only is None or host.name in only or host.roles & {"control", "cell"}]
    known = _recorded(state)
    current = run_parallel({host.name: lambda name=host.name: _query(fleet, name) for host in asked if host.ssh})
    found = {name: _ignore_memory_jitter(now, known.get(name)) for name, now in current.items() if now}
    if known | found != known:
        text = json.dumps({name: asdict(each) for name, each in (known | found).items()}, indent=1)
        write_private(state.folder / _FILE, text + "\n")
    return recall(cloud, state)


def recall(cloud: Cloud, state: State) -> Cloud:
    """The cloud with its hosts' recorded hardware. Contacts no host."""
    known = _recorded(state)
    changed = [_with(host, known[host.name]) for host in cloud.hosts if host.ssh and host.name in known]
    return cloud.with_hosts(changed) if changed else cloud


def _with(host: Host, found: Hardware) -> Host:
    return replace(
        host,
        cores=host.cores or found.cores,
        memory_gigabytes=host.memory_gigabytes or max(1, round(found.memory_bytes / 2**30)),
        container=found.container,
        virtual=found.virtual,
        cpu_flags=frozenset(found.cpu_flags.split()),
    )


def _query(fleet: Fleet, name: str) -> Hardware | None:
    try:
        output = run(fleet[name], ("sh", "-c", _QUERY), timeout=30)
        # A login script may print something first.
        kind, cores, kilobytes, _ = output.split()[-4:]
        flags = "".join(re.findall(r"^flags\s*: (.*)", output, re.M))
        return Hardware(int(cores), int(kilobytes) << 10, kind != "none", "virtual: yes" in output, flags)
    except (HostError, ValueError):
        return None


def _ignore_memory_jitter(now: Hardware, before: Hardware | None) -> Hardware:
    if before and abs(now.memory_bytes - before.memory_bytes) < _MEMORY_TOLERANCE * before.memory_bytes:
        return replace(now, memory_bytes=before.memory_bytes)
    return now


def _recorded(state: State) -> dict[str, Hardware]:
    """A damaged file counts as empty: the next `gather` rewrites it."""
    try:
        return {name: Hardware(**each) for name, each in json.loads((state.folder / _FILE).read_text()).items()}
    except (FileNotFoundError, ValueError, TypeError, AttributeError):
        return {}
