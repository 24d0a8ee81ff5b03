"""Give one daemon an expired TLS certificate.

Established connections continue, and new ones fail verification. The certificate is signed by the cloud's CA and has
the right names: only its dates are wrong. No timer bounds the outage, because a TCP health check still passes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fournines.drills.faults import Means
from fournines.drills.faults._overlay import Change, OverlayFault
from fournines.errors import DrillError
from fournines.model.cloud import Cloud
from fournines.model.cloud import Host as Specified
from fournines.model.resources import Resource, Unit
from fournines.services import services_in
from fournines.services.protocols import Networked


class CertificateExpired(OverlayFault):
    name = "certificate-expired"
    letter = "B"
    bounded = False

    def subjects(self, cloud: Cloud) -> Iterator[tuple[str, Sequence[Specified]]]:
        """The main daemon of each service that serves a certificate."""
        for name, placement in cloud.services.items():
            service = services_in(cloud)[name]
            hosts = [
                host
                for host in placement.hosts
                if any(one.port for one in Networked.of(service).certificates(cloud, host))
            ]
            if hosts and placement.strategy.supervisor != "elsewhere":
                yield name, hosts

    def change(self, means: Means, host: Specified, units: Sequence[Unit], resources: Sequence[Resource]) -> Change:
        read = {path for unit in units for path in unit.reads}
        reloaded = {path for unit in units for path in unit.reload_reads}
        every = {path for each in resources if isinstance(each, Unit) for path in (*each.reads, *each.reload_reads)}
        service = services_in(means.cloud)[self.service]
        # A certificate that no unit lists is reread by the main daemon at each handshake, as etcd and RabbitMQ do.
        main = service.log_units[0] in {unit.name for unit in units}
        served = [
            one
            for one in Networked.of(service).certificates(means.cloud, host)
            if one.port and (one.path in read | reloaded or (main and one.path not in every))
        ]
        if not served:
            raise DrillError(
                f"{units[0].name} on {host.name} serves no TLS certificate",
                "choose a daemon that serves one",
                code="TARGET-UNSUITABLE",
            )
        files = {one.path: {"content": "".join(means.vault.expired(one.name, one.addresses))} for one in served}
        how = "restart" if files.keys() & read else "reload" if files.keys() & reloaded else "nothing"
        if any(one.refuses_expired for one in served):
            how = "restart"
        return Change(tuple(unit.name for unit in units), files, how)
