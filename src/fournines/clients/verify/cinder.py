"""Cinder: all daemons up, a volume type, a scheduler RPC, and a volume if there is a backend."""

from __future__ import annotations

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import all_up, want
from fournines.services.ceph import options as ceph
from fournines.services.pacemaker import managed


class Cinder(Trip):
    name = "cinder"

    def clean(self, at: Client) -> None:
        cinder = at.sdk.block_storage
        for volume in cinder.volumes(name=NAME):
            cinder.delete_volume(volume)
        at.wait(lambda: not list(cinder.volumes(name=NAME)), "a volume to be deleted")
        for kind in cinder.types():
            if kind.name == NAME:
                cinder.delete_type(kind)

    def go(self, at: Client) -> str:
        cinder, placement = at.sdk.block_storage, at.cloud.services[self.name]
        shared = ceph.used(at.cloud)
        everywhere = ("cinder-scheduler", *(("cinder-backup",) if shared else ()))
        names = dict.fromkeys(managed.host_name(at.cloud, self.name, host) for host in placement.hosts)
        expected = [(daemon, name) for daemon in everywhere for name in names]
        if shared:
            managers = [at.cloud.name] if placement.strategy.moves else names
            expected += [("cinder-volume", manager) for manager in managers]
        up = all_up(cinder.services(), expected)
        kind = cinder.create_type(name=NAME)
        want(cinder.get_type(kind.id).name == NAME, "the volume type read back differs from the created one")
        cinder.delete_type(kind, ignore_missing=False)
        # The API gets the pools from a scheduler, over the message bus.
        pools = len(list(cinder.backend_pools()))
        summary = f"{up}; a volume type; a scheduler RPC ({pools} pools)"
        if not shared and not placement.options.get("backends"):
            return summary
        volume = cinder.create_volume(name=NAME, size=1)
        at.wait(lambda: self._created(at, volume.id), "a volume to be created")
        self.clean(at)
        return f"{summary}; a volume"

    def _created(self, at: Client, volume: str) -> bool:
        status = at.sdk.block_storage.get_volume(volume).status
        want(status != "error", "the volume is in error state: see the cinder-volume and cinder-scheduler logs")
        return status == "available"
