"""Finds and repairs stuck and leaked resources, with the recovery program of a controller."""

from __future__ import annotations

import time
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor, wait

from fournines.deploy.inspect import read_facts
from fournines.errors import NinesError
from fournines.events import Event
from fournines.ops.facts import members
from fournines.ops.maintain.site import Site
from fournines.ops.orphans import orphans
from fournines.services.recovery.findings import Finding, Scan
from fournines.services.recovery.service import Recovery, repair_command


def scan(site: Site, repair: Collection[Finding] = ()) -> Scan:
    """Scan the cloud, and repair those findings if they still hold. Raises NinesError."""
    stage, began, host = "repair" if repair else "scan", time.monotonic(), _coordinator(site)
    site.observer(Event("start", stage, host=host))
    with ThreadPoolExecutor(1) as pool:
        output = pool.submit(site.run, host, repair_command(each.key for each in repair))
        while wait([output], 2).not_done:
            site.observer(Event("wait", stage, "three surveys of the workers", host, time.monotonic() - began))
    found = Scan.model_validate_json(output.result())
    site.observer(Event("done", stage, seconds=time.monotonic() - began))
    return found


def with_orphans(site: Site, found: Scan) -> Scan:
    """Adds the resources of deleted projects. Raises NinesError."""
    began = time.monotonic()
    site.observer(Event("start", "projects", "looking for resources of deleted projects"))
    more = orphans(site, _coordinator(site))
    site.observer(Event("done", "projects", seconds=time.monotonic() - began))
    return Scan(findings=(*found.findings, *more.findings), unreadable=found.unreadable | more.unreadable)


def select(found: Scan, ids: Collection[str]) -> list[Finding]:
    """All findings, unless IDs are given. Raises NinesError."""
    if unknown := sorted({*ids} - {each.id for each in found.findings}):
        raise NinesError(
            f"not found stuck or leaked: {', '.join(unknown)}",
            "nines repair --dry-run lists the IDs",
            code="REPAIR-UNKNOWN-ID",
        )
    return [each for each in found.findings if not ids or each.id in ids]


def _coordinator(site: Site) -> str:
    """Preferably the host whose daemon acts, since they share a lock."""
    views = read_facts(site.cloud, site.fleet, members(site.cloud, Recovery.name), [Recovery.name])
    found = {host: view.services[Recovery.name].facts for host, view in views.items() if Recovery.name in view.services}
    running = {host: facts for host, facts in found.items() if facts}
    if not running:
        raise NinesError("no controller runs recovery", "nines status; nines apply", code="REPAIR-NO-CONTROLLER")
    return max(running, key=lambda host: "findings" in running[host])
