"""The data of `nines status`: one JSON-ready object. `status_table` draws it."""

from __future__ import annotations

import re
import sys
from collections.abc import Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from threading import Timer
from typing import Any

from fournines.deploy.gather import one_line
from fournines.deploy.inspect import LONGEST, HostView, ServiceView, inspect
from fournines.deploy.preflight import clock_skew_errors
from fournines.errors import NinesError
from fournines.hosts import Fleet, Power
from fournines.model.cloud import Cloud, Host
from fournines.ops import certs
from fournines.ops.facts import PACEMAKER, vip_holders
from fournines.ops.maintain import in_maintenance
from fournines.ops.quorum import quorum as quorum_of
from fournines.ops.secrets import summary as secrets
from fournines.ops.update import pending
from fournines.parallel import parallel
from fournines.services import StatusLine, service_as
from fournines.services.protocols import Monitored
from fournines.state import State

Views = Mapping[str, HostView]
_NOTICE_AFTER_S = 6.0
_WORD = re.compile(r"[\w-]+(?:\.[\w-]+)*")


def look(cloud: Cloud, state: State, fleet: Fleet) -> dict[str, Any]:
    """Inspect the cloud and return its status. BMCs are queried concurrently: in a dead rack both time out."""
    notice = Timer(_NOTICE_AFTER_S, print, [f"waiting for hosts, at most {LONGEST:g} s"], {"file": sys.stderr})
    notice.daemon = True
    notice.start()
    try:
        with ThreadPoolExecutor(2) as pool:
            powers, updates = pool.submit(_powers, cloud, fleet), pool.submit(pending.status_lines, fleet)
            views = inspect(cloud, fleet)
    finally:
        notice.cancel()
    return of(cloud, state, powers.result(), views, updates.result())


def of(
    cloud: Cloud, state: State, powers: Mapping[str, str], views: Views, more: Iterable[StatusLine] = ()
) -> dict[str, Any]:
    """The object that `nines status --json` prints.

    `problems` and `remarks` are texts; `ok` means that there are no problems. `lines` has the same texts with their
    codes, problems first. `powers` maps each host that has a BMC to on, off or unknown.
    """
    vips = _vips(cloud, views)
    hosts = {host.name: _host(host, views[host.name], powers.get(host.name)) for host in cloud.hosts}
    quorum = _quorum(cloud, views, cloud.services)
    certificates, certificate_problems = certs.check(cloud, state.vault(), views)
    found = _lines(cloud, views, hosts, [*secrets.status_lines(state.vault()), *more, *certificate_problems])
    problems, notes = [each for each in found if each.trouble], [each for each in found if not each.trouble]
    return {
        "cloud": cloud.name,
        "ok": not problems,
        "problems": [each.text for each in problems],
        "vip": vips[0],
        "public_vips": vips[1:],
        "quorum": quorum,
        "remarks": [each.text for each in notes],
        "lines": [{"code": each.code, "text": each.text, "problem": each.trouble} for each in (*problems, *notes)],
        "maintenance": in_maintenance(cloud, views),
        "hosts": hosts,
        "certificates": certificates,
        "clouds_yaml": str(state.clouds_yaml) if state.clouds_yaml.exists() else None,
    }


def lines(cloud: Cloud, vault: certs.Issuer, views: Views) -> list[StatusLine]:
    """The lines that follow from an inspection, each with its subject and hosts."""
    hosts = {host.name: _host(host, views[host.name], None) for host in cloud.hosts}
    return _with_hosts(cloud, _lines(cloud, views, hosts, certs.check(cloud, vault, views)[1]))


def service_lines(cloud: Cloud, views: Views, services: Collection[str]) -> list[StatusLine]:
    """Like `lines`, from the facts of these services alone."""
    hosts = {name: _host(cloud.host(name), view, None) for name, view in views.items()}
    quorum = _quorum(cloud, views, services)
    return _with_hosts(
        cloud, [*_quorum_problems(quorum), *_host_problems(hosts), *_service_status(cloud, views, services)]
    )


def _lines(
    cloud: Cloud, views: Views, hosts: Mapping[str, Mapping[str, Any]], more: Iterable[StatusLine]
) -> list[StatusLine]:
    """Cloud-wide problems come first."""
    clock_off = {name: each.clock_off for name, each in views.items() if each.reachable}
    return [
        *_vip_problems(cloud, views, _vips(cloud, views)),
        *_quorum_problems(_quorum(cloud, views, cloud.services)),
        *_host_problems(hosts),
        *_service_problems(hosts),
        *(StatusLine(error.message, trouble=True, code=error.code) for error in clock_skew_errors(clock_off)),
        *_proxy_problems(views),
        *_service_status(cloud, views, cloud.services),
        *more,
    ]


def _with_hosts(cloud: Cloud, found: Iterable[StatusLine]) -> list[StatusLine]:
    """A line that declares no hosts is about those that its text names."""
    names = {host.name for host in cloud.hosts}
    return [replace(it, hosts=it.hosts or tuple(sorted(names.intersection(_WORD.findall(it.text))))) for it in found]


def _vips(cloud: Cloud, views: Views) -> list[dict[str, Any]]:
    addresses = (cloud.vip, *(str(each.address) for each in cloud.public_vips))
    return [{"address": address, "holders": vip_holders(views, cloud, address)[0]} for address in addresses]


