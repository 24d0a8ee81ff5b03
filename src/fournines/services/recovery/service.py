"""The daemon that ends interrupted operations (`onhost/recovery.py`)."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.model import cells
from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, Options, StatusLine
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools
from fournines.services.openstack import cinder_backends
from fournines.services.openstack.common import oslo
from fournines.services.protocols import Monitored, Supervised
from fournines.services.recovery.findings import Scan
from fournines.services.recovery.onhost.recovery import STATE
from fournines.services.recovery.onhost.recovery_access import CONFIG
from fournines.services.recovery.onhost.recovery_nova import FAIL_BUILD
from fournines.services.recovery.onhost.recovery_quotas import QUOTA_SYNC
from fournines.services.render import restart_after, unit
from fournines.state import Vault

_UNIT = "fournines-recovery.service"
_PROGRAM = "/usr/local/lib/fournines/recovery.py"
_SERVICES = ("cinder", "glance", "heat", "neutron", "nova", "octavia", "placement")
_STATUS_LINES = 10


class RecoveryOptions(Options):
    automatic: bool = True
    """End interrupted operations unattended. Otherwise they are only listed, for `nines repair`."""


class Recovery(Supervised, Monitored):
    """Facts: at; on the coordinator also the fields of `Scan`."""

    name = "recovery"
    strategies = (LOCAL,)
    needs = (
        Needs("recovery-agent", "local", soft=True, first=True),
        *(Needs(name, soft=True, first=True, optional=True) for name in _SERVICES),
    )
    options = RecoveryOptions
    stops_first = True
    packages = ()
    log_units = (_UNIT,)
    leaves = ()

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_PROGRAM, content=on_host("recovery.py"))
        yield File(path=FAIL_BUILD, content=on_host("nova_fail_build.py"))
        yield File(path=QUOTA_SYNC, content=on_host("cinder_quota_sync.py"))
        # The daemon rereads it.
        yield File(path=CONFIG, content=json.dumps(config(cloud), indent=1) + "\n")
        path = f"/etc/systemd/system/{_UNIT}"
        service = [
            ("ExecStart", f"/usr/bin/python3 {_PROGRAM} run"),
            ("RuntimeDirectory", "fournines-recovery"),
            *restart_after("5"),
        ]
        after = [("After", "network.target")]
        yield File(path=path, content=unit("Recovery of interrupted operations", unit=after, service=service))
        yield Unit(name=_UNIT, reads=(_PROGRAM, path))

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="the recovery daemon to start", argv=("cat", STATE))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return self.health(cloud, host)

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Notes, not problems: a customer's resource must not block maintenance."""
        for scan in map(Scan.model_validate, facts[self.name].values()):
            for each in sorted(scan.findings, key=lambda it: it.leaked)[:_STATUS_LINES]:
                text = f"recovery: {each.title}: {each.advice}"
                if each.leaked:
                    yield StatusLine(text, code="RECOVERY-LEAKED", subject=each.id)
                else:
                    yield StatusLine(text, code="RECOVERY-STUCK", subject=each.id)
            if (more := len(scan.findings) - _STATUS_LINES) > 0:
                yield StatusLine(f"recovery: {more} more; nines repair --dry-run lists all", code="RECOVERY-STUCK")
            if scan.unreadable:
                text = f"recovery: cannot check {', '.join(scan.unreadable)}: {next(iter(scan.unreadable.values()))}"
                yield StatusLine(text, code="RECOVERY-UNREADABLE")


def repair_command(keys: Iterable[str] = ()) -> Command:
    """For a controller: prints a `Scan`. Without keys it changes nothing."""
    return Command(argv=("python3", _PROGRAM, "repair"), stdin="\n".join(keys), timeout=3600)


def config(cloud: Cloud) -> dict[str, object]:
    services = [name for name in _SERVICES if name in cloud.services]
    return {
        "cloud": cloud.name,
        "automatic": RecoveryOptions.model_validate(cloud.services[Recovery.name].options).automatic,
        "services": services + ["ceph"] * ceph.used(cloud),
        # Only for the resources of deleted projects.
        "databases": [name for name in ("barbican", "designate") if name in cloud.services],
        "urls": {name: cloud.url(name) for name in services},
        "controllers": [host.name for host in cloud.services[Recovery.name].hosts],
        "hosts": {host.name: str(host.management) for host in cloud.services["recovery-agent"].hosts},
        "cells": {
            cell: {
                "brokers": oslo.brokers(cloud, cell or None)[0],
                "database_port": cells.database_port(cloud, cell) if cell else None,
                "controllers": [host.name for host in cloud.having("cell") if host.cell == cell],
            }
            for cell in ("", *cloud.cells)
        },
        "rbd_backends": [*cinder_backends.in_own_ceph(cloud)],
        "guest_pool": ceph.pool_name(cloud, pools.VMS.name) if ceph.used(cloud) else None,
    }
