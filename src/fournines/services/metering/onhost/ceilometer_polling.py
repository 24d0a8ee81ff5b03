"""Runs Ceilometer's discoveries and pollsters under `meter_exporter.py`.

    ceilometer_polling.py CONF INTERVAL KIND...

The exporter of Ceilometer 24 cannot be billed from. It goes on serving a meter's last samples when a poll fails or the
last resource is deleted, and it drops samples when only some resources have a name, or an image has no data yet.
"""

import logging
import sys
from collections.abc import Iterable
from functools import partial
from importlib import import_module
from importlib.metadata import distribution
from typing import Any

from fournines.services.metering.onhost.meter_exporter import Rates, Reading, serve

RESELLER = "ResellerAdmin"
_SOURCES = {
    "projects": ("central", "tenant", ()),
    "volumes": ("central", "volumes", ("volume.size",)),
    "snapshots": ("central", "volume_snapshots", ("volume.snapshot.size",)),
    "images": ("central", "images", ("image.size",)),
    "floating_ips": ("central", "fip_services", ("ip.floating",)),
    "objects": ("central", "tenant", ("storage.objects", "storage.objects.size")),
    "guests": (
        "compute",
        "local_instances",
        ("cpu", "memory.usage", "disk.device.read.bytes", "disk.device.write.bytes"),
    ),
    "traffic": ("compute", "local_instances", ("network.incoming.bytes", "network.outgoing.bytes")),
}
"""Kind -> Ceilometer's namespace, discovery and pollsters. `Source` has a method for each."""
_PAGE = 1000


def _plugin(group: str, name: str, conf: Any) -> Any:
    return distribution("ceilometer").entry_points.select(group=f"ceilometer.{group}")[name].load()(conf)


def _no_server(uuid: str) -> None:
    """Replaces a request to Nova, so that a compute host needs neither credentials nor the control plane."""


class Source:
    """One kind of resource. It is also the `manager` that the plugins expect."""

    def __init__(self, conf: Any, kind: str, interval: int) -> None:
        namespace, discovery, meters = _SOURCES[kind]
        self._discovery = _plugin(f"discover.{namespace}", discovery, conf)
        self._pollsters = [_plugin(f"poll.{namespace}", meter, conf) for meter in meters]
        self._rates = Rates(interval)
        if namespace == "central":
            self.keystone = import_module("ceilometer.keystone_client").get_client(conf)
        else:
            self._discovery.get_server = _no_server

    def _readings(self, resources: list[Any]) -> Iterable[Reading]:
        cache: dict[str, Any] = {}
        for pollster in self._pollsters:
            for sample in pollster.get_samples(self, cache, resources):
                about: dict[str, Any] = sample.resource_metadata or {}
                name = about.get("display_name") or about.get("name") or about.get("floating_ip_address") or ""
                if sample.project_id and sample.volume is not None:
                    yield Reading(sample.name, sample.project_id, sample.resource_id, name, sample.volume)

    def projects(self, start: int) -> Iterable[Reading]:
        return [Reading("project.info", each.id, each.id, each.name, 1) for each in self._discovery.discover(self)]

    def volumes(self, start: int) -> Iterable[Reading]:
        return self._readings(self._discovery.discover(self))

    snapshots = volumes

    def images(self, start: int) -> Iterable[Reading]:
        """The discovery itself omits hidden images, and other projects' community images."""
        listed = partial(self._discovery.glance_client.images.list, page_size=_PAGE)
        filters = [{"visibility": "all", "os_hidden": hidden} for hidden in ("false", "true")]
        return self._readings([image for each in filters for image in listed(filters=each)])

    def floating_ips(self, start: int) -> Iterable[Reading]:
        """The discovery itself turns an error into an empty list. The pollster's value is a status code."""
        found = self._discovery.neutron_cli.client.list_floatingips()["floatingips"]
        return [each._replace(value=1) for each in self._readings(found)]

    def objects(self, start: int) -> Iterable[Reading]:
        """The pollsters skip a 403, which is the gateway's answer both to a missing role and for an unused account."""
        session = self.keystone.session
        if RESELLER not in session.auth.get_access(session).role_names:
            session.invalidate()
            raise PermissionError(f"Ceilometer's user lacks the role {RESELLER}")
        readings = list(self._readings(self._discovery.discover(self)))
        if not readings:
            raise PermissionError("the gateway refuses every account, even Ceilometer's own")
        return readings

    def _running(self) -> list[Any]:
        return [each for each in self._discovery.discover(self) if each.status in ("active", "paused", "suspended")]

    def guests(self, start: int) -> Iterable[Reading]:
        """Ceilometer 24 has `vcpus` and `memory` only from notifications."""
        running = self._running()
        for guest in running:
            for meter, key in (("vcpus", "vcpus"), ("memory", "ram")):
                yield Reading(meter, guest.tenant_id, guest.id, guest.name or "", guest.flavor[key])
        yield from self._readings(running)

    def traffic(self, start: int) -> Iterable[Reading] | None:
        """The pollsters skip a guest on an error. Its whole counters would then count again as new, so the inspector
        is called here, where an error fails the poll."""
        counters = [
            Reading(each.sample_name, guest.tenant_id, f"{guest.id}-{port.name}", guest.name or "", value)
            for guest in self._running()
            for port in self._pollsters[0].inspector.inspect_vnics(guest, None)
            for each in self._pollsters
            if (value := getattr(port, each.sample_stats_key)) >= 0
        ]
        return self._rates.of(counters, start)


def main(path: str, interval: str, *kinds: str) -> None:
    conf = import_module("ceilometer.service").prepare_service(["ceilometer-polling"], [path])
    if "objects" in kinds:
        swift: Any = import_module("swiftclient.client")
        swift.http_connection = partial(swift.http_connection, timeout=conf.service_credentials.timeout)
        # They log each project that has never used object storage, at each poll.
        for name in ("ceilometer.objectstore.swift", "swiftclient"):
            logging.getLogger(name).setLevel(logging.CRITICAL)
    # Likewise each guest without a balloon driver.
    logging.getLogger("ceilometer.compute.pollsters").setLevel(logging.ERROR)
    reads = {kind: getattr(Source(conf, kind, int(interval)), kind) for kind in kinds}
    address, port = conf.polling.prometheus_listen_addresses[0].split(":")
    serve((address, int(port)), reads, int(interval))


if __name__ == "__main__":
    main(*sys.argv[1:])
