"""The off-site backup's daemons on storage and compute hosts. Each polls an object in Ceph for work."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services.ceph import cluster as ceph
from fournines.services.offsite import settings
from fournines.services.offsite.options import NAME, WORKER
from fournines.services.render import daemon, restart_after, server_unit
from fournines.state import Vault

_WORKER_UNIT = "fournines-offsite-worker.service"
_WORKER_CONF = "/etc/fournines/offsite-worker.json"
_GUESTS_UNIT = "fournines-offsite-guests.service"
_GUESTS_CONF = "/etc/fournines/offsite-guests.json"
_GUESTS_PROGRAM = "/usr/local/lib/fournines/offsite_guests.py"


def _is_active(unit: str) -> Command:
    return Command(awaits=f"{unit} to be active", argv=("systemctl", "is-active", unit))


class OffsiteWorker(Scheduled):
    name = WORKER
    roles = ("storage",)
    by_default = False
    strategies = (LOCAL,)
    needs = (Needs(NAME, soft=True, first=True),)
    packages = settings.PACKAGES
    log_units = (_WORKER_UNIT,)

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return NAME in chosen and chosen[NAME].get("workers") is not False

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from settings.files(cloud, host, vault)
        config = settings.shared(cloud, vault) | {"host": host.name}
        yield File.private(_WORKER_CONF, json.dumps(config, indent=1) + "\n")
        unit = server_unit(
            "Copies disks for the off-site backup",
            ("Environment", f"FOURNINES_OFFSITE={_WORKER_CONF}"),
            ("ExecStart", f"{settings.PROGRAM} work"),
            ("Nice", "19"),
            # Before any OSD.
            ("OOMScoreAdjust", "1000"),
            *restart_after("10"),
        )
        yield from daemon(_WORKER_UNIT, unit, settings.PROGRAM, _WORKER_CONF)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return _is_active(_WORKER_UNIT)


class OffsiteGuests(Scheduled):
    name = "offsite-guests"
    roles = ("compute",)
    by_default = False
    strategies = (LOCAL,)
    needs = (Needs("nova-compute", "local", soft=True, first=True),)
    packages = ceph.CLIENT_PACKAGES
    log_units = (_GUESTS_UNIT,)

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return NAME in chosen

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        config = {"host": host.name, "ceph": settings.ceph_login(cloud, vault, "nova")}
        yield File(path=_GUESTS_PROGRAM, content=on_host("offsite_guests.py"))
        yield File(path=_GUESTS_CONF, content=json.dumps(config) + "\n")
        start = ("ExecStart", f"/usr/bin/python3 -I {_GUESTS_PROGRAM} {_GUESTS_CONF}")
        unit = server_unit("Snapshots a guest's disks at one instant", start, *restart_after("10"))
        yield from daemon(_GUESTS_UNIT, unit, _GUESTS_PROGRAM, _GUESTS_CONF)

    def health(self, cloud: Cloud, host: Host) -> Command:
        return _is_active(_GUESTS_UNIT)
