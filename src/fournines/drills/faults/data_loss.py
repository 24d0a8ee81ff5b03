"""Drop a table after a backup; only a restore recovers it.

It needs a lab with `services.backup`, because every database write after the backup is lost.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence

from fournines.deploy import stages
from fournines.deploy.apply import apply
from fournines.drills.faults import Fault, Means
from fournines.errors import DrillError
from fournines.events import Observer, silent
from fournines.hosts import Host, lab, run
from fournines.ops import backups
from fournines.ops.maintain.site import Site
from fournines.ops.restore import origin
from fournines.ops.restore.archive import opened
from fournines.ops.restore.run import examine, restore
from fournines.programs import on_host
from fournines.services.backup import service as backup
from fournines.services.backup.options import NAME
from fournines.state import State, age

_FOLDER = "/var/tmp/fournines-drill"  # noqa: S108 - on a lab's host
ARCHIVE = "data-loss.tar.age"
"""In the cloud's state folder, encrypted for the lab's SSH key. It stays, so that a killed drill can be repaired."""


class DataLoss(Fault):
    name = "data-loss"
    letter = "X"
    target = "writer"
    blocks = True
    loses_data = True
    means: Means

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        if means.cloud.profile.operator_hosts or NAME not in means.cloud.services:
            message, remedy = (
                f"{self.name} needs a lab with backups",
                "add services.backup to a lab; see docs/recover/backup.md",
            )
            raise DrillError(message, remedy, code="TARGET-UNSUITABLE")
        if foreign := [name for name in names if name not in backups.controllers(means.cloud)]:
            raise DrillError(f"{foreign[0]} is not a controller", f"use {self.target}", code="TARGET-UNSUITABLE")
        bound = copy.copy(self)
        bound.means = means
        return bound

    def inject(self, targets: Sequence[Host]) -> None:
        site, host = self._site(silent), targets[0].name
        readers = [each.recipient for each in self._identities()]
        settings = backup.settings(site.cloud, site.vault, host, readers, _FOLDER)
        take = ("python3", "-ISc", on_host("database_backup.py"), "-", "take")
        taken = backups.take_with(site, host, take, "nothing was destroyed", settings)
        with open(self.state.folder / ARCHIVE, "wb") as file:
            move = ("sh", "-c", 'cat "$0" && rm "$0"', taken.place)
            site.stream(NAME, host, move, backup.TIMEOUT_S, code="BACKUP-FAILED", remedy="", stdout=file)
        self.destroy(targets)

    def destroy(self, targets: Sequence[Host]) -> None:
        run(targets[0], ["mariadb", "-e", "DROP TABLE keystone.assignment"])

    def heal(self, targets: Sequence[Host]) -> None:
        """Nothing but a restore undoes it."""

    def recover(self, observer: Observer) -> None:
        site, state = self._site(observer), self.state
        with open(state.folder / ARCHIVE, "rb") as file, opened(ARCHIVE, file, self._identities(), state.folder) as it:
            if doubt := origin.of_archive(it, self._identities()).doubt:
                raise DrillError(doubt, "restore a backup with nines restore", code="RESTORE-UNVERIFIED")
            restore(site, it, examine(site, it), state.journal, readers=None)
        apply(stages.stages(site.cloud, site.vault), site.fleet, observer, state.journal)

    @property
    def state(self) -> State:
        return State(self.means.cloud.name)

    def _site(self, observer: Observer) -> Site:
        return Site(self.means.cloud, self.means.fleet, self.means.vault, observer)

    def _identities(self) -> list[age.Identity]:
        return age.read_identities(lab.ssh_key(self.state))
