"""Take down all network links of one storage host."""

from __future__ import annotations

from fournines.drills.faults.host_isolate import HostIsolate


class StorageHostIsolate(HostIsolate):
    name = "storage-host-isolate"
    letter = "F"
    target = "storage"
