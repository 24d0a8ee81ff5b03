"""The cloud's certificates: what the vault holds, and what the hosts really show."""

from __future__ import annotations

import datetime as dt
import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from fournines.deploy.inspect import HostView
from fournines.model.cloud import Cloud
from fournines.services import catalogue
from fournines.state import Vault

WARN = 30
"""Days before its end from which a certificate is a problem. `nines apply` renews it from then on, if all hosts are
there."""
_DAY = 86400
_REFUSED = re.compile(r"CERTIFICATE_VERIFY_FAILED\] certificate verify failed: ([^(]*[^( ])")
"""How Python's ssl says that it was shown a certificate and did not trust it, and why."""


def names(cloud: Cloud) -> dict[str, dict[str, str]]:
    """Every certificate that some daemon shows -> its hosts -> the service that shows it there."""
    found: dict[str, dict[str, str]] = {}
    for name, placement in cloud.services.items():
        if placement.strategy.supervisor != "elsewhere":
            for host in placement.hosts:
                for one in catalogue()[name].certificates(cloud, host):
                    found.setdefault(one.name, {})[host.name] = name
    return dict(sorted(found.items()))


def ends(cloud: Cloud, vault: Vault) -> dict[str, float]:
    """When each one ends that the vault has for a daemon, and the authority's as `ca`: seconds since 1970."""
    held = vault.certificates()
    return {name: held[name].not_valid_after_utc.timestamp() for name in ("ca", *names(cloud)) if name in held}


def of(cloud: Cloud, vault: Vault, views: Mapping[str, HostView]) -> dict[str, dict[str, Any]]:
    """By name, the authority's own as `ca`: {hosts, not_after (ISO 8601), days_left, refused, problems}; makes none.

    `not_after` is the earliest of what the vault holds and the good ones that hosts show; it and `days_left` are null
    when there is none yet. `refused` are the hosts that show one that is not trusted, such as an expired one: that is a
    problem however their service is, which may be ill of just that. That a host cannot be asked, or that a service
    which is not healthy shows none, is not a problem of its certificate.
    """
    held = vault.certificates()
    found: dict[str, dict[str, Any]] = {}
    for name, hosts in {"ca": dict.fromkeys((host.name for host in cloud.hosts), ""), **names(cloud)}.items():
        ends = [held[name].not_valid_after_utc.timestamp()] if name in held else []
        problems: list[str] = []
        refused: list[str] = []
        for host, service in hosts.items():
            shown = views[host].certificates.get(name)
            member = views[host].services.get(service)
            if shown is not None and (why := _REFUSED.search(shown.seen)):
                refused.append(host)
                mend = ": nines certs rotate" if "expired" in why[1] else ""
                problems.append(f"{host}'s certificate {name} is refused ({why[1]}){mend}")
                continue
            if shown is None or (member is not None and member.health is not None and not member.health.ok):
                continue
            if not shown.ok:
                problems.append(f"{host} shows no good certificate {name}: {' '.join(shown.seen.split())[:160]}")
                continue
            seen = json.loads(shown.seen)
            ends.append(float(seen["not_after"]))
            if name not in held or held[name].serial_number != int(seen["serial"], 16):
                problems.append(f"{host} shows another certificate {name} than the vault's: nines apply")
        end = dt.datetime.fromtimestamp(min(ends), dt.UTC) if ends else None
        left = int((end - dt.datetime.now(dt.UTC)).total_seconds() // _DAY) if end else None
        # One that ends with the authority cannot be renewed: that one's line tells.
        last = name != "ca" and "ca" in held and end == held["ca"].not_valid_after_utc
        if left is not None and left < WARN and not last:
            when = f"ends in {left} days" if left >= 0 else "has ended"
            mend = "it needs a new vault" if name == "ca" else "nines certs rotate"
            problems.append(f"the certificate {name} {when}: {mend}")
        found[name] = {
            "hosts": list(hosts),
            "not_after": end.isoformat(timespec="seconds") if end else None,
            "days_left": left,
            "refused": refused,
            "problems": problems,
        }
    return found


def text(found: Mapping[str, Mapping[str, Any]], away: Sequence[str]) -> str:
    """A line each, then which hosts could not be asked, then what is wrong."""
    width = max(len(name) for name in found)
    lines = [f"{name:<{width}}  {_end(one):<21}  {', '.join(one['hosts'])}" for name, one in found.items()]
    if away:
        lines.append(f"no answer from {', '.join(away)}: what is shown there was not seen")
    return "\n".join([*lines, *(problem for one in found.values() for problem in one["problems"])])


def _end(one: Mapping[str, Any]) -> str:
    if one["refused"] or one["days_left"] is None:
        return f"{'refused' if one['refused'] else 'none yet':>9}"
    return f"{one['days_left']:>4} days  {one['not_after'][:10]}"