def _powers(cloud: Cloud, fleet: Fleet) -> dict[str, str]:
    def query(host: Power) -> str:
        try:
            return host.power()
        except NinesError:
            return "unknown"

    found = {host.name: fleet[host.name] for host in cloud.hosts if host.bmc}
    with_bmc = {name: host for name, host in found.items() if isinstance(host, Power)}
    return dict(zip(with_bmc, parallel(query, with_bmc.values()), strict=True))


def _host(host: Host, view: HostView, power: str | None) -> dict[str, Any]:
    bmc = host.bmc.url if host.bmc else None
    return {
        "power": power,
        "reachable": view.reachable,
        "why": view.why,
        "address": host.management,
        "bmc": bmc,
        "host_problems": list(view.host_problems),
        "ails": list(view.host_problems),
        "services": {name: _service(service) for name, service in view.services.items()},
    }


def _service(view: ServiceView) -> dict[str, Any]:
    """`ok` is null where the service has no health check."""
    return {
        "ok": view.health.ok if view.health else None,
        "seen": view.health.seen.strip() if view.health else "",
        "facts": dict(view.facts) if view.facts is not None else None,
    }


def _vip_problems(cloud: Cloud, views: Views, vips: Iterable[Mapping[str, Any]]) -> Iterable[StatusLine]:
    if PACEMAKER not in cloud.services:
        return
    # A member whose facts timed out may be the holder. Its health check runs the same command, and reports the timeout.
    unknown = any(view.services[PACEMAKER].facts_timed_out for view in views.values() if PACEMAKER in view.services)
    for vip in vips:
        address, holders = vip["address"], vip["holders"]
        subject = f"the VIP {address}" if address == cloud.vip else f"the public VIP {address}"
        if not holders and not unknown:
            yield StatusLine(f"{subject} is on no host", trouble=True, code="VIP-NOT-ACTIVE", subject=address)
        elif len(holders) > 1 and not cloud.anycast:
            yield StatusLine(
                f"{subject} is on {' and '.join(holders)}", trouble=True, code="VIP-DUPLICATE", subject=address
            )


def _quorum_problems(quorum: Mapping[str, Mapping[str, Any]]) -> Iterable[StatusLine]:
    for name, each in quorum.items():
        if not each["ok"]:
            yield StatusLine(
                f"{name} has no quorum: {each['detail']}", trouble=True, code="SERVICE-NO-QUORUM", subject=name
            )


def _host_problems(hosts: Mapping[str, Mapping[str, Any]]) -> Iterable[StatusLine]:
    for name, host in hosts.items():
        if host["power"] == "off":
            yield StatusLine(f"{name} is powered off", trouble=True, code="HOST-POWERED-OFF")
        elif not host["reachable"]:
            subject = f"{name} and its BMC are" if host["power"] == "unknown" else f"{name} is"
            yield StatusLine(f"{subject} unreachable: {host['why']}", trouble=True, code="HOST-UNREACHABLE")
        for each in host["host_problems"]:
            # Without its figures, which vary.
            subject = "-".join(word for word in _WORD.findall(each.partition(":")[0]) if not word[0].isdigit())
            yield StatusLine(
                f"{name}: {_line(each)}", trouble=True, code="HOST-DEGRADED", subject=subject, hosts=(name,)
            )


def _service_problems(hosts: Mapping[str, Mapping[str, Any]]) -> Iterable[StatusLine]:
    """Failed health checks. Hosts with the same output share a line."""
    failed: dict[tuple[str, str], list[str]] = {}
    for name, host in hosts.items():
        for service, state in host["services"].items():
            if state["ok"] is False:
                failed.setdefault((service, _line(state["seen"])), []).append(name)
    for (service, output), names in failed.items():
        text = f"{service} on {', '.join(names)} is not healthy: {output}"
        yield StatusLine(text, trouble=True, code="SERVICE-UNHEALTHY", subject=service, hosts=tuple(names))


def _quorum(cloud: Cloud, views: Views, services: Iterable[str]) -> dict[str, dict[str, Any]]:
    """The quorum of each service that has one, as reported by its members."""
    return {
        name: {"ok": not found.lost, "members": found.serving, "of": found.of, "detail": found.detail}
        for name in services
        if (found := quorum_of(cloud, views, name))
    }


def _service_status(cloud: Cloud, views: Views, services: Iterable[str]) -> Iterable[StatusLine]:
    facts = {
        name: {host.name: _facts(views, host.name, name) for host in placement.hosts}
        for name, placement in cloud.services.items()
    }
    for name in services:
        yield from (
            replace(it, subject=it.subject or name)
            for it in service_as(cloud, name, Monitored).status_lines(cloud, facts)
        )


def _proxy_problems(views: Views) -> Iterable[StatusLine]:
    """Services for which a host's local HAProxy has no backend."""
    cut: dict[str, list[str]] = {}
    for host in views:
        for service, members in _facts(views, host, "haproxy-local").items():
            if members == 0:
                cut.setdefault(service, []).append(host)
    for service, hosts in cut.items():
        text = f"{', '.join(hosts)}: haproxy-local has no {service} backend available"
        yield StatusLine(text, trouble=True, code="SERVICE-NO-BACKEND", subject=service)


def _facts(views: Views, host: str, service: str) -> Mapping[str, Any]:
    view = views[host].services.get(service) if host in views else None
    return (view.facts if view else None) or {}


def _line(text: str) -> str:
    line = one_line(text)
    return line if len(line) <= 160 else line[:157] + "..."


def show(found: Mapping[str, Any]) -> None:
    """Print the status on the terminal."""
    # Imported here, so that `--json` does not load rich.
    from rich.console import Console

    from fournines.ops.status_table import draw

    draw(found, Console(highlight=False, emoji=False))
