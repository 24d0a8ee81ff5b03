"""Base class for faults that bind-mount other files over a daemon's own, and make the daemon load them.

The original files are never modified. They are back as soon as the mounts are gone: after the heal, the host's heal
timer, or a reboot (including one by a fence).
"""

from __future__ import annotations

import copy
import json
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatch
from typing import Literal, Self

from fournines.drills.faults import Means, undo_on
from fournines.drills.faults._daemon import DaemonFault
from fournines.drills.faults._timer import arm_timer, disarm_timer
from fournines.errors import DrillError
from fournines.hosts import Host, run
from fournines.model.cloud import Host as Specified
from fournines.model.resources import Resource, Unit
from fournines.programs import on_host
from fournines.services import services_in

# A unit that is not enabled is managed by Pacemaker, which decides where it starts.
# The timer is disarmed before anything starts: only the mounts are the fault, and the wait for a healthy cloud reports
# a daemon that fails to start.
_UNDO = """
how= unit= others=
if cd {folder} 2> /dev/null; then
    while read -r _ _ _ root path _; do
        case $root in {root}/*) umount --lazy "$path" ;; esac
    done < /proc/self/mountinfo
    read -r how unit others < unit
    cd /
    rm -rf {folder}
fi
{disarm}
[ -n "$unit" ] && [ "$how" != nothing ] || exit 0
systemctl reset-failed "$unit" 2> /dev/null || true
# A reload may be refused because of the injected fault.
if [ "$how" = reload ] && systemctl is-active --quiet "$unit" && systemctl reload "$unit"; then
    :
elif systemctl is-enabled --quiet "$unit"; then
    systemctl --no-block restart "$unit"
fi
# Dependent units stop with this one but do not restart with it, such as Pacemaker with Corosync.
if systemctl is-enabled --quiet "$unit"; then
    for each in $others; do
        if systemctl is-enabled --quiet "$each"; then systemctl --no-block start "$each"; fi
    done
fi
"""


@dataclass(frozen=True, slots=True)
class Change:
    """The file changes for one host's daemon."""

    units: tuple[str, ...]
    """Candidates: the first running one is affected."""
    files: Mapping[str, Mapping[str, str]]
    """Path -> its replacement `content`, or text to `prepend`."""
    how: Literal["reload", "restart", "nothing"]
    """`nothing`: the daemon rereads the files on each use."""


class OverlayFault(DaemonFault):
    """Heal: unmount the replacements, and reload or restart the daemon."""

    down: bool = False
    """The daemon is expected to fail with the changed files."""
    _changes: Mapping[str, Change] | None = None

    @abstractmethod
    def change(self, means: Means, host: Specified, units: Sequence[Unit], resources: Sequence[Resource]) -> Change:
        """The change for one host, given the targeted units and all of the service's resources. Raises DrillError."""

    def equipped(self, means: Means, names: Sequence[str]) -> Self:
        """Raises DrillError when a host has no file to replace."""
        changes: dict[str, Change] = {}
        for name in names:
            host = means.cloud.host(name)
            if host not in means.cloud.services[self.service].hosts:
                raise DrillError(
                    f"{name} has no {self.service}", "choose a host that runs it", code="TARGET-UNSUITABLE"
                )
            resources = list(services_in(means.cloud)[self.service].resources(means.cloud, host, means.vault))
            units = [each for each in resources if isinstance(each, Unit) and fnmatch(each.name, self.units)]
            if not units:
                raise DrillError(f"{name} has no {self.units}", "choose a host that runs it", code="TARGET-UNSUITABLE")
            changes[name] = self.change(means, host, units, resources)
        equipped = copy.copy(self)
        equipped._changes = changes
        return equipped

    def inject(self, targets: Sequence[Host]) -> None:
        if self._changes is None:
            raise TypeError(f"{self.name} was not equipped")
        for host in targets:
            change = self._changes[host.name]
            request = {
                "folder": self._folder,
                "undo": self._undo,
                "arm": arm_timer(self.name, f"sh {self._folder}/undo"),
                "files": change.files,
                "units": change.units,
                "how": change.how,
                "down": self.down,
            }
            run(host, ["python3", "-c", on_host("overlay.py")], stdin=json.dumps(request), timeout=150)

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-ec", self._undo], timeout=150)

    @property
    def _folder(self) -> str:
        return f"/run/nines-{self.name}"

    @property
    def _undo(self) -> str:
        # mountinfo gives a bind mount's root relative to its filesystem, here /run.
        root = self._folder.removeprefix("/run")
        return _UNDO.format(folder=self._folder, root=root, disarm=disarm_timer(self.name))
