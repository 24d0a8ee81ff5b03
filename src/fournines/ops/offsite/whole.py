"""The restore of a whole cloud, around that of its databases.

    deploy Ceph -> mark -> import the RBD images, check the buckets' pieces -> restore the databases -> mark
    -> deploy the gateway -> import the buckets -> (the caller converges the cloud, which starts the guests) -> unmark

Images that exist are kept, so a killed run continues. The mark stops backups, and keeps a repeated run from loading the
databases again once customers may have used them.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from fournines.model.steps import Command
from fournines.ops.facts import GALERA, members
from fournines.ops.maintain.site import Site
from fournines.ops.offsite.job import Item, Job, Manifest, Problem
from fournines.ops.restore import cells, guests, rbd
from fournines.ops.restore import run as databases
from fournines.ops.restore.archive import Archive
from fournines.ops.restore.nova_rows import Survivors
from fournines.ops.restore.sql import rows
from fournines.parallel import parallel
from fournines.services.backup import options as backup_options
from fournines.services.offsite.onhost.offsite_points import RESTORING
from fournines.services.offsite.options import NAME, WORKER
from fournines.services.offsite.settings import USER
from fournines.services.openstack import cinder_backends

SCOPE = "cloud"
_LACKING = f"{RESTORING}.lacking"
"""What the images' import left out, for a repeated run."""
_NODE_ID = "/var/lib/nova/compute_id"


@dataclass(frozen=True, slots=True)
class WholeRestore:
    """Its methods raise NinesError."""

    site: Site
    archive: Archive
    situation: databases.Situation
    journal: Path
    last_good: bool = False

    @property
    def job(self) -> Job:
        return Job(self.site, members(self.site.cloud, NAME)[0], self.last_good)

    def databases_loaded(self) -> bool:
        """Whether an interrupted restore of this recovery point has come that far."""
        mark = self.site.run(self.job.host, Command.shell('cat "$0" 2>/dev/null; true', RESTORING))
        return mark == self.archive.name

    def deploy(self) -> None:
        self._mark("")
        databases.deploy_services(self.site, self.situation, self.journal, NAME, WORKER, GALERA, backup_options.NAME)

    def import_images(self, manifest: Manifest) -> list[Problem]:
        found = manifest.problems(self.job.on_items("import-images", manifest.name))
        text = json.dumps([each.model_dump() for each in found])
        self.site.run(self.job.host, Command(argv=("sh", "-c", 'cat > "$0" && sync "$0"', _LACKING), stdin=text))
        return found

    def images_left_out(self) -> list[Problem]:
        """By an earlier run's `import_images`."""
        text = self.site.run(self.job.host, Command.shell('cat "$0" 2>/dev/null || echo []', _LACKING))
        return [Problem.model_validate(each) for each in json.loads(text)]

    def load_databases(self, manifest: Manifest, readers: Sequence[str] | None) -> databases.Restored:
        site, situation = self.site, replace(self.situation, database_up=True)
        restored = databases.restore(
            site, self.archive, situation, self.journal, readers, lambda: self._survivors(manifest)
        )
        # A host that has run Nova with other databases has another ID. Without the file, it looks its own up.
        computes = [host for host in members(site.cloud, "nova-compute") if host not in situation.without]
        parallel(lambda host: site.run(host, Command(argv=("rm", "-f", _NODE_ID))), computes)
        self._mark(self.archive.name)
        return restored

    def running_guests(self) -> list[str]:
        """Those that the databases expect their hosts to boot."""
        cloud, source = self.site.cloud, "nova.instances WHERE deleted = 0 AND vm_state = 'active' AND power_state = 1"
        nova = [None, *cells.with_data(self.site)] if "nova" in self.archive.manifest.databases else []
        return [row[0] for cell in nova if cloud.having("compute") for row in rows(self.site, "uuid", source, cell)]

    def import_buckets(self, manifest: Manifest) -> list[Problem]:
        """Before any guest starts: an application that finds its bucket empty may write a new state to it."""
        if not any(each.kind == "bucket" for each in manifest.items):
            return []
        if "radosgw" not in self.site.cloud.services:
            return [Problem.of(each, "the cloud has no radosgw") for each in manifest.items if each.kind == "bucket"]
        # Barbican has the keys of encrypted objects.
        databases.deploy_services(self.site, self.situation, self.journal, "radosgw", "barbican", "memcached")
        results = self.job.on_items("import-buckets", manifest.name, whole=True)
        return [*manifest.problems(results), *manifest.conflicts(results)]

    def unmark(self) -> None:
        self._on_controllers(Command(argv=("rm", "-f", RESTORING, _LACKING)))

    def _mark(self, text: str) -> None:
        self._on_controllers(Command.shell('mkdir -p "${0%/*}" && printf %s "$1" > "$0" && sync "$0"', RESTORING, text))

    def _on_controllers(self, command: Command) -> None:
        parallel(lambda host: self.site.run(host, command), members(self.site.cloud, NAME))

    def _survivors(self, manifest: Manifest) -> Survivors:
        """No host counts as read, because a guest without a domain is normal here: its host boots it."""
        site, hosts = self.site, self.site.fleet.keys() - {*self.situation.new_hosts, *self.situation.without}
        domains = [each for own in guests.domains(site, hosts, optional=hosts).values() for each in own]
        ceph = rbd.read(site, self.archive.manifest.time.timestamp(), self.situation.without, USER)
        pools = {name: each.pool for name, each in cinder_backends.in_own_ceph(site.cloud).items()}
        return Survivors(domains, (), with_original_times(ceph, manifest.items, pools), memory_lost=True)


def with_original_times(ceph: rbd.Inventory, items: Sequence[Item], pools: Mapping[str, str]) -> rbd.Inventory:
    """Restored images and snapshots would otherwise count as newer than the databases. `pools`: by backend. Pure."""
    known = {(each.pool, each.image): each for each in items}

    def dated(image: rbd.Image, item: Item | None) -> rbd.Image:
        if item is None:
            return image
        times = {each.name: each.created for each in item.snapshots}
        snapshots = {name: (size, times.get(name, at)) for name, (size, at) in image.snapshots.items()}
        return replace(image, created=item.created, snapshots=snapshots)

    def of(pool: str, images: rbd.Pool | None) -> rbd.Pool | None:
        return images and {name: dated(image, known.get((pool, name))) for name, image in images.items()}

    volumes = {backend: of(pools.get(backend, ""), images) for backend, images in ceph.volumes.items()}
    return replace(ceph, volumes=volumes, disks=of("vms", ceph.disks), backups=of("backups", ceph.backups))
