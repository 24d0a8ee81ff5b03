"""The data of `nines status`: one JSON-ready object. `status_table` draws it."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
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
from fournines.services import Remark, catalogue
from fournines.state import State

Views = Mapping[str, HostView]
_NOTICE_AFTER_S = 6.0


def look(cloud: Cloud, state: State, fleet: Fleet) -> dict[str, Any]:
    """Inspect the cloud and return its status. BMCs are queried concurrently: in a dead rack both time out."""
    notice = Timer(_NOTICE_AFTER_S, print, [f"waiting for hosts, at most {LONGEST:g} s"], {"file": sys.stderr})
    notice.daemon = True
    notice.start()
    try:
        with ThreadPoolExecutor(2) as pool:
            powers, updates = pool.submit(_powers, cloud, fleet), pool.submit(pending.remarks, fleet)
            views = inspect(cloud, fleet)
    finally:
        notice.cancel()
    return of(cloud, state, powers.result(), views, updates.result())


def of(
    cloud: Cloud, state: State, powers: Mapping[str, str], views: Views, more: Iterable[Remark] = ()
) -> dict[str, Any]:
    """The object that `nines status --json` prints.

    `problems` and `remarks` are texts; `ok` means that there are no problems. `lines` has the same texts with their
    codes, problems first. `powers` maps each host that has a BMC to on, off or unknown.
    """
    addresses = (cloud.vip, *(str(each.address) for each in cloud.public_vips))
    vips = [{"address": address, "holders": vip_holders(views, cloud, address)[0]} for address in addresses]
    hosts = {host.name: _host(host, views[host.name], powers.get(host.name)) for host in cloud.hosts}
    quorum = _quorum(cloud, views)
    remarks = [*_remarks(cloud, views), *secrets.remarks(state.vault()), *more]
    certificates, certificate_problems = certs.check(cloud, state.vault(), views)
    clock_off = {name: each.clock_off for name, each in views.items() if each.reachable}
    # Cloud-wide problems come first.
    problems = [
        *_vip_problems(cloud, views, vips),
        *_quorum_problems(quorum),
        *_host_problems(hosts),
        *_service_problems(hosts),
        *(Remark(error.message, trouble=True, code=error.code) for error in clock_skew_errors(clock_off)),
        *_proxy_problems(views),
        *(remark for remark in remarks if remark.trouble),
        *certificate_problems,
    ]
    notes = [remark for remark in remarks if not remark.trouble]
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


def _vip_problems(cloud: Cloud, views: Views, vips: Iterable[Mapping[str, Any]]) -> Iterable[Remark]:
    if PACEMAKER not in cloud.services:
        return
    # A member whose facts timed out may be the holder. Its health check runs the same command, and reports the timeout.
    unknown = any(view.services[PACEMAKER].facts_timed_out for view in views.values() if PACEMAKER in view.services)
    for vip in vips:
        address, holders = vip["address"], vip["holders"]
        subject = f"the VIP {address}" if address == cloud.vip else f"the public VIP {address}"
        if not holders and not unknown:
            yield Remark(f"{subject} is on no host", trouble=True, code="VIP-NOT-ACTIVE")
        elif len(holders) > 1:
            yield Remark(f"{subject} is on {' and '.join(holders)}", trouble=True, code="VIP-DUPLICATE")


def _quorum_problems(quorum: Mapping[str, Mapping[str, Any]]) -> Iterable[Remark]:
    for name, each in quorum.items():
        if not each["ok"]:
            yield Remark(f"{name} has no quorum: {each['detail']}", trouble=True, code="SERVICE-NO-QUORUM")


def _host_problems(hosts: Mapping[str, Mapping[str, Any]]) -> Iterable[Remark]:
    for name, host in hosts.items():
        if host["power"] == "off":
            yield Remark(f"{name} is powered off", trouble=True, code="HOST-POWERED-OFF")
        elif not host["reachable"]:
            subject = f"{name} and its BMC are" if host["power"] == "unknown" else f"{name} is"
            yield Remark(f"{subject} unreachable: {host['why']}", trouble=True, code="HOST-UNREACHABLE")
        for each in host["ails"]:
            yield Remark(f"{name}: {_line(each)}", trouble=True, code="HOST-DEGRADED")


def _service_problems(hosts: Mapping[str, Mapping[str, Any]]) -> Iterable[Remark]:
    """Failed health checks. Hosts with the same output share a line."""
    failed: dict[tuple[str, str], list[str]] = {}
    for name, host in hosts.items():
        for service, state in host["services"].items():
            if state["ok"] is False:
                failed.setdefault((service, _line(state["seen"])), []).append(name)
    for (service, output), names in failed.items():
        text = f"{service} on {', '.join(names)} is not healthy: {output}"
        yield Remark(text, trouble=True, code="SERVICE-UNHEALTHY")


def _quorum(cloud: Cloud, views: Views) -> dict[str, dict[str, Any]]:
    """The quorum of each service that has one, as reported by its members."""
    return {
        name: {"ok": not found.lost, "members": found.serving, "of": found.of, "detail": found.detail}
        for name in cloud.services
        if (found := quorum_of(cloud, views, name))
    }


def _remarks(cloud: Cloud, views: Views) -> Iterable[Remark]:
    facts = {
        name: {host.name: _facts(views, host.name, name) for host in placement.hosts}
        for name, placement in cloud.services.items()
    }
    for name in cloud.services:
        yield from catalogue()[name].remarks(cloud, facts)


def _proxy_problems(views: Views) -> Iterable[Remark]:
    """Services for which a host's local HAProxy has no backend."""
    cut: dict[str, list[str]] = {}
    for host in views:
        for service, members in _facts(views, host, "haproxy-local").items():
            if members == 0:
                cut.setdefault(service, []).append(host)
    for service, hosts in cut.items():
        text = f"{', '.join(hosts)}: haproxy-local has no {service} backend available"
        yield Remark(text, trouble=True, code="SERVICE-NO-BACKEND")


def _facts(views: Views, host: str, service: str) -> Mapping[str, Any]:
    view = views[host].services.get(service)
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
