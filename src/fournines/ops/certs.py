"""The cloud's certificates: those in the vault, compared with those that the hosts serve."""

from __future__ import annotations

import datetime as dt
import json
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from fournines.deploy.inspect import HostView
from fournines.model.cloud import Cloud
from fournines.services import StatusLine, service_as
from fournines.services.protocols import Networked
from fournines.state import Vault, series

if TYPE_CHECKING:
    from cryptography import x509

WARN = 30
"""Days before expiry from which a certificate is a problem."""
WARN_CA = 180
"""The same for the CA, whose successor must reach all clients first."""
_OVERDUE = 114
"""Hosts renew a certificate with 132 days left, and `nines apply` does so for them from 115."""
_DAY = 86400
_VERIFY_FAILED = re.compile(r"CERTIFICATE_VERIFY_FAILED\] certificate verify failed: ([^(]*[^( ])")
"""Python's ssl error for a certificate that fails verification. The group is the reason."""


class Issuer(Protocol):
    def certificates(self) -> Mapping[str, x509.Certificate]: ...


def names(cloud: Cloud) -> dict[str, dict[str, str]]:
    """Certificate name -> host -> the service that presents the certificate there."""
    found: dict[str, dict[str, str]] = {}
    for name, placement in cloud.services.items():
        if placement.strategy.supervisor != "elsewhere":
            for host in placement.hosts:
                for one in service_as(cloud, name, Networked).certificates(cloud, host):
                    found.setdefault(one.name, {})[host.name] = name
    return dict(sorted(found.items()))


def expiries(cloud: Cloud, vault: Vault) -> dict[str, float]:
    """The expiry (Unix time) of each daemon certificate in the vault, and of the CA as `ca`."""
    issued = vault.certificates()
    return {name: issued[name].not_valid_after_utc.timestamp() for name in ("ca", *names(cloud)) if name in issued}


def of(cloud: Cloud, vault: Vault, views: Mapping[str, HostView]) -> dict[str, dict[str, Any]]:
    """The object that `nines certs --json` prints. See `check`."""
    return check(cloud, vault, views)[0]


def check(
    cloud: Cloud, vault: Issuer, views: Mapping[str, HostView]
) -> tuple[dict[str, dict[str, Any]], list[StatusLine]]:
    """The state of each certificate by name (the CA as `ca`), and all problems with their codes. Issues nothing.

    A state is {hosts, not_after (ISO 8601), days_left, refused, problems}. `not_after` is the earliest expiry among the
    vault's certificate and the valid ones that hosts serve; it and `days_left` are null before the first is issued.
    The CA's problems include those of each host's renewal.

    `refused` lists the hosts whose certificate fails verification. That is a problem even if the service is unhealthy,
    since it may be the cause. An unreachable host, or an unhealthy service that serves none, is no certificate problem.
    """
    issued = vault.certificates()
    found: dict[str, dict[str, Any]] = {}
    all_problems: list[StatusLine] = []
    for name, hosts in {"ca": dict.fromkeys((host.name for host in cloud.hosts), ""), **names(cloud)}.items():
        ends = [issued[name].not_valid_after_utc.timestamp()] if name in issued else []
        problems: list[StatusLine] = []
        refused: list[str] = []
        for host, service in hosts.items():
            served = views[host].certificates.get(name)
            member = views[host].services.get(service)
            if served is not None and (why := _VERIFY_FAILED.search(served.seen)):
                refused.append(host)
                remedy = ": nines certs rotate" if "expired" in why[1] else ""
                line = f"certificate {name} on {host} fails verification ({why[1]}){remedy}"
                problems.append(StatusLine(line, trouble=True, code="CERT-VERIFY-FAILED", subject=name))
                continue
            if served is None or (member is not None and member.health is not None and not member.health.ok):
                continue
            if not served.ok:
                line = f"{host} serves no valid certificate {name}: {' '.join(served.seen.split())[:160]}"
                problems.append(StatusLine(line, trouble=True, code="CERT-NOT-SERVED", subject=name))
                continue
            seen = json.loads(served.seen)
            ends.append(float(seen["not_after"]))
            problems += _outdated(name, host, seen, issued.get(name))
        if name == "ca":
            problems += [line for host in hosts for line in _renewal_problems(host, views[host])]
        end = dt.datetime.fromtimestamp(min(ends), dt.UTC) if ends else None
        left = int((end.timestamp() - time.time()) // _DAY) if end else None
        # A certificate that expires with the CA cannot be renewed; the CA's own line reports it.
        expires_with_ca = name != "ca" and "ca" in issued and end == issued["ca"].not_valid_after_utc
        if left is not None and left < (WARN_CA if name == "ca" else WARN) and not expires_with_ca:
            when = f"expires in {left} days" if left >= 0 else "has expired"
            remedy = "nines secrets rotate ca" if name == "ca" else "nines certs rotate"
            line = f"certificate {name} {when}: {remedy}"
            problems.append(
                StatusLine(
                    line, trouble=True, code="CERT-CA-EXPIRING" if name == "ca" else "CERT-EXPIRING", subject=name
                )
            )
        found[name] = {
            "hosts": list(hosts),
            "not_after": end.isoformat(timespec="seconds") if end else None,
            "days_left": left,
            "refused": refused,
            "problems": [each.text for each in problems],
        }
        all_problems += problems
    return found, all_problems


def _outdated(name: str, host: str, seen: Mapping[str, Any], issued: x509.Certificate | None) -> Iterable[StatusLine]:
    """`seen`: what the host serves. Any certificate of the vault's series will do, until it is overdue."""
    if issued is None or not series.same(issued.serial_number, int(seen["serial"], 16)):
        line = f"certificate {name} on {host} differs from the vault's: nines apply"
        yield StatusLine(line, trouble=True, code="CERT-MISMATCH", subject=name)
    elif float(seen["not_after"]) < min(issued.not_valid_after_utc.timestamp(), time.time() + _OVERDUE * _DAY):
        line = f"{host} does not serve the renewed certificate {name}: nines apply"
        yield StatusLine(line, trouble=True, code="CERT-RENEWAL-FAILED", subject=name)


def _renewal_problems(host: str, view: HostView) -> Iterable[StatusLine]:
    # A host that could check nothing has a line of its own.
    if view.renewal is None or (view.unchecked and not view.renewal.ok):
        return
    if not view.renewal.ok:
        # The last line of a traceback has the cause.
        cause = view.renewal.seen.strip().rpartition("\n")[2][:160]
        line = f"unknown whether {host} renews its certificates: {cause}"
        yield StatusLine(line, trouble=True, code="CERT-RENEWAL-UNKNOWN", subject="renewal")
    elif causes := json.loads(view.renewal.seen):
        line = f"{host} does not renew its certificates ({'; '.join(causes)}): nines apply"
        yield StatusLine(line, trouble=True, code="CERT-RENEWAL-FAILED", subject="renewal")


def text(found: Mapping[str, Mapping[str, Any]], away: Sequence[str]) -> str:
    """A line per certificate, then the unreachable hosts, then the problems."""
    width = max(len(name) for name in found)
    lines = [f"{name:<{width}}  {_expiry(one):<21}  {', '.join(one['hosts'])}" for name, one in found.items()]
    if away:
        lines.append(f"not checked on unreachable hosts: {', '.join(away)}")
    return "\n".join([*lines, *(problem for one in found.values() for problem in one["problems"])])


def _expiry(one: Mapping[str, Any]) -> str:
    if one["refused"] or one["days_left"] is None:
        return f"{'refused' if one['refused'] else 'none yet':>9}"
    return f"{one['days_left']:>4} days  {one['not_after'][:10]}"
