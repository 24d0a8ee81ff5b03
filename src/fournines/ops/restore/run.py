"""The restore procedure.

    examine   preflight, and what will be lost; changes nothing
    restore   deploy the database if it is missing -> mark -> lock the services' accounts -> save the current databases
              -> stop the daemons -> load -> correct the rows -> unlock -> flush the caches -> unmark

The caller then converges the cloud, which starts the daemons. Locked accounts keep half-loaded databases from daemons
that a reboot or Pacemaker starts meanwhile, and the mark blocks `apply`. A killed run can be repeated.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO

from fournines.deploy import causes, skip_hosts
from fournines.deploy import stages as deploy
from fournines.deploy.apply import apply
from fournines.deploy.preflight import preflight
from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.cells import name_in, service_of
from fournines.model.steps import Command, Stage
from fournines.ops import backups
from fournines.ops.facts import GALERA, MON, OSD, members
from fournines.ops.maintain.site import Site
from fournines.ops.restore import cells, differences, guests, nova_rows, rbd, reconcile, sql
from fournines.ops.restore.archive import Archive
from fournines.ops.restore.differences import Difference
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.services import services_in
from fournines.services.backup import options as backup_options
from fournines.services.backup import service as backup
from fournines.services.backup.onhost.database_backup import DUMP, cell_dump
from fournines.services.backup.onhost.database_restore import MARKER
from fournines.services.galera.base import UNFINISHED_RESTORE
from fournines.services.openstack.common import cell_access, collations, database
from fournines.services.openstack.neutron.backend import uses_ovn
from fournines.services.pacemaker import managed
from fournines.services.pacemaker.managed import moved_units
from fournines.services.protocols import PacemakerManaged, Supervised

_STAGE = "restore"
REPLACED = f"{backup_options.FOLDER}/replaced"
"""Where the replaced databases are saved. Nothing deletes them."""
_AGAIN = "correct the cause, then run nines restore again; the APIs stay down until then"


@dataclass(frozen=True, slots=True)
class Situation:
    stages: tuple[Stage, ...]
    """Without the preflight check for an unfinished restore."""
    new_hosts: tuple[str, ...]
    database_up: bool
    lost: dict[str, int]
    """Kind -> how many were created after the backup."""
    without: Collection[str] = ()
    removed_cells: Collection[str] = ()
    ovn: bool = False
    regions: Sequence[str] = ()
    """The clouds that use this one's Keystone."""


@dataclass(frozen=True, slots=True)
class Restored:
    replaced: str | None
    """HOST:PATH of the archive of the replaced databases."""
    corrections: Sequence[guests.Correction]
    repairs: Sequence[sql.Repair] = ()
    differences: Sequence[Difference] = ()


def examine(
    site: Site,
    archive: Archive,
    without: Collection[str] = (),
    removed_cells: Collection[str] = (),
    *,
    half_built: bool = False,
) -> Situation:
    """`without`: dead hosts. `half_built`: libvirt and Ceph need not work yet. Raises NinesError."""
    cloud, began = site.cloud, time.monotonic()
    cells.require_declared(cloud, archive, removed_cells)
    skip_hosts.require_skippable(cloud, without)
    site.observer(Event("start", "look"))
    stages = skip_hosts.stages_without(deploy.stages(replace(cloud, away=frozenset(without)), site.vault), without)
    stages = tuple(map(resumable, stages))
    states, _ = preflight(stages, site.fleet)
    new = tuple(name for name, state in states.items() if not state.deployed)
    if members(cloud, MON) and {*members(cloud, MON)} <= {*new} and not {*members(cloud, OSD)} <= {*new}:
        raise NinesError(
            "all Ceph monitors are on newly installed hosts: new ones would not know the data on the OSDs",
            "first run nines restore --ceph-monitors",
            code="RESTORE-CEPH-LOST",
        )
    lost, all_up = Counter[str](), True
    for cell in (None, *cloud.cells):
        hosts = [host.name for host in database.hosts(cloud, cell)]
        up = [name for name in hosts if states[name].health[name_in(GALERA, cell)].ok]
        lost.update(differences.created_since(site, up[0], archive.time) if up else {})
        all_up &= up == hosts
        if cell and cell not in archive.cells:
            site.note("look", f"the archive lacks {cell}, whose database is not replaced; see docs/plan/cells.md")
    if not half_built:
        # The restore needs libvirt to respond on every host.
        guests.domains(site, states.keys() - {*new})
        rbd.read(site, None, without)
    site.observer(Event("done", "look", seconds=time.monotonic() - began))
    return Situation(
        stages, new, all_up, dict(lost), without, removed_cells, uses_ovn(cloud), [*cloud.regions.values()]
    )


