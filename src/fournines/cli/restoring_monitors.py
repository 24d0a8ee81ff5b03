"""The work of `nines restore --ceph-monitors`: ask, rebuild, converge, and report."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from fournines.cli.build import build
from fournines.cli.clouds import connect
from fournines.cli.progress import watch
from fournines.cli.restoring import confirm
from fournines.deploy.lock import cloud_lock
from fournines.ops.maintain.site import Site
from fournines.ops.restore import monitors

_CONSEQUENCES = (
    "Ceph's monitors have no quorum. Their stores are replaced by one from the OSDs.\n"
    "All guests are powered off and boot again. Ceph's users and settings that the\n"
    "cloud file does not have are lost."
)


@dataclass(frozen=True, slots=True)
class Result:
    cloud: str
    new_hosts: Sequence[str]
    rebuilt: monitors.Rebuilt | None = None
    """None after a dry run."""
    converged: bool = False
    seconds: float = 0

    def as_json(self) -> dict[str, Any]:
        return asdict(self)

    def text(self) -> str:
        if self.rebuilt is None:
            return _CONSEQUENCES
        found = self.rebuilt
        lines = [f"{self.cloud}: Ceph is back from epoch {found.epoch} of osd.{found.osd}, after {self.seconds:.0f} s."]
        lines += [f"osd.{number} had no store." for number in found.empty]
        return "\n".join(lines + ["The controllers are new. Next: nines restore ARCHIVE"] * (not self.converged))


def run(given: str | None, without: Sequence[str], *, dry_run: bool, yes: bool) -> Result:
    """Raises NinesError."""
    cloud, state, fleet = connect(given, gather=True)
    title = f"restore {cloud.name}"
    with cloud_lock(cloud, state, fleet, "restore --ceph-monitors"):
        with watch(title) as observer:
            new = monitors.examine(Site(cloud, fleet, state.vault(), observer).without(without))
        if dry_run:
            return Result(cloud.name, new)
        confirm(_CONSEQUENCES, yes=yes)
        began = time.monotonic()
        # An apply would give new controllers empty databases.
        converges = not {host.name for host in cloud.having("control")} <= {*new}
        with watch(title) as observer:
            rebuilt = monitors.rebuild(Site(cloud, fleet, state.vault(), observer).without(without), new, state.journal)
            if converges:
                build(cloud, state, fleet, observer, always_verify=True, without=without)
    return Result(cloud.name, new, rebuilt, converges, round(time.monotonic() - began, 3))
