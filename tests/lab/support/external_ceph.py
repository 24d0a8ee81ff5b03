"""Somebody else's Ceph: one monitor, manager and OSD, with the default settings wherever those allow one OSD."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from image_sandbox import Sandbox, sandbox

from fournines.programs import on_host

FSID = "5d1c6e0a-7b1f-4c55-9a55-0c0ffee00055"
POOLS = {"images": "site-images", "vms": "site-vms", "volumes": "site-volumes", "backups": "site-backups"}
_READ_IMAGES = "profile rbd-read-only pool=site-images"
_OPENSTACK = ", ".join(f"profile rbd pool={POOLS[pool]}" for pool in ("vms", "volumes", "backups"))
USERS = {
    "pictures": 'mon "profile rbd" osd "profile rbd pool=site-images"',
    "openstack": f'mon "profile rbd" osd "{_OPENSTACK}, {_READ_IMAGES}"',
    "fencer": "mon \"allow r, allow command 'osd blocklist'\"",
    "reader": f'mon "profile rbd" osd "{_READ_IMAGES}"',
}
"""Name -> capabilities. Each key is in NAME.key of the folder. The cloud does not use `reader`."""
_CONF = """\
[global]
fsid = {fsid}
mon_host = {address}
osd_pool_default_size = 1
osd_pool_default_pg_autoscale_mode = off
mon_data_avail_crit = 1
paxos_propose_interval = 0.05
mgr_initial_modules =
mgr_module_path = /srv/mgr
osd_mclock_skip_benchmark = true
osd_memory_target = 939524096
bluestore_block_size = 21474836480
[osd]
public_addr = {address}
cluster_addr = {address}
[mgr]
public_addr = {address}
"""
_START = """
mkdir -p /run/ceph /var/lib/ceph/mgr/ceph-x /var/lib/ceph/osd/ceph-0
ln -s /usr/share/ceph/mgr/mgr_module.py /usr/share/ceph/mgr/mgr_util.py /usr/share/ceph/mgr/object_format.py /srv/mgr
admin=/etc/ceph/ceph.client.admin.keyring
ceph-authtool -C $admin -g -n client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
ceph-authtool -C /srv/keyring -g -n mon. --cap mon 'allow *' --import-keyring $admin
monmaptool --create --fsid "$1" --addv x "[v2:$2:3300,v1:$2:6789]" /srv/monmap
ceph-mon --mkfs -i x --monmap /srv/monmap --keyring /srv/keyring
ceph-mon -i x
ceph auth get-or-create mgr.x mon 'allow profile mgr' osd 'allow *' -o /var/lib/ceph/mgr/ceph-x/keyring
PYTHONPATH=/srv/mgr ceph-mgr -i x
ceph osd new "$1"
ceph auth get-or-create osd.0 mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *' \\
    -o /var/lib/ceph/osd/ceph-0/keyring
ceph-osd -i 0 --mkfs --osd-uuid "$1"
ceph-osd -i 0
"""


def start(box: Sandbox, folder: Path, address: str) -> str:
    """Starts Ceph in the sandbox, and returns the lines for `services:`."""
    box.write("/etc/ceph/ceph.conf", _CONF.format(fsid=FSID, address=address))
    box.write("/srv/mgr/bcrypt.py", on_host("ceph_mgr_bcrypt.py"))
    pools = "".join(f"ceph osd pool create {pool} 4; rbd pool init {pool}\n" for pool in POOLS.values())
    users = "".join(f"ceph auth get-or-create-key client.{name} {caps} >/srv/{name}\n" for name, caps in USERS.items())
    box.write("/srv/start", _START + pools + users)
    box.start("ceph-start", f"sh -e /srv/start {FSID} {address} && echo READY", "READY")
    for name in USERS:
        (folder / f"{name}.key").write_text(box.path(f"/srv/{name}").read_text())
    entries = {"glance": "pictures", "cinder": "openstack", "instance-ha": "fencer"}
    return (
        f"  ceph:\n    strategy: external\n    fsid: {FSID}\n    monitors: [{address}]\n"
        f"    pools: {{{', '.join(f'{ours}: {name}' for ours, name in POOLS.items())}}}\n    users:\n"
    ) + "".join(f"      {ours}: {{name: {name}, key_file: {folder}/{name}.key}}\n" for ours, name in entries.items())


@contextmanager
def external_ceph(folder: Path, address: str, *, image: Path) -> Generator[str]:
    """Ceph listens on `address` of this machine, and holds its data in memory. Yields the lines for `services:`."""
    with sandbox(folder / "sandbox", image) as box:
        yield start(box, folder, address)
