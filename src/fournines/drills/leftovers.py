"""Removes the rows, objects, images, guests and volumes that probes create.

This runs after a drill, and also before one, in case the previous drill was killed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from operator import call

from fournines.clients.prober import cleanup
from fournines.clients.probes import Api, Probe
from fournines.drills import blocks, objects, rows
from fournines.errors import DrillError, HostError
from fournines.hosts import Host
from fournines.parallel import parallel


@dataclass(frozen=True, slots=True, kw_only=True)
class Leftovers:
    """The cleanup for these probes."""

    probes: Sequence[Probe]
    api: Api
    """Used to remove objects and guests."""
    members: Sequence[Host]
    """The hosts with a privileged database client. Rows are deleted through the first that responds."""
    client: Host | None
    """The Ceph client that removes RBD images. None: no probe creates any."""
    guests: bool
    """Whether the cloud can run guests. If so, the probes' guests, volumes and floating IPs are removed."""
    note: Callable[[str, str], None]
    """Receives a stage and a progress message."""

    def clear(self) -> None:
        """Before the probes start: remove all leftovers and prepare the bucket. Raises DrillError."""
        parallel(call, (self._rows, self._images, self._guests, partial(objects.ready, self.api, self.probes)))

    def remove_guests(self, failed: Callable[[str], None]) -> None:
        """After the probes stop: remove their guests, which would use CPU and confuse the audits.

        `failed` receives a note if that fails.
        """
        try:
            self._guests()
        except DrillError as error:
            failed(f"{error.message}; the next drill removes them")

    def remove(self) -> None:
        """After the audits: remove rows, images and objects. Raises DrillError."""
        parallel(call, (self._rows, self._images, partial(objects.remove, self.api, self.probes)))

    def _guests(self) -> None:
        if self.guests and (removed := cleanup.remove(self.api)):
            self.note("guests", f"removed {removed} guests, floating IPs and volumes of the probes")

    def _rows(self) -> None:
        errors: list[str] = []
        for member in self.members:
            try:
                removed = rows.remove(member, self.probes)
            except HostError as error:
                errors.append(error.message)
                continue
            if removed:
                self.note("rows", f"removed {removed} rows of the probes")
            return
        raise DrillError(
            f"could not remove the probes' rows: {'; '.join(errors)}", "see nines status", code="DRILL-CLEANUP-FAILED"
        )

    def _images(self) -> None:
        """Includes the images of a killed drill, once their watchers have timed out."""
        if self.client is None:
            return
        try:
            busy = blocks.remove(self.client)["busy"]
        except HostError as error:
            raise DrillError(
                f"could not remove the probes' images: {error.message}", "see nines status", code="DRILL-CLEANUP-FAILED"
            ) from None
        if busy:
            self.note("images", f"{len(busy)} are still in use: the next drill removes them")
