"""What a host needs to renew its certificates by itself: their series, a timer, and a run at boot."""

from __future__ import annotations

import json
import zlib
from collections.abc import Iterable, Sequence
from dataclasses import replace

from fournines.deploy.agent.renewal_rule import SPREAD
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Stage
from fournines.programs import on_host
from fournines.services.render import periodic, unit
from fournines.services.tls import RENEWAL_CONFIG, RENEWAL_JOB, RenewedFile

_PROGRAM = "/usr/local/lib/fournines/renew_certificates.py"
_RUN = ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} {RENEWAL_CONFIG}")
_AT_BOOT = f"{RENEWAL_JOB}-at-boot.service"


def added(base: Stage, services: Iterable[Stage]) -> Stage:
    """The base stage with the renewal of the certificates that these stages put on each host."""
    declared: dict[str, list[Resource]] = {}
    for stage in services:
        for part in stage.parts:
            declared.setdefault(part.host, []).extend(part.resources)
    parts = tuple(
        replace(part, resources=(*part.resources, *_resources(part.host, declared.get(part.host, ()))))
        for part in base.parts
    )
    return replace(base, parts=parts)


def _resources(host: str, declared: Sequence[Resource]) -> Iterable[Resource]:
    files = {each.path: each.series for each in declared if isinstance(each, RenewedFile)}
    if not files:
        return
    units = [
        {"name": each.name, "reads": each.reads, "reload_reads": each.reload_reads}
        for each in declared
        if isinstance(each, Unit) and not files.keys().isdisjoint(each.reload_reads)
    ]
    # Members renew at different times, so that a reload that goes wrong does so on one of them first.
    delay = SPREAD * (zlib.crc32(host.encode()) % 1024) / 1024
    # It has no secret, but a diff of certificates tells nothing.
    yield File.private(RENEWAL_CONFIG, json.dumps({"delay": delay, "units": units, "files": files}, indent=1) + "\n")
    yield File(path=_PROGRAM, content=on_host("renew_certificates.py"))
    yield from periodic(
        RENEWAL_JOB,
        "Renewal of certificates",
        "OnCalendar=minutely",
        "RandomizedDelaySec=20",
        "AccuracySec=1",
        needs=("ConditionPathExists", RENEWAL_CONFIG),
        # Without systemd's three lines for each run.
        service=[_RUN, ("TimeoutStartSec", "900"), ("SyslogLevel", "notice"), ("LogLevelMax", "notice")],
    )
    # A host may have been off past an expiry. Every daemon starts after basic.target, and does so even if this fails.
    content = unit(
        "Renewal of certificates before daemons start",
        unit=[("DefaultDependencies", "no"), ("After", "sysinit.target"), ("Before", "basic.target")],
        service=[("Type", "oneshot"), _RUN, ("TimeoutStartSec", "60")],
    )
    yield File(path=f"/etc/systemd/system/{_AT_BOOT}", content=content)
    yield Unit(name=_AT_BOOT, running=None)
