"""Storage: checks `ok-to-stop` for the host's Ceph daemons and sets `noout`, so a reboot triggers no rebalancing."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Sequence

from fournines.errors import HostError, NinesError
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.facts import MON, OSD
from fournines.ops.maintain import Duty, Views
from fournines.ops.maintain.site import Site

RECOVERY_S = 3600.0
"""The timeout for Ceph's recovery after the host returns."""


class Storage(Duty):
    name = "storage"
    mark = (MON, "noout")
    # Live migration causes heavy I/O.
    after = ("compute", "network", "gateway")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        found = {host.name for name in (OSD, MON) if name in cloud.services for host in cloud.services[name].hosts}
        return tuple(host.name for host in cloud.hosts if host.name in found)

    def possible(self, site: Site, host: str, views: Views) -> None:
        if reasons := _ceph(site, "spare", host):
            raise NinesError(
                f"the Ceph daemons on {host} are not ok-to-stop: {'; '.join(reasons)}",
                "see ceph status on a monitor's host; wait until all placement groups are active+clean",
                code="MAINTAIN-CEPH-UNSAFE",
            )

    def drain(self, site: Site, host: str) -> Sequence[str]:
        _ceph(site, "out", host)
        return ()

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        _ceph(site, "back", host)

        def left() -> str:
            behind = _ceph(site, "whole", host)
            return f"Ceph to recover: {', '.join(behind)}" if behind else ""

        site.wait(self.name, RECOVERY_S, left, "see nines status; the host is back, and Ceph is still recovering")


def _ceph(site: Site, what: str, host: str) -> list[str]:
    """Run `ceph_maintain.py` on the first monitor host that succeeds, trying `host` itself last."""
    *mons, last = sorted((each.name for each in site.cloud.services[MON].hosts), key=lambda name: name == host)
    command = Command.python("ceph_maintain.py", what, host, awaits="Ceph", timeout=60, flags="-c")
    for name in mons:
        with contextlib.suppress(HostError):
            return json.loads(site.run(name, command))
    return json.loads(site.run(last, command))
