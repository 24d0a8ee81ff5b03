"""Life cycles. Each yields after an operation, where its member can be paused or stopped."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from fournines.clients.populate.build import BOOT_SECTOR, IMAGE_PROPERTIES
from fournines.clients.workload.member import Member
from fournines.clients.workload.resources import BACKUP, IMAGE, NETWORK, PORT, SERVER, SNAPSHOT, STACK, VOLUME, Item
from fournines.model.cloud import Cloud
from fournines.services.ceph import cluster as ceph

Cycle = Callable[[Member], Iterator[object]]


def volume(member: Member) -> Iterator[object]:
    yield (own := member.create(VOLUME, "available", {"size": 1}))
    size = member.random.randint(2, 3)
    yield member.act("extend", own, {"os-extend": {"new_size": size}}, state="available", size=size)
    yield (snapshot := member.create(SNAPSHOT, "available", {"volume_id": own.id}))
    yield (clone := member.create(VOLUME, "available", {"size": size, "snapshot_id": snapshot.id}))
    for each in (clone, snapshot, own):
        yield member.delete(each)


def backup(member: Member) -> Iterator[object]:
    yield (own := member.create(VOLUME, "available", {"size": 1}))
    yield (saved := member.create(BACKUP, "available", {"volume_id": own.id}))
    restore = partial(member.api.call, "POST", "cinder", f"{saved.path}/restore", {"restore": {"volume_id": own.id}})
    # Cinder writes the whole volume, zeros included. No later step needs that, so the warm-up leaves it out.
    yield None if member.warming_up else member.change("restore", own, restore, state="available")
    for each in (saved, own):
        yield member.delete(each)


def image(member: Member) -> Iterator[object]:
    yield (own := member.create(IMAGE, "queued", IMAGE_PROPERTIES))
    yield member.upload(own, BOOT_SECTOR + member.random.randbytes(8 << 20))
    yield member.delete(own)


def network(member: Member) -> Iterator[object]:
    yield (own := member.create(NETWORK, "ACTIVE", {"name": member.name}))
    yield (port := member.create(PORT, "DOWN", {"network_id": own.id}))
    for each in (port, own):
        yield member.delete(each)


def server(boot: Item, member: Member) -> Iterator[object]:
    yield (own := member.create(SERVER, "ACTIVE", {"name": member.name, **boot}))
    yield member.act("stop", own, {"os-stop": None}, state="SHUTOFF")
    # While it is stopped, because it has no operating system to release a disk.
    if _has_volumes(member.api.cloud):
        yield (disk := member.create(VOLUME, "available", {"size": 1}))
        path, body = f"{own.path}/os-volume_attachments", {"volumeAttachment": {"volumeId": disk.id}}
        yield member.change("attach", disk, partial(member.api.call, "POST", "nova", path, body), state="in-use")
        detach = partial(member.api.call, "DELETE", "nova", f"{path}/{disk.id}")
        yield member.change("detach", disk, detach, state="available")
        yield member.delete(disk)
    yield member.act("start", own, {"os-start": None}, state="ACTIVE")
    yield member.delete(own)


def stack(member: Member) -> Iterator[object]:
    slow = {"type": "OS::Heat::TestResource", "properties": {"wait_secs": 10}}
    template = {"heat_template_version": "2021-04-16", "resources": dict.fromkeys("abc", slow)}
    body = {"stack_name": f"workload-{member.random.getrandbits(32)}", "template": template}
    yield (own := member.create(STACK, "CREATE_COMPLETE", body))
    yield member.delete(own)


def cycles(cloud: Cloud, boot: Item) -> dict[str, Cycle]:
    """Those that the cloud supports. `boot`: the image, flavor and network of servers, if it can have any."""
    supported: dict[str, tuple[bool, Cycle]] = {
        "volume": (_has_volumes(cloud), volume),
        "backup": (_has_volumes(cloud), backup),
        "image": ("glance" in cloud.services, image),
        "network": ("neutron" in cloud.services, network),
        "server": (bool(boot), partial(server, boot)),
        "stack": ("heat" in cloud.services, stack),
    }
    return {name: cycle for name, (possible, cycle) in supported.items() if possible}


def _has_volumes(cloud: Cloud) -> bool:
    return "cinder" in cloud.services and ceph.used(cloud)
