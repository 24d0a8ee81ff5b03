"""The resources of projects that Keystone no longer has. They are customers' data, so they are only listed."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

from fournines.clients.verify.client import failures
from fournines.errors import HostError
from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.programs import on_host
from fournines.services.ceph import radosgw
from fournines.services.recovery.findings import ORPHANED, Finding, Scan

_PROJECT_ID = re.compile(r"[0-9a-f]{32}")
"""Services own some resources under other names, as Cinder does its image cache."""
_BATCH = 1000
_TIMEOUT_S = 600
_OPTIONS = {"loadbalancer": "--cascade ", "zone": "--all-projects "}


def orphans(site: Site, controller: str) -> Scan:
    """Raises HostError if that controller does not respond."""
    owned = _read(site, controller, "owners")
    unreadable: dict[str, str] = owned["unreadable"]
    gateway, tenants = _bucket_owners(site, unreadable)
    # After the owners, since a project is created before its resources.
    try:
        deleted = _deleted(site, {*owned["found"], *tenants})
    except failures() as error:
        return Scan(unreadable={**unreadable, "deleted projects": " ".join(str(error).split())[:300]})
    found: list[Finding] = []
    for start in range(0, len(deleted), _BATCH):
        listed = _read(site, controller, "resources", *deleted[start : start + _BATCH])
        unreadable |= listed["unreadable"]
        found += [_finding(each, _deletion(each)) for each in listed["found"]]
    try:
        found += _buckets(site, gateway, tenants.intersection(deleted))
    except HostError as error:
        unreadable["deleted projects' buckets"] = error.message
    return Scan(findings=tuple(sorted(found, key=lambda each: each.project)), unreadable=unreadable)


def _read(site: Site, controller: str, *words: str) -> dict[str, Any]:
    program = on_host("recovery_owned.py")
    return json.loads(site.run(controller, Command(argv=("python3", "-", *words), stdin=program, timeout=_TIMEOUT_S)))


def _deleted(site: Site, owners: Iterable[str]) -> list[str]:
    """Only a 404 for the project itself counts: Keystone may truncate a list."""
    identity: Any = site.client().sdk.identity
    listed = identity.get("/projects")
    listed.raise_for_status()
    missing = {each for each in owners if _PROJECT_ID.fullmatch(each)} - {it["id"] for it in listed.json()["projects"]}
    deleted: list[str] = []
    for project in sorted(missing):
        answer = identity.get(f"/projects/{project}")
        if answer.status_code == 404:
            deleted.append(project)
        else:
            answer.raise_for_status()
    return deleted


def _deletion(resource: Mapping[str, Any]) -> str:
    return f"openstack {resource['kind']} delete {_OPTIONS.get(resource['kind'], '')}{resource['id']}"


def _finding(resource: Mapping[str, Any], command: str) -> Finding:
    remedy = f"if nobody needs it: {command}"
    return Finding(**resource, state=ORPHANED, remedy=remedy, repairable=False, blocked="", error="", key="")


def _bucket_owners(site: Site, unreadable: dict[str, str]) -> tuple[str, set[str]]:
    """A gateway's host that responds, and the projects that have a bucket. Each project is its own tenant."""
    placement = site.cloud.services.get("radosgw")
    for host in placement.hosts if placement else ():
        command = Command(
            argv=(*radosgw.admin(site.cloud, host, site.vault), "metadata", "list", "bucket"), timeout=120
        )
        try:
            names: list[str] = json.loads(site.run(host.name, command))
        except HostError as error:
            unreadable["deleted projects' buckets"] = error.message
        else:
            unreadable.pop("deleted projects' buckets", None)
            return host.name, {each.partition("/")[0] for each in names if "/" in each}
    return "", set()


def _buckets(site: Site, gateway: str, projects: Collection[str]) -> Iterator[Finding]:
    for project in sorted(projects):
        admin = radosgw.admin(site.cloud, site.cloud.host(gateway), site.vault)
        command = Command(argv=(*admin, "bucket", "stats", f"--uid={project}${project}"), timeout=_TIMEOUT_S)
        for each in json.loads(site.run(gateway, command)):
            name = f"{project}/{each['bucket']}"
            resource = {
                "service": "radosgw",
                "kind": "bucket",
                "id": name,
                "project": project,
                "size": sum(usage.get("size", 0) for usage in each["usage"].values()),
                "created": datetime.fromisoformat(each["creation_time"]).timestamp(),
            }
            # Its owner chose the name, and the operator will paste the command.
            removal = shlex.join((*admin, "bucket", "rm", "--purge-objects", f"--bucket={name}"))
            yield _finding(resource, f"on {gateway}, {removal}")
