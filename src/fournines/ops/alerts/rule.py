"""Which problems page, which are tickets, and which are inhibited by their cause. Pure.

Invariants (tests/unit/ops/alerts/test_alert_rule.py):

1. Every problem is an alert. An inhibited one has the severity `none`, and names its cause.
2. An outage of a service is never inhibited by a host that is down or in maintenance.
3. Nor is a failed health check of another host, unless it only counts the missing member: the first host may stay
   down for a week.
4. An outage that cannot be ruled out pages like one that is known.

Alertmanager's own inhibitions cannot express these, and a site's Alertmanager would lack them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Literal

from fournines.model.cloud import Cloud
from fournines.services import StatusLine, service_as
from fournines.services.protocols import Monitored

HOST_DOWN, _UNHEALTHY, _NO_QUORUM = "HOST-UNREACHABLE", "SERVICE-UNHEALTHY", "SERVICE-NO-QUORUM"
_QUORUM = (_NO_QUORUM, "SERVICE-QUORUM-UNKNOWN")
_UNKNOWN, _JOB = "SERVICE-STATE-UNKNOWN", "JOB-FAILED"
OUTAGES = frozenset(
    (
        *("SERVICE-QUORUM-UNKNOWN", "VIP-UNKNOWN", "NOVA-CELL-UNKNOWN"),
        *(_NO_QUORUM, "VIP-NOT-ACTIVE", "VIP-DUPLICATE", "GALERA-AWAITS-MEMBER", "NOVA-CELL-DOWN", "DRBD-STANDALONE"),
        *("INSTANCE-HA-FENCE-FAILED", "PG_AVAILABILITY", "PG_DAMAGED", "OBJECT_UNFOUND", "OSD_FULL", "POOL_FULL"),
    )
)
"""Codes, and Ceph's health checks. To a monitoring host that survives the others, an outage is unknown: both page."""
_URGENT_JOBS = ("keystone-fernet",)
"""Without this hour's keys, a controller rejects the others' tokens. Any other failed job is a ticket."""
_TICKETS = frozenset(
    (
        *("BACKUP-STALE", "CERT-EXPIRING", "CERT-CA-EXPIRING", "CERT-MISMATCH", "PUBLIC-CERT-EXPIRING"),
        *("CERT-RENEWAL-FAILED", "CERT-RENEWAL-UNKNOWN"),
        *(
            "OFFSITE-STALE",
            "OFFSITE-INCOMPLETE",
            "OFFSITE-TEST-FAILED",
            "CEPH-HEALTH-CHECK",
            "CEPH-RECOVERY-NO-SPACE",
            "CEPH-DISK-DEAD",
            "COROSYNC-LINK-DOWN",
            "METERING-POLL-FAILED",
            "PACKAGE-VULNERABLE",
            "UPDATES-OVERDUE",
            _UNKNOWN,
        ),
    )
)
_MEMBER_LOST = {"MON_DOWN": "ceph"} | dict.fromkeys(
    ("OSD_DOWN", "OSD_HOST_DOWN", "OSD_RACK_DOWN", "PG_DEGRADED"), "ceph-osd"
)
"""Ceph's health check -> the service whose lost member explains it."""
_OF_A_MEMBER = (_UNHEALTHY, _UNKNOWN, "SERVICE-NO-BACKEND", "HEARTBEAT-STALE")
_OF_EACH_HOST = (*_OF_A_MEMBER, "PACEMAKER-CANNOT-FENCE", "KVM-UNAVAILABLE")
"""Lines that list hosts with separate problems. In others, such as a link's, the loss of one host explains it all."""


@dataclass(frozen=True, slots=True)
class Alert:
    code: str
    subject: str
    host: str
    severity: Literal["page", "ticket", "none"]
    cause: str = ""
    summary: str = field(default="", compare=False)


def alerts(cloud: Cloud, lines: Iterable[StatusLine], down: Mapping[str, str], drained: Collection[str]) -> set[Alert]:
    """`down`: host -> summary, for those that are unreachable or have not yet recovered. `drained`: in maintenance."""
    problems = [line for line in lines if line.trouble and line.code != HOST_DOWN]
    out = {*down, *drained}
    unhealthy = [line for line in problems if line.code == _UNHEALTHY and not _awaits_peer(cloud, line)]
    failed = {(line.subject, host) for line in unhealthy for host in line.hosts}
    lost = {line.subject for line in problems if line.code in _QUORUM} | {
        name
        for name, host in failed
        if host not in out and all(it.name in out or (name, it.name) in failed for it in cloud.services[name].hosts)
    }

    def causes(line: StatusLine, host: str) -> Iterator[str]:
        yield from sorted(out.intersection((host,) if line.code in _OF_EACH_HOST else line.hosts))
        service = line.subject if line.code == "DRBD-DEGRADED" else _MEMBER_LOST.get(line.subject, "")
        if service in cloud.services:
            yield from (each.name for each in cloud.services[service].hosts if each.name in out)
        if _awaits_peer(cloud, line):
            members = (each.name for each in cloud.services[line.subject].hosts)
            yield from (name for name in members if name in out or (line.subject, name) in failed)
        if line.code == _UNKNOWN and any(it.code == "HOST-STATE-UNKNOWN" and host in it.hosts for it in problems):
            yield host
        if line.code in _OF_A_MEMBER:
            yield from (it.subject for it in problems if it.code in _QUORUM and it.subject == line.subject)
            yield from _failed_needs(cloud, line.subject, host, lost, failed)

    found = {
        Alert(HOST_DOWN, "", host, "none" if host in drained else "page", "maintenance" * (host in drained), summary)
        for host, summary in down.items()
    }
    for line in problems:
        if OUTAGES & {line.code, line.subject}:
            # Without its hosts, which change during an outage.
            found.add(Alert(line.code, line.subject, "", "page", "", line.text))
            continue
        if line.code == _JOB:
            found.add(_job_alert(line, out))
            continue
        for host in line.hosts or ("",):
            cause = next(causes(line, host), "")
            severity = "none" if cause else "ticket" if line.code in _TICKETS else "page"
            found.add(Alert(line.code, line.subject, host, severity, cause, line.text))
    return found


def _job_alert(line: StatusLine, out: Collection[str]) -> Alert:
    """One alert, however many hosts run the job."""
    if all(host in out for host in line.hosts):
        return Alert(line.code, line.subject, "", "none", line.hosts[0], line.text)
    return Alert(line.code, line.subject, "", "page" if line.subject in _URGENT_JOBS else "ticket", "", line.text)


def _awaits_peer(cloud: Cloud, line: StatusLine) -> bool:
    text = service_as(cloud, line.subject, Monitored).awaits_peer if line.code == _UNHEALTHY else None
    return text is not None and text in line.text


def _failed_needs(
    cloud: Cloud, service: str, host: str, lost: Collection[str], failed: Collection[tuple[str, str]]
) -> Iterator[str]:
    for need in cloud.services[service].needs if service in cloud.services else ():
        if not need.soft:
            yield from _failed_needs(cloud, need.target, host, lost, failed)
            if need.target in lost or (need.alive == "local" and (need.target, host) in failed):
                yield need.target
