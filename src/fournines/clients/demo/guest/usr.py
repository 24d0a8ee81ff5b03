"""The guest's /usr: a read-only partition with the programs and kernel modules that only a login needs.

The BIOS reads the whole initrd at each boot. This partition is mounted at the first SSH connection, so a guest that
nobody logs in to never reads it.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from fournines.clients.demo.guest import modules

PACKAGES = ("dropbear-bin", "util-linux")
MODULES = (
    # A config drive is a CD-ROM on IDE (machine type pc), SATA (q35) or SCSI (hw_cdrom_bus), or a disk with FAT.
    "ata_piix",
    "ahci",
    "virtio_scsi",
    "sr_mod",
    "sd_mod",
    "isofs",
    # Tempest also formats volumes with FAT.
    "vfat",
    "nls_ascii",
    "nls_cp437",
    "nls_utf8",
)

SCRIPT = """\
mkdir -p usr/bin usr/lib64 usr/lib/x86_64-linux-gnu
for name in blkid dropbear dropbearkey lsblk mke2fs mkfs mkfs.fat setpriv; do
    program=$(PATH=/usr/sbin:/usr/bin command -v $name)
    cp -L "$program" usr/bin
    LD_TRACE_LOADED_OBJECTS=1 "$program" >libraries
    while read -r _ arrow library _; do
        [ "$arrow" != '=>' ] || cp -L "$library" usr/lib/x86_64-linux-gnu
    done <libraries
done
cp -L /usr/lib64/ld-linux-x86-64.so.2 usr/lib64
for name in ext2 ext3 ext4; do ln -s mke2fs usr/bin/mkfs.$name; done
ln -s mkfs.fat usr/bin/mkfs.vfat
ln -s /bin/busybox usr/bin/modprobe
ln -s bin usr/sbin
busybox depmod -b /build/usr "$(ls usr/lib/modules)"
chmod -R a+rX usr
mke2fs -q -t ext4 -O ^has_journal,^resize_inode -b 4096 -m 0 -N 128 -L nines-usr -d usr usr.ext4 {size}M
for name in setpriv blkid; do
    debugfs -w -R "set_inode_field bin/$name mode 0104755" usr.ext4
done
"""
"""Runs in the chroot's /build, after `add_modules`, and makes usr.ext4.

`sudo` is setpriv, and Tempest runs blkid without `sudo`. Both become setuid only inside the image: such a file on this
machine would make any of its users root.
"""


def add_modules(usr: Path, kernel: Path, names: Iterable[str]) -> None:
    """Write these modules of the folder `kernel` below `usr`. Uncompressed: xz is slow under emulation."""
    folder = usr / "lib/modules" / kernel.name
    folder.mkdir(parents=True)
    for name, module in modules.needed(kernel, names).items():
        (folder / f"{name}.ko").write_bytes(module)
