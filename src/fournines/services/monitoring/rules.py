"""Prometheus' alerting rules for the cloud's own health. Pure. Those for the SLO are in `ops/watch/rules.py`."""

from __future__ import annotations

from typing import Any

from fournines import codes

_STALE_S = 900


def rules(cloud: str) -> dict[str, Any]:
    of = f'cloud="{cloud}"'
    exporters = f"count by (cloud) (fournines_status_timestamp_seconds{{{of}}} > time() - {_STALE_S})"
    # Looks back, because a returning host is scraped only after its alert has cleared.
    in_service = f"unless on (host) max_over_time(fournines_host_out{{{of}}}[2m])"
    # Customers may fill these, and that fails only the requests that need them.
    disks = f'{of},mountpoint!~"/var/lib/(glance/staging|cinder/conversion|horizon/uploads)"'
    free, size = (f"node_filesystem_{name}_bytes{{{disks}}}" for name in ("avail", "size"))
    used, limit = (f"fournines_capacity_{name}{{{of}}}" for name in ("used", "limit"))
    # A controller that is cut off from the others is outvoted.
    problem = {
        "alert": "FourninesProblem",
        "expr": f"count by (cloud, id, code, subject, host, severity, cause) (fournines_problem{{{of}}})"
        f" >= on (cloud) group_left {exporters} / 2",
        "annotations": {name: _info(name) for name in ("summary", "remedy")},
    }
    slow = [
        _alert(
            "FourninesDiskFilling",
            f"({free} / {size} < 0.1 or {free} / {size} < 0.3 and predict_linear({free}[6h], 86400) < 0) {in_service}",
            "{{ $labels.host }}: {{ $labels.mountpoint }} has {{ $value | humanizePercentage }} free",
            code="ALERT-DISK-FILLING",
        ),
        _alert(
            "FourninesCapacityLow",
            f"max by (cloud, subject) ({used} / {limit} > 0.9"
            f" or {used} / {limit} > 0.6 and predict_linear({used}[7d], 14 * 86400) > {limit})",
            "{{ $labels.subject }}: {{ $value | humanizePercentage }} of the safe capacity is used",
            code="ALERT-CAPACITY-LOW",
        ),
        _alert(
            "FourninesExporterDown",
            f'up{{{of},host!="",failover=""}} == 0 {in_service}'
            f' or max by (cloud, job, failover) (up{{{of},failover!=""}}) == 0',
            "{{ or $labels.host $labels.failover }}: cannot scrape {{ $labels.job }}",
            code="ALERT-EXPORTER-DOWN",
        ),
        _alert(
            "FourninesNotificationsFailing",
            f"sum by (cloud, integration) (increase(alertmanager_notifications_failed_total{{{of}}}[5m])) > 0",
            "notifications by {{ $labels.integration }} fail",
            code="ALERT-NOTIFICATIONS-FAILING",
        ),
    ]
    blind = _alert("FourninesStatusUnknown", f"absent({exporters})", "no current status", code="ALERT-STATUS-UNKNOWN")
    blind["labels"] |= {"severity": "page", "cloud": cloud}
    heartbeat = {"alert": "FourninesDeadMansSwitch", "expr": exporters, "labels": {"severity": "heartbeat"}}
    return {
        "groups": [
            {"name": f"fournines-{cloud}-status", "interval": "5s", "rules": [problem, blind, heartbeat]},
            {"name": f"fournines-{cloud}-trends", "interval": "1m", "rules": slow},
        ]
    }


def _info(label: str) -> str:
    """A problem's text changes with its figures. As a label of the alert, each change would page again."""
    query = 'printf "fournines_problem_info{cloud=%q,id=%q}" $labels.cloud $labels.id | query'
    return f'{{{{ with {query} }}}}{{{{ . | first | label "{label}" }}}}{{{{ end }}}}'


def _alert(name: str, expr: str, summary: str, *, code: str) -> dict[str, Any]:
    return {
        "alert": name,
        "expr": expr,
        "for": "10m",
        "labels": {"severity": "ticket", "code": code},
        "annotations": {"summary": summary, "remedy": codes.catalogue()[code].fix},
    }
