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
from fournines.ops import certs, maintain
from fournines.ops.facts import PACEMAKER, unread, vip_holders
from fournines.ops.quorum import quorum as quorum_of
from fournines.ops.secrets import summary as secrets
from fournines.ops.update import pending
from fournines.parallel import parallel
from fournines.services import StatusLine, service_as
from fournines.services.facts import Unread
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

    What could not be read is a problem that says `unknown`. It is never reported as down, and never as healthy.
    """
    views = {name: replace(it, off=not it.reachable and powers.get(name) == "off") for name, it in views.items()}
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
        "maintenance": maintain.in_maintenance(cloud, views),
        "maintenance_unknown": maintain.unknown(cloud, views),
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
        *_vip_problems(cloud, _vips(cloud, views)),
        *_quorum_problems(_quorum(cloud, views, cloud.services)),
        *_host_problems(hosts),
        *_service_problems(hosts),
        *_unknown_members(cloud, views, hosts),
        *_job_problems(views),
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
    """`unknown`: the hosts that may hold it too."""
    found: list[dict[str, Any]] = []
    for address in (cloud.vip, *(str(each.address) for each in cloud.public_vips)):
        holders, silent = vip_holders(views, cloud, address)
        unknown = [name for name in silent if not views[name].off and name not in cloud.away]
        found.append({"address": address, "holders": holders, "unknown": unknown})
    return found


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
        "unchecked": view.unchecked,
        "failed_jobs": dict(view.failed_jobs),
        "services": {name: _service(view, service) for name, service in view.services.items()},
    }


def _service(host: HostView, view: ServiceView) -> dict[str, Any]:
    """`ok` is null where the service has no health check, or no result. `unknown`: no result, or no facts.

    A timeout shows a hung daemon, unless the host could not finish its own check either, which needs no daemon.
    """
    starved = bool(host.unchecked) and view.health_timed_out
    return {
        "ok": view.health.ok if view.health and not starved else None,
        "unknown": starved or bool(view.problem),
        "seen": view.health.seen.strip() if view.health else "",
        "facts": dict(view.facts) if view.facts is not None else None,
    }


def _vip_problems(cloud: Cloud, vips: Iterable[Mapping[str, Any]]) -> Iterable[StatusLine]:
    if PACEMAKER not in cloud.services:
        return
    for vip in vips:
        address = vip["address"]
        holders = vip["holders"]
        subject = f"the VIP {address}" if address == cloud.vip else f"the public VIP {address}"
        if not holders and vip["unknown"]:
            text = f"whether a host holds {subject} is unknown: {', '.join(vip['unknown'])} could not be read"
            yield StatusLine(text, trouble=True, code="VIP-UNKNOWN", subject=address)
        elif not holders:
            yield StatusLine(f"{subject} is on no host", trouble=True, code="VIP-NOT-ACTIVE", subject=address)
        elif len(holders) > 1 and not cloud.anycast:
            yield StatusLine(
                f"{subject} is on {' and '.join(holders)}", trouble=True, code="VIP-DUPLICATE", subject=address
            )


def _quorum_problems(quorum: Mapping[str, Mapping[str, Any]]) -> Iterable[StatusLine]:
    for name, each in quorum.items():
        if each["ok"] is None:
            text = f"whether {name} has quorum is unknown: {each['detail']}"
            yield StatusLine(text, trouble=True, code="SERVICE-QUORUM-UNKNOWN", subject=name)
        elif not each["ok"]:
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
        if host["unchecked"]:
            text = f"{name}: the state of its disks, links and jobs is unknown: {_line(host['unchecked'])}"
            yield StatusLine(text, trouble=True, code="HOST-STATE-UNKNOWN", hosts=(name,))
        for each in host["host_problems"]:
            # Without its figures, which vary.
            subject = "-".join(word for word in _WORD.findall(each.partition(":")[0]) if not word[0].isdigit())
            yield StatusLine(
                f"{name}: {_line(each)}", trouble=True, code="HOST-DEGRADED", subject=subject, hosts=(name,)
            )


def _job_problems(views: Views) -> Iterable[StatusLine]:
    """One line for each job, however many hosts run it: they share its cause, such as a store that is down."""
    failed: dict[str, dict[str, str]] = {}
    for host, view in views.items():
        for unit, reason in view.failed_jobs.items():
            failed.setdefault(unit.removesuffix(".service"), {})[host] = reason
    for job, reasons in failed.items():
        text = f"the job {job} failed on {', '.join(reasons)}"
        if reason := next(filter(None, reasons.values()), ""):
            text += f": {reason}"
        yield StatusLine(text, trouble=True, code="JOB-FAILED", subject=job, hosts=tuple(reasons))


def _unknown_members(cloud: Cloud, views: Views, hosts: Mapping[str, Mapping[str, Any]]) -> Iterable[StatusLine]:
    """A member without facts has no lines of its own, which must not pass for health.

    It is only a note if the member refused while another answered, since most facts are the same on all of them.
    """
    readable = {name for view in views.values() for name, member in view.services.items() if member.facts is not None}
    # The standby of a failover disk has no database to ask.
    standbys = {host.name for each in cloud.services.values() if each.strategy.disk for host in each.hosts}
    unknown: dict[tuple[str, bool], dict[str, str]] = {}
    for host, view in views.items():
        for name, member in view.services.items():
            state = hosts[host]["services"][name]
            if not state["unknown"] or state["ok"] is False:
                continue
            timed_out = member.health_timed_out or member.facts_timed_out
            trouble = timed_out or name not in readable
            if trouble or host not in standbys:
                why = state["seen"] if member.health_timed_out else member.problem
                unknown.setdefault((name, trouble), {})[host] = why
    for (name, trouble), reasons in unknown.items():
        text = f"the state of {name} on {', '.join(reasons)} is unknown: {_line(next(iter(reasons.values())))}"
        yield StatusLine(text, trouble=trouble, code="SERVICE-STATE-UNKNOWN", subject=name, hosts=tuple(reasons))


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
    """The quorum of each service that has one, as reported by its members. `ok` is null if it is unknown."""
    return {
        name: {
            "ok": found.holds,
            "members": found.serving,
            "of": found.of,
            "detail": found.detail,
            "unknown": list(found.unknown),
        }
        for name in services
        if (found := quorum_of(cloud, views, name))
    }


def _service_status(cloud: Cloud, views: Views, services: Iterable[str]) -> Iterable[StatusLine]:
    def reported(host: str, service: str) -> Mapping[str, Any]:
        found = _facts(views, host, service)
        return Unread(found) if unread(cloud, views, host, service) else found

    facts = {
        name: {host.name: reported(host.name, name) for host in placement.hosts}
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
