"""`nines restore --ceph-monitors`: rebuilds the store of all Ceph monitors from the OSDs.

    stop Ceph's clients and power off the guests -> install Ceph's files -> stop Ceph -> find the newest OSD map
    -> build a store from it and the vault's keys -> give it to each monitor -> start Ceph

A running client cannot renew its ticket with the new store, so none may remain. The caller then converges the cloud,
which starts them again. A killed run can be repeated until the monitors have a quorum; then `apply` finishes it.
"""

from __future__ import annotations

import contextlib
import io
import json
import tarfile
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO

from fournines.deploy import causes
from fournines.deploy.apply import apply
from fournines.deploy.preflight import preflight
from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.resources import Unit
from fournines.model.steps import Command, HostPart, Stage
from fournines.ops.facts import MON, OSD, members
from fournines.ops.maintain.site import Site
from fournines.ops.rolling import runner_for
from fournines.ops.shutdown import order, run
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph import encryption, mon
from fournines.services.ceph.options import is_external
from fournines.services.render import ini

_STAGE = "monitors"
_TIMEOUT_S = 7200.0
_OSD_CAPS = {"caps mon": '"allow profile osd"', "caps mgr": '"allow profile osd"', "caps osd": '"allow *"'}


@dataclass(frozen=True, slots=True)
class Rebuilt:
    osd: int
    """The one whose maps were taken."""
    epoch: int
    empty: Sequence[int]
    """OSDs without a store."""


def examine(site: Site) -> tuple[str, ...]:
    """Returns the newly installed hosts. Raises NinesError if the rebuild must not run."""
    if is_external(site.cloud) or not members(site.cloud, MON):
        raise NinesError(f"{site.cloud.name} has no Ceph of its own", code="RESTORE-CEPH-NOT-LOST")
    unchecked = tuple(replace(stage, preflight_checks=(), steps=(), parts=_unchecked(stage)) for stage in site.stages())
    states, _ = preflight(unchecked, site.fleet)
    if any(parallel(lambda host: _has_quorum(site, host), members(site.cloud, MON))):
        message = "Ceph's monitors have a quorum: nothing was changed"
        raise NinesError(
            message, "nines apply replaces a lost one, and finishes a rebuild", code="RESTORE-CEPH-NOT-LOST"
        )
    return tuple(name for name, state in states.items() if not state.deployed)


def rebuild(site: Site, new_hosts: Sequence[str], journal: Path) -> Rebuilt:
    """The caller holds the lock. Raises NinesError."""
    stages = site.stages()
    (osds,) = (stage for stage in stages if stage.name == OSD)
    own = tuple(replace(stage, preflight_checks=()) for stage in (*causes.needed_by(osds, stages), osds))
    clients = [stage for stage in stages if stage.name in order.dependents(stages, {OSD})]
    deployed = replace(site, cloud=replace(site.cloud, away=site.cloud.away | {*new_hosts}))
    run.stop_guests(deployed, stages, runner_for(site, "restore").checkpoint, timeout=0)
    run.stop(deployed, order.waves(stages, {stage.name for stage in clients}))
    apply(tuple(_files_only(site, stage) for stage in own), site.fleet, site.observer, journal)
    run.stop(site, order.waves(stages, {stage.name for stage in own if stage.name.startswith(MON)}), only="ceph-")
    rebuilt = _rebuild_store(site)
    apply(own, site.fleet, site.observer, journal)
    for part in (part for stage in clients for part in stage.parts if part.host not in new_hosts):
        if managed := [each.name for each in part.resources if isinstance(each, Unit) and each.managed]:
            site.run(part.host, Command(argv=("systemctl", "try-restart", *managed), timeout=_TIMEOUT_S))
    return rebuilt


def _has_quorum(site: Site, host: str) -> bool:
    with contextlib.suppress(HostError):
        site.run(host, ceph.daemon_check("", "mon_status", "state", ("leader", "peon"), [f"mon.{host}"]))
        return True
    return False


def _unchecked(stage: Stage) -> tuple[HostPart, ...]:
    """Health checks would only time out."""
    return tuple(replace(part, health=None) for part in stage.parts)


def _files_only(site: Site, stage: Stage) -> Stage:
    """Without Ceph's daemons. Tang runs, so that encrypted disks open."""
    if not stage.name.startswith(MON):
        return stage
    parts = tuple(
        replace(part, ok_to_stop=None, resources=tuple(each for each in part.resources if not _is_daemon(each)))
        for part in _unchecked(stage)
    )
    return replace(stage, parts=parts, steps=tuple(encryption.steps(site.cloud, site.vault)) * (stage.name == OSD))


def _is_daemon(resource: object) -> bool:
    return isinstance(resource, Unit) and resource.name.startswith("ceph-") and not resource.masked


def _rebuild_store(site: Site) -> Rebuilt:
    began, osds = time.monotonic(), {osd.id: osd.host.name for osd in ceph.osds(site.cloud, site.vault)}
    site.observer(Event("start", _STAGE, f"reading {len(osds)} OSDs"))

    def read(host: str) -> dict[str, int]:
        own = [str(number) for number in osds if osds[number] == host]
        return json.loads(site.run(host, Command.python("mon_rebuild.py", "epochs", *own, timeout=_TIMEOUT_S)))

    epochs = {int(number): epoch for found in parallel(read, {*osds.values()}) for number, epoch in found.items()}
    if not epochs:
        raise NinesError("no OSD has a store", "check the disks in the cloud file", code="RESTORE-CEPH-UNREADABLE")
    newest, hosts = max(sorted(epochs), key=epochs.__getitem__), members(site.cloud, MON)
    site.observer(Event("start", _STAGE, f"building the store from epoch {epochs[newest]} of osd.{newest}"))
    with tempfile.TemporaryFile() as maps, tempfile.TemporaryFile() as store:
        _program(site, osds[newest], ("export", str(newest)), stdout=maps)
        _add_keyring(site, maps, [*osds])
        _program(site, hosts[0], ("rebuild", mon.STORE_CONF), stdin=maps, stdout=store)
        for host in hosts:
            _program(site, host, ("install", host), stdin=store)
    site.observer(Event("done", _STAGE, "rebuilt", seconds=time.monotonic() - began))
    return Rebuilt(newest, epochs[newest], sorted(osds.keys() - epochs.keys()))


def _add_keyring(site: Site, archive: IO[bytes], osds: Sequence[int]) -> None:
    """The apply creates all other users again."""
    keys = {f"osd.{number}": {"key": ceph.cephx(site.vault, f"osd.{number}"), **_OSD_CAPS} for number in osds}
    content = f"{mon.initial_keyring(site.vault)}\n{ini(keys)}".encode()
    member = tarfile.TarInfo("keyring")
    member.size, member.mode = len(content), 0o600
    archive.seek(0)
    with tarfile.open(fileobj=archive, mode="a") as opened:
        opened.addfile(member, io.BytesIO(content))


def _program(
    site: Site, host: str, words: Sequence[str], stdin: IO[bytes] | None = None, stdout: IO[bytes] | None = None
) -> None:
    if stdin:
        stdin.seek(0)
        stdin.flush()
    command, remedy = ("python3", "-ISc", on_host("mon_rebuild.py"), *words), "correct the cause, and run it again"
    site.stream(_STAGE, host, command, _TIMEOUT_S, code="RESTORE-FAILED", remedy=remedy, stdin=stdin, stdout=stdout)
