"""API servers: they refuse new connections, so load balancers fail over at once, and finish their open requests.

The host can then be powered off in any way without a failed request. A reboot reopens the servers.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.model.cloud import Cloud
from fournines.ops.maintain import Duty
from fournines.ops.maintain.site import Site
from fournines.services.openstack.common.uwsgi import out_of_service


def servers(cloud: Cloud, host: str) -> dict[str, str]:
    """ADDRESS:PORT of each load-balanced server on the host -> its endpoint."""
    return {
        f"{own.management}:{endpoint.port}": endpoint.name
        for placement in cloud.services.values()
        if placement.strategy.supervisor == "systemd"
        for own in placement.hosts
        if own.name == host
        for endpoint in placement.endpoints
    }


class ApiDuty(Duty):
    name = "api"
    # The state is only in the host's memory, and a reboot clears it.
    mark = None
    # The other duties use the APIs.
    after = ("compute", "network", "storage", "control", "cell", "jobs")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.hosts if servers(cloud, host.name))

    def drain(self, site: Site, host: str) -> Sequence[str]:
        own = servers(site.cloud, host)
        output = site.run(host, out_of_service(own, out=True))
        still_open = [name for server, name in own.items() if f" {server} " in output]
        return [f"{', '.join(still_open)}: client connections are still open, such as consoles"] if still_open else []

    def undrain(self, site: Site, host: str) -> None:
        site.run(host, out_of_service(servers(site.cloud, host), out=False))
