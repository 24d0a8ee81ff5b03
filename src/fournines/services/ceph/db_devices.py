"""The block.db devices of a host: which OSDs use each, and how it is divided (`onhost/ceph_db_shares.py`)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from fournines.model.resources import Disk
from fournines.model.steps import Command, PreflightCheck
from fournines.services.ceph.cluster import Osd
from fournines.services.ceph.onhost.ceph_db_shares import MIB, SIGNATURE

_MIN_SHARE = 1 << 30


@dataclass(frozen=True, slots=True)
class DbDevice:
    path: str
    osds: tuple[Osd, ...]
    signature: str
    """The first bytes of the device once it is divided."""

    @property
    def plan(self) -> Mapping[str, object] | None:
        """How to divide it; None if its one OSD takes it whole."""
        stated = self._stated_slots
        if stated is None and len(self.osds) == 1:
            return None
        uuids = [osd.uuid for osd in self.osds]
        return {"signature": self.signature, "slots": stated or len(uuids), "stated": bool(stated), "osds": uuids}

    @property
    def _stated_slots(self) -> int | None:
        return next((osd.disk.db_slots for osd in self.osds if osd.disk.db_slots), None)

    def resource(self, had: str) -> Disk:
        """Whatever the cloud file says now, the device may be divided or belong whole to one of its OSDs. Neither is
        foreign data that `--wipe` could erase."""
        return Disk(
            path=self.path,
            minimum=(self._stated_slots or len(self.osds)) * _MIN_SHARE + (2 * MIB if self.plan else 0),
            serial=None,
            ours=(self.signature, *(osd.label for osd in self.osds)),
            called=f"{self.osds[0].host.name}:{self.path}",
            had=had,
            wipe=self.osds[0].disk.wipe_db,
            other_encryption=tuple(osd.signature(encrypted=not osd.disk.encrypted) for osd in self.osds),
        )


def of(osds: Sequence[Osd], fsid: str) -> tuple[DbDevice, ...]:
    """The devices of one host's OSDs."""
    paths = dict.fromkeys(osd.disk.db for osd in osds if osd.disk.db)
    return tuple(
        DbDevice(path, tuple(osd for osd in osds if osd.disk.db == path), f"{SIGNATURE}{fsid}\n{osds[0].host.name}\n")
        for path in paths
    )


def preflight_checks(host: str, devices: Sequence[DbDevice]) -> Iterable[PreflightCheck]:
    wanted = [
        {"device": each.path, "plan": each.plan, "osds": {osd.id: osd.uuid for osd in each.osds}} for each in devices
    ]
    if wanted:
        yield PreflightCheck(
            host=host,
            found=Command.python("ceph_db_check.py", host, request=wanted),
            remedy="an OSD keeps its block.db, and shares keep their size. Remove the old disks from the cloud file "
            "and apply; then add disks under new names",
        )
