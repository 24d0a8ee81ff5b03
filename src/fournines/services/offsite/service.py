"""Nightly off-site backups of volumes, guests' disks, images and buckets. Deployed only if the cloud file names it.

Every controller has the job. A lock in Ceph lets one run at a time, and the others then find that night's recovery
point. The store's format is in docs/recover/offsite-format.md.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import ConfigError, Scheduled, Validated
from fournines.model.resources import File, Resource
from fournines.model.steps import Command, Step
from fournines.model.strategies import LOCAL
from fournines.services import FactsByHost, StatusLine
from fournines.services.backup import options as backup_options
from fournines.services.backup import service as backup
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import pools as ceph_pools
from fournines.services.ceph.options import is_external
from fournines.services.offsite import status
from fournines.services.offsite.onhost.offsite_points import RESTORING
from fournines.services.offsite.options import NAME, WORKER, OffsiteOptions, bucket
from fournines.services.offsite.settings import PACKAGES, PROGRAM, USER, files, shared
from fournines.services.openstack import cinder_backends
from fournines.services.openstack.common import cell_access
from fournines.services.protocols import Monitored, Provisioned, Supervised
from fournines.services.render import periodic
from fournines.services.tls import api_authority_file
from fournines.state import Vault

TIMEOUT_S = 14 * 86400
"""A first backup sends everything."""
_UNIT = "fournines-offsite"
_CONF = "/etc/fournines/offsite.json"


class Offsite(Scheduled, Validated, Provisioned, Supervised, Monitored):
    name = NAME
    by_default = False
    strategies = (LOCAL,)
    needs = (Needs("ceph-osd", "all-but-one", optional=True), Needs("galera", "local", soft=True))
    packages = PACKAGES
    options = OffsiteOptions
    settings: OffsiteOptions
    log_units = (f"{_UNIT}.service",)
    jobs = log_units

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        where = ("services", self.name)
        if backup_options.NAME not in cloud.services:
            yield ConfigError(where, "services.offsite needs services.backup, which archives the databases")
        elif bucket(cloud) is None:
            yield ConfigError(where, "services.offsite needs a bucket: set its key s3, or services.backup.s3")
        if not ceph.used(cloud) or is_external(cloud):
            yield ConfigError(where, "services.offsite copies from a Ceph cluster of the cloud's own; this has none")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from files(cloud, host, vault)
        yield File.private(_CONF, json.dumps(self._settings(cloud, host, vault), indent=1) + "\n")
        service = [("ExecStart", f"{PROGRAM} nightly"), ("TimeoutStartSec", str(TIMEOUT_S)), ("Nice", "19")]
        when = (f"OnCalendar={self.settings.hour:02}:00 UTC", "Persistent=true")
        idle = ("ConditionPathExists", f"!{RESTORING}")
        yield from periodic(_UNIT, "Off-site backup", *when, needs=idle, service=service)

    def _settings(self, cloud: Cloud, host: Host, vault: Vault) -> dict[str, Any]:
        has = cloud.services
        archive = backup.settings(cloud, vault, host.name, backup_options.recipients(cloud, vault), "")
        gateway = "radosgw" in has and cloud.url("radosgw").removesuffix(cloud.endpoints["radosgw"].path)
        return shared(cloud, vault) | {
            **self.settings.model_dump(include={"projects", "hour", "verify_days"}),
            "archive": {"settings": archive, "command": backup.PROGRAM},
            "databases": archive["databases"],
            "workers": [each.name for each in has[WORKER].hosts] if WORKER in has else [],
            "pools": [pool.name for pool in _rbd_pools(cloud)],
            "backends": {name: each.pool for name, each in cinder_backends.in_own_ceph(cloud).items()},
            "cells": {cell: cell_access.client_options(cloud, cell) for cell in cloud.cells},
            "gateway": gateway and {"url": gateway, "authority": api_authority_file(cloud)},
        }

    def health(self, cloud: Cloud, host: Host) -> Command:
        # A failed backup is a line of `status`. It must not block a rolling restart or a drill.
        return Command(awaits="the backup's timer to be active", argv=("systemctl", "is-active", f"{_UNIT}.timer"))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """A restore fills these pools before the services that own them are deployed."""
        pools = _rbd_pools(cloud)
        caps = dict(ceph.rbd_caps(*(pool.name for pool in pools)))
        if "radosgw" in cloud.services:
            caps |= {"mon": "profile rbd, allow r", "osd": f"{caps['osd']}, allow rwx tag rgw *=*"}
        yield ceph.provide(cloud, vault, self.name, pools=pools, users={f"client.{USER}": caps})

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """A wrong key or bucket shows now. The first backup may take days, so it continues in the background."""
        store = bucket(cloud)
        assert store is not None  # noqa: S101
        start = '"$0" prepare && systemctl start --no-block "$1"'
        for host in cloud.services[self.name].hosts[::-1]:
            yield Step(
                name=f"start the first off-site backup on {host.name}",
                host=host.name,
                done=Command(awaits="the off-site store", argv=(PROGRAM, "prepared", store[0].url.rstrip("/"))),
                run=Command.shell(start, PROGRAM, f"{_UNIT}.service", timeout=600),
                remedy=f"correct {store[1]}",
                advisory=True,
            )

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="an off-site backup", argv=(PROGRAM, "facts"))

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        members = [status.OffsiteFacts(each) for each in facts[self.name].values() if each]
        return status.lines(members) if members else ()


def _rbd_pools(cloud: Cloud) -> tuple[ceph.Pool, ...]:
    standard = (ceph_pools.IMAGES, ceph_pools.VMS, ceph_pools.VOLUMES, ceph_pools.BACKUPS)
    return *standard, *ceph_pools.of_backends(cloud)
