"""Ceph OSDs, one for each disk. An OSD formats its own disk if that is empty (`onhost/ceph_osd_store.py`).

A disk removed from the cloud file is drained first: its OSD is marked out, its data is backfilled elsewhere, and only
then is it stopped and purged. The removal is refused if the data would not fit or too few failure domains would remain.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable
from typing import Literal

from fournines.model.cloud import Cloud, Host, Needs, Spread
from fournines.model.derived import per_cloud
from fournines.model.disks import shared_db_devices
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError, FailsOver, Scheduled, Validated
from fournines.model.resources import Directory, Disk, File, Resource, Sysctl, Unit
from fournines.model.spec.model import MIN_DISK_GIGABYTES
from fournines.model.steps import Check, Command, Disruption, OkToStop, PreflightCheck, Step
from fournines.model.strategies import EXTERNAL, REPLICATED
from fournines.programs import on_host
from fournines.services.ceph import classes, db_devices, encryption, pools
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.cluster import CONF, LIBRARY, Osd
from fournines.services.ceph.onhost.ceph_retire import DRAIN_S
from fournines.services.protocols import Drainable, Monitored, Networked, Provisioned, Replicated, Supervised
from fournines.state import Vault

_STORE = f"{LIBRARY}/ceph_osd_store.py"
_WANTED = "/etc/ceph/fournines-osds.json"
_UNIT = "/etc/systemd/system/ceph-osd@.service"


class CephOsd(Scheduled, FailsOver, Validated, Provisioned, Networked, Supervised, Monitored, Replicated, Drainable):
    """A host with a dead disk counts as healthy: waiting would not help, and Ceph recovers the data elsewhere."""

    name = "ceph-osd"
    roles = ("storage",)
    strategies = (REPLICATED,)
    designs = (EXTERNAL,)
    # The manager is needed for pool changes and statistics, but not for I/O.
    needs = (Needs("ceph", "majority"), Needs("ceph-mgr", "any", changes=True))
    ports = (Port(ceph.OSD_PORTS[0], last=ceph.OSD_PORTS[1], reach="links"),)
    # Drills use strace to inject disk errors and latency (`drills/faults/_disk.py`).
    packages = ("ceph-osd", "strace")
    masked = ("ceph-crash.service",)
    log_units = ("ceph-osd@*.service",)
    letter = "O"

    def with_external(self, external: Collection[str], hosts: tuple[Host, ...]) -> tuple[Host, ...] | None:
        return () if "ceph" in external and not self.placed(hosts) else None

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        hosts = cloud.having("storage")
        divides = any(shared_db_devices(host.disks) or any(disk.db_slots for disk in host.disks) for host in hosts)
        return (*(("fdisk",) if divides else ()), *(encryption.CLIENT_PACKAGES if encryption.hosts(cloud) else ()))

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        return encryption.validate(cloud)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        own = _osds_on(cloud, host, vault)
        devices = db_devices.of(own, ceph.fsid(vault))
        plans = {device.path: device.plan for device in devices}
        yield from map(_disk, own)
        yield from (device.resource(had=_WANTED) for device in devices)
        # With the kernel's 65,536 the fifteenth OSD of a host may not start. Debian's package raises it too, but only
        # from the next boot on. Kernel-wide: a container cannot set it.
        if not host.container:
            yield Sysctl(key="fs.aio-max-nr", value="1048576")
        yield from ceph.conf_files(cloud, host, vault)
        yield File(path=_STORE, content=on_host("ceph_osd_store.py"))
        prepare = f"/usr/bin/python3 {_STORE} %i"
        yield File(path=_UNIT, content=ceph.daemon_unit(cloud, "ceph-osd", "Ceph's OSD", prepare))
        yield File(path=_WANTED, content=json.dumps({osd.id: _paths(osd) for osd in own}, indent=1) + "\n")
        for osd in own:
            yield Directory(path=_folder(osd), owner="ceph", group="ceph", mode=0o750)
            yield File.private(f"{_folder(osd)}/keyring", ceph.keyring(vault, f"osd.{osd.id}"), "ceph")
            wanted = {"uuid": osd.uuid, "block": osd.disk.path, "block.db": osd.disk.db}
            shares = {"db_shares": plan} if osd.disk.db and (plan := plans[osd.disk.db]) else {}
            encrypted = {"encrypted": True} if osd.disk.encrypted else {}
            yield File(path=_device_file(osd), content=json.dumps({**wanted, **shares, **encrypted}) + "\n")
            yield Unit(name=osd.unit, reads=(CONF, _UNIT), disks=_paths(osd))

    def health(self, cloud: Cloud, host: Host) -> Check:
        return self._query("its OSDs to be active", "health")

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop | None:
        """Requires `osd ok-to-stop`. Recovery from a dead disk takes hours, during which every host is healthy, but
        stopping another host could take PGs below `min_size` and block clients."""
        if not self.spread(cloud).spare:
            return None
        awaits = "enough replicas on other hosts (osd ok-to-stop)"
        check = Command.python("ceph_maintain.py", "spared", host.name, flags="-c", awaits=awaits, timeout=20)
        return OkToStop(host=cloud.services["ceph"].hosts[0].name, check=check, must=True)

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """A stopping OSD tells the monitors, so its placement groups peer without waiting for heartbeats."""
        impact = "disk and object I/O pauses while placement groups peer"
        if not self.spread(cloud).spare:
            impact = "outage: disk and object I/O blocks until the OSDs are back"
        yield Disruption(units=self.log_units, impact=impact, exclusive=True)

    def spread(self, cloud: Cloud) -> Spread:
        """Some PGs block once more than `size - min_size` failure domains are down at the same time."""
        chosen = ceph.options(cloud)
        return Spread(chosen.failure_domain, chosen.size - chosen.min_size, chosen.size)

    def parts(self, cloud: Cloud, host: Host) -> Iterable[str]:
        shared = shared_db_devices(host.disks).values()
        return (*(disk.name for disk in host.disks), *(f"{disks[0].name}.db" for disks in shared))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return self._query("its OSDs' status", "facts")

    def _query(self, awaits: str, mode: str) -> Command:
        return Command.python("ceph_osd_facts.py", mode, _WANTED, awaits=awaits, timeout=10)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from encryption.steps(cloud, vault)
        # With classes the managers' stage has registered them.
        if cloud.services[self.name].hosts and not ceph.options(cloud).classes:
            yield registration(cloud, vault)

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if cloud.services[self.name].hosts:
            yield from _retire(cloud, ceph.osds(cloud, vault))

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        if cloud.services[self.name].hosts:
            yield self._stranded(cloud, vault)
            yield _class_changes(cloud, vault)
        for host in cloud.services[self.name].hosts:
            yield from db_devices.preflight_checks(
                host.name, db_devices.of(_osds_on(cloud, host, vault), ceph.fsid(vault))
            )

    def _stranded(self, cloud: Cloud, vault: Vault) -> PreflightCheck:
        mon = cloud.services["ceph"].hosts[0].name
        wanted = ",".join(str(osd.id) for osd in ceph.osds(cloud, vault))
        hosts = ",".join(host.name for host in cloud.services[self.name].hosts)
        return PreflightCheck(
            host=mon,
            found=Command.python("ceph_retire.py", "stranded", wanted, hosts, timeout=20, flags="-c"),
            remedy="put it back into the cloud file, and run nines remove HOST first. If the host is dead, power "
            "it off",
        )


def _osds_on(cloud: Cloud, host: Host, vault: Vault) -> list[Osd]:
    return _osds_by_host(cloud, vault).get(host.name, [])


@per_cloud
def _osds_by_host(cloud: Cloud, vault: Vault) -> dict[str, list[Osd]]:
    """All at once, so that new ids follow the order of the cloud file."""
    return {host.name: list(ceph.osds_on(host, vault)) for host in cloud.services["ceph-osd"].hosts}


def _folder(osd: Osd) -> str:
    return f"/var/lib/ceph/osd/ceph-{osd.id}"


def _device_file(osd: Osd) -> str:
    """The file from which `ceph_osd_store.py` reads the OSD's UUID and devices."""
    return f"{_folder(osd)}/fournines.json"


