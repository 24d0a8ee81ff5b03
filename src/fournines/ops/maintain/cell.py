"""A cell's controller: only sets the mark. Its database member and broker hand over when they shut down."""

from __future__ import annotations

from collections.abc import Sequence

from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.ops.maintain import REASON, Duty
from fournines.ops.maintain.site import Site
from fournines.services.openstack.common import database


class Cell(Duty):
    name = "cell"
    mark = ("nova-cell", "drained")
    after = ("compute", "network", "storage")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.having("cell"))

    def drain(self, site: Site, host: str) -> Sequence[str]:
        _set_reason(site, host, f"'{REASON}'")
        return ()

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        _set_reason(site, host, "NULL")


def _set_reason(site: Site, host: str, value: str) -> None:
    """Nova's API changes only compute services. On a peer, since the host itself may be unhealthy."""
    peers = cells.controllers(site.cloud, site.cloud.host(host).cell)
    update = f"UPDATE nova.services SET disabled_reason = {value} WHERE topic = 'conductor' AND host = '{host}'"
    site.run(next((each.name for each in peers if each.name != host), host), database.write(update))