def resumable(stage: Stage) -> Stage:
    """Without the preflight check that an unfinished restore fails."""
    checks = tuple(each for each in stage.preflight_checks if each.found != UNFINISHED_RESTORE)
    return replace(stage, preflight_checks=checks)


def deploy_services(site: Site, found: Situation, journal: Path, *services: str) -> None:
    """Converges those services, in all cells, and what they need. Raises NinesError."""
    wanted = [stage for stage in found.stages if service_of(stage.name) in services]
    needed = {each.name: each for stage in wanted for each in (*causes.needed_by(stage, found.stages), stage)}
    apply(tuple(needed.values()), site.fleet, site.observer, journal)


def restore(
    site: Site,
    archive: Archive,
    found: Situation,
    journal: Path,
    readers: Sequence[str] | None,
    read_survivors: Callable[[], nova_rows.Survivors] | None = None,
) -> Restored:
    """`readers`: public keys for the archive of the replaced databases; None discards them. `read_survivors`: in place
    of `survivors`. Raises NinesError."""
    if not found.database_up:
        deploy_services(site, found, journal, GALERA)
    hosts = [host.name for host in database.hosts(site.cloud)]
    first, databases = hosts[0], database.declared(site.cloud)
    users = [each.service for each in databases]
    marks = parallel(lambda host: _shell(site, host, 'touch "$1" && sync "$1" && cat "$1"', MARKER), hosts)
    _lock_accounts(site, hosts, users, "LOCK")
    replaced = next(filter(None, marks), "-" if readers is None else "") or _save(site, hosts, users, readers or ())
    parallel(lambda host: _shell(site, host, 'printf %s "$2" > "$1" && sync "$1"', MARKER, replaced), hosts)
    _stop_daemons(site, [*users, *(name_in("nova-cell", cell) for cell in site.cloud.cells)])

    began = time.monotonic()
    site.observer(Event("start", _STAGE, f"loading {len(archive.manifest.databases)} databases", first))
    _load(site, first, archive.dump, archive.manifest.sha256[DUMP], archive.manifest.databases)
    for each in databases:
        if {*each.schemas} <= {*archive.manifest.databases}:
            _after_load(site, first, each)
    for cell in found.removed_cells if "nova" in archive.manifest.databases else ():
        sql.select(site, first, cells.unmap(cell))
    for cell, dump in archive.cells.items():
        if cell in found.removed_cells:
            continue
        member = cells.hosts(site.cloud)[cell][0]
        _shell(site, member, 'touch "$1"', MARKER)
        _load(site, member, dump, archive.manifest.sha256[cell_dump(cell)], cell_access.SCHEMAS)
        _shell(site, member, 'rm "$1"', MARKER)
    loaded = {*archive.manifest.databases} & {*site.cloud.services}
    actual = read_survivors() if read_survivors else survivors(site, archive, found)
    corrections, repairs = reconcile.offline(site, actual, loaded)
    left = differences.find(site, actual, loaded)
    site.observer(Event("done", _STAGE, "loaded", first, time.monotonic() - began))

    _lock_accounts(site, hosts, users, "UNLOCK")
    caches = [name for name in members(site.cloud, "memcached") if name not in found.new_hosts]
    parallel(lambda host: _shell(site, host, "systemctl try-restart memcached.service"), caches)
    parallel(lambda host: _shell(site, host, 'rm -f "$1" && sync "$(dirname "$1")"', MARKER), hosts)
    return Restored(None if replaced == "-" else replaced, corrections, repairs, left)


def survivors(site: Site, archive: Archive, found: Situation) -> nova_rows.Survivors:
    """Raises NinesError."""
    domains = guests.domains(site, site.fleet.keys() - {*found.new_hosts}, optional=found.without)
    ceph = rbd.read(site, archive.manifest.time.timestamp(), found.without)
    return nova_rows.Survivors([each for own in domains.values() for each in own], {*domains}, ceph)