def _paths(osd: Osd) -> tuple[str, ...]:
    return (osd.disk.path, osd.disk.db) if osd.disk.db else (osd.disk.path,)


def _disk(osd: Osd) -> Disk:
    disk = osd.disk
    return Disk(
        path=disk.path,
        minimum=MIN_DISK_GIGABYTES << 30,
        serial=disk.serial,
        ours=osd.label,
        called=disk.serial or f"{osd.host.name}:{disk.path}",
        had=_device_file(osd),
        wipe=disk.wipe,
        other_encryption=(osd.signature(encrypted=not disk.encrypted),),
    )


def registration(cloud: Cloud, vault: Vault) -> Step:
    """The step that gives every OSD its id, key and device class."""
    wanted = [
        {
            "id": osd.id,
            "uuid": osd.uuid,
            "key": ceph.cephx(vault, f"osd.{osd.id}"),
            **({"class": osd.disk.device_class} if osd.disk.device_class else {}),
        }
        for osd in ceph.osds(cloud, vault)
    ]
    racks = {host.name: host.rack for host in cloud.services["ceph-osd"].hosts if host.rack}
    return ceph.ensure(cloud, "register the OSDs", {"osds": wanted, "racks": racks})


def _class_changes(cloud: Cloud, vault: Vault) -> PreflightCheck:
    by_rack = ceph.options(cloud).failure_domain == "rack"
    wanted = {
        "pools": classes.of_pools(cloud),
        "own_rule": [pool.name for pool in pools.of(cloud) if pool.keeps_own_rule],
        "osds": [
            {
                "id": osd.id,
                "class": osd.disk.device_class,
                "bytes": osd.disk.size,
                "domain": osd.host.rack if by_rack else osd.host.name,
            }
            for osd in ceph.osds(cloud, vault)
        ],
    }
    return PreflightCheck(
        host=cloud.services["ceph"].hosts[0].name,
        found=Command.python("ceph_class_changes.py", timeout=20, flags="-c", request=wanted),
        remedy="do that, or restore the previous device classes in the cloud file",
    )


