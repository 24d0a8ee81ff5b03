"""Closes the APIs to customers, and lets their running operations finish."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence

from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.model.steps import Check, Command, Step
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.polling import Pacer
from fournines.services import services_in
from fournines.services.openstack.common.base import OpenStack

_STAGE = "customers"
_TABLE = "inet fournines_shutdown"
_REMOVE = f"table {_TABLE}\ndelete table {_TABLE}\n"
_OPEN = ("identity", "object-store")
"""Guests may write to S3 while they shut down, and other regions need Keystone."""
_POLL_S = 2.0


def rules(cloud: Cloud, seconds: float) -> str:
    """Refuses new connections from outside the cloud. The rule expires, so a killed run leaves no closed cloud."""
    endpoints = [each for placement in cloud.services.values() for each in placement.endpoints]
    ports = sorted({port for each in endpoints if each.public and each.kind not in _OPEN for port in each.vip_ports})
    own = sorted({each for host in cloud.hosts for each in host.addresses.values()})
    elements = f"elements = {{ {', '.join(map(str, ports))} }}" if ports else ""
    return f"""{_REMOVE}table {_TABLE} {{
  set closed {{ type inet_service; timeout {seconds:.0f}s; {elements} }}
  chain input {{
    type filter hook input priority -10
    iifname "lo" accept
    ip saddr {{ {", ".join(map(str, own))} }} accept
    tcp dport @closed tcp flags & (syn | ack) == syn reject with tcp reset
  }}
}}
"""


def close(site: Site, seconds: float) -> None:
    """Raises HostError."""
    _load(site, rules(site.cloud, seconds))
    site.observer(Event("done", _STAGE, "the APIs are closed, but for Keystone and S3"))


def reopen(site: Site) -> None:
    """Raises HostError."""
    _load(site, _REMOVE)


def _load(site: Site, text: str) -> None:
    hosts = [host.name for host in site.cloud.having("control") if host.name not in site.cloud.away]
    parallel(lambda host: site.run(host, Command(argv=("nft", "-f", "-"), stdin=text, timeout=60)), hosts)


def await_jobs(site: Site, timeout: float) -> list[str]:
    """Wait until no host has a long job, and return those that outlast the timeout."""
    every, began, pacer = _waits(site.cloud), time.monotonic(), Pacer(_POLL_S)
    site.observer(Event("start", _STAGE, "waiting for running operations"))
    busy: Sequence[Step] = ()
    # One job starts another, so all are checked again once the known ones have ended.
    while (busy := _busy(site, busy) or _busy(site, every)) and (passed := time.monotonic() - began) < timeout:
        site.observer(Event("wait", _STAGE, some([_jobs(each) for each in busy]), seconds=passed))
        pacer.sleep()
    site.observer(Event("done", _STAGE, "" if busy else "no operation is running", seconds=time.monotonic() - began))
    return [_jobs(each) for each in busy]


def _jobs(wait: Step) -> str:
    return wait.name.removeprefix("finish ")


def _waits(cloud: Cloud) -> list[Step]:
    return [
        wait
        for name, service in services_in(cloud).items()
        if name in cloud.services and isinstance(service, OpenStack)
        for host in cloud.services[name].hosts
        if host.name not in cloud.away
        for each in service.long_jobs(cloud, host, "nines shutdown")
        if (wait := each.before[-1]).host not in cloud.away
    ]


def _busy(site: Site, waits: Collection[Step]) -> list[Step]:
    """Without its database no job ends, so none is waited for."""

    def fails(host: str, check: Check) -> bool:
        return not site.call(_STAGE, host, {"op": "wait", "check": check.as_data(), "bound": 0}, 120)["ok"]

    found = [each for each, bad in zip(waits, parallel(lambda it: fails(it.host, it.done), waits), strict=True) if bad]
    query = Command(argv=("mariadb", "-e", "SELECT COUNT(*) FROM information_schema.schemata"), timeout=30)
    down = {host for host in {each.host for each in found} if fails(host, query)}
    return [each for each in found if each.host not in down]