def _load(site: Site, host: str, dump: IO[bytes], digest: str, databases: Sequence[str]) -> None:
    dump.seek(0)
    command = ("python3", "-ISc", on_host("database_restore.py"), digest, *databases)
    site.stream(_STAGE, host, command, backup.TIMEOUT_S, code="RESTORE-FAILED", remedy=_AGAIN, stdin=dump)


def _after_load(site: Site, host: str, loaded: database.Database) -> None:
    schema = loaded.schemas[0]
    # Before the repairs, which join these tables.
    if loaded.converted and (rows := sql.select(site, host, collations.mismatched(schema, loaded.converted))):
        sql.select(site, host, collations.convert(schema, (table for (table,) in rows)))
    if loaded.after_restore:
        sql.select(site, host, loaded.after_restore)


def _shell(site: Site, host: str, script: str, *words: str) -> str:
    return site.run(host, Command.shell(script, "sh", *words, timeout=600))


def _lock_accounts(site: Site, hosts: Sequence[str], services: Sequence[str], how: str) -> None:
    """On the controllers' database, whose members are `hosts`, and on each cell's."""
    for cluster in (hosts, *cells.hosts(site.cloud).values()):
        _lock_on(site, cluster, services, how)


def _lock_on(site: Site, hosts: Sequence[str], services: Sequence[str], how: str) -> None:
    users = [user for service in services for user in site.vault.generations("database").valid(service)]
    accounts = ", ".join(f"'{user}'@'%'" for user in users)
    site.run(hosts[0], database.write(f"ALTER USER IF EXISTS {accounts} ACCOUNT {how}"))
    if how == "LOCK":
        # Sessions are local to a member. An external server may not allow this; stopping the daemons ends them too.
        kill = "".join(f"KILL CONNECTION USER '{user}';\n" for user in users)
        command = Command.shell("mariadb --force; true", stdin=kill, timeout=120)
        parallel(lambda host: site.run(host, command), hosts)


def _save(site: Site, hosts: Sequence[str], users: Sequence[str], readers: Iterable[str]) -> str:
    """Archive the current databases; `-` if there are none. After a failure the cloud serves as before."""
    settings = backup.settings(site.cloud, site.vault, hosts[0], readers, REPLACED)
    existing = {row[0] for row in sql.select(site, hosts[0], "SHOW DATABASES")}
    if not existing & {*settings["databases"]} - {"fournines"}:
        cells.save_in_place(site, REPLACED)
        return "-"
    if site.cloud.cells:
        settings["cells"] = {cell: settings["cells"][cell] for cell in cells.with_data(site)}
    command = ("python3", "-ISc", on_host("database_backup.py"), "-", "take")
    remedy = "nothing was replaced. Correct the cause, or restore without saving the current databases: --discard"
    try:
        return backups.take_with(site, hosts[0], command, remedy, settings).where
    except HostError:
        _lock_accounts(site, hosts, users, "UNLOCK")
        parallel(lambda host: _shell(site, host, 'rm -f "$1"', MARKER), hosts)
        raise


def _stop_daemons(site: Site, services: Iterable[str]) -> None:
    """They cache rows. Pacemaker would restart the `moved_units`."""
    supervised: dict[str, list[str]] = {}
    units: dict[str, list[str]] = {}
    for name in services:
        service, placement = services_in(site.cloud)[name], site.cloud.services[name]
        for host in placement.hosts:
            if PacemakerManaged.of(service).supervised(site.cloud):
                supervised.setdefault(host.name, []).append(name)
            else:
                units.setdefault(host.name, []).extend(
                    {*Supervised.of(service).units(site.cloud)} - {*moved_units(site.cloud, name)}
                )
    site.observer(Event("start", _STAGE, "stopping the daemons that use the databases"))
    parallel(lambda host: site.run(host, managed.withdraw(host, supervised[host])), supervised)
    # Exit 5: a newly installed host does not have the units.
    parallel(lambda host: _shell(site, host, 'systemctl stop -- "$@" || test $? = 5', *units[host]), units)