def evacuation(cloud: Cloud, vault: Vault, host: str, verb: Literal["status", "out"]) -> Command:
    """For a monitor's host: that verb of `onhost/ceph_retire.py`, for the OSDs of one host."""
    words = (verb, ",".join(str(osd.id) for osd in _osds_on(cloud, cloud.host(host), vault)))
    return Command.python("ceph_retire.py", *words, timeout=120, flags="-c")


def _retire(cloud: Cloud, found: Iterable[Osd]) -> Iterable[Step]:
    """The steps that drain, stop and purge the OSDs of disks that were removed from the cloud file."""
    wanted = sorted(osd.id for osd in found)
    mon = cloud.services["ceph"].hosts[0].name
    own = ",".join(map(str, wanted))

    def program(name: str, *words: str, timeout: float = 20) -> Command:
        return Command.python(
            name, *words, awaits="the OSDs of removed disks to be drained and purged", timeout=timeout, flags="-c"
        )

    yield Step(
        name="drain undeclared OSDs",
        host=mon,
        done=program("ceph_retire.py", "drained", own),
        run=program("ceph_retire.py", "drain", own, timeout=DRAIN_S + 300),
        timeout=15,
        remedy="see ceph status. A backfill goes on by itself: run nines apply again when it has ended",
    )
    for host in cloud.services["ceph-osd"].hosts:
        yield Step(
            # Distinct names make the hosts go one at a time.
            name=f"stop undeclared OSDs on {host.name}",
            host=host.name,
            done=program("ceph_osd_remove.py", "ended", own),
            run=program("ceph_osd_remove.py", "end", own, timeout=DRAIN_S),
            remedy=f"see nines logs {host.name} ceph-osd. If an OSD is still deleting data, run nines apply later",
        )
    yield Step(
        name="purge undeclared OSDs",
        host=mon,
        done=program("ceph_retire.py", "forgotten", own),
        run=program("ceph_retire.py", "forget", own, timeout=120),
    )
