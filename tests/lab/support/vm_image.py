"""A server's system disk: Debian's generic kernel booted by GRUB, AppArmor, and the cloud's packages.

They are installed natively, because emulation would take hours.
"""

import hashlib
import shutil
import struct
import subprocess

from bare_hosts import MINIMAL, USER

from fournines.events import silent
from fournines.hosts import mmdebstrap
from fournines.hosts.lab import image
from fournines.state import images_folder

_SYSTEM = (
    *("linux-image-amd64", "grub-pc-bin", "grub2-common", "udev", "zstd", "e2fsprogs", "linux-sysctl-defaults"),
    *("apparmor", "ifupdown", "ifenslave", "chrony", "qemu-system-x86"),
)
_OFFSET, _SIZE = 1 << 20, 12 << 30
# With random addresses, QEMU would translate each program anew whenever it starts.
_CMDLINE = "console=ttyS0 mitigations=off norandmaps"
_SETUP = f"""
useradd --create-home --shell /bin/bash --password '*' {USER}
mkdir -p /home/{USER}/.ssh /boot/grub
echo '{USER} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/{USER}
echo '/dev/vda1 / ext4 defaults 0 1' >/etc/fstab
: >/etc/resolv.conf
sed -i /^pool/d /etc/chrony/chrony.conf
# As after an installation by nines, which lets no package start its daemon.
rm -r /etc/systemd/system/*.wants
systemctl enable ssh apparmor chrony networking systemd-networkd
cp -r /usr/lib/grub/i386-pc /boot/grub
grub-mkimage -O i386-pc -p '(hd0,msdos1)/boot/grub' -o /boot/grub/i386-pc/core.img biosdisk part_msdos ext2
printf 'GRUB_TIMEOUT=0\\nGRUB_CMDLINE_LINUX="{_CMDLINE}"\\n' >/etc/default/grub
printf 'linux /vmlinuz root=/dev/vda1 ro {_CMDLINE}\\ninitrd /initrd.img\\nboot\\n' >/boot/grub/grub.cfg
"""


def ensure(packages):
    """A folder with the file tree `root`, and the same as `disk.img`."""
    return build(sorted({*packages, *MINIMAL.packages, *_SYSTEM}), _SETUP, _SIZE)


def build(packages, setup, size, options=()):
    """Like `ensure`, with just these packages and a partition of `size` bytes. The script `setup` installs GRUB."""
    folder = images_folder() / "vm" / hashlib.sha256(repr((packages, setup, *options)).encode()).hexdigest()[:16]
    root, debs, new = folder / "root", images_folder() / "debs", folder / "new.img"
    if (folder / "disk.img").exists():
        return folder
    shutil.rmtree(folder, ignore_errors=True)
    for each in (folder, debs):
        each.mkdir(parents=True, exist_ok=True)
    options = (*options, "--dpkgopt=force-unsafe-io", f"--customize-hook={mmdebstrap.keep(debs)}")
    argv = mmdebstrap.command(image.SUITE, "minbase", packages, root, debs, options)
    assert mmdebstrap.run(argv, folder / "build.log", "image", silent) == 0, (folder / "build.log").read_text()[-2000:]
    subprocess.run(["chroot", root, "sh", "-ec", setup], check=True)
    subprocess.run(["mkfs.ext4", "-q", "-E", f"offset={_OFFSET}", "-d", root, new, f"{size >> 10}k"], check=True)
    boot, core = ((root / f"boot/grub/i386-pc/{name}.img").read_bytes() for name in ("boot", "core"))
    table = struct.pack("<B3xB3xII48xH", 0x80, 0x83, _OFFSET // 512, size // 512, 0xAA55)
    with open(new, "r+b") as disk:
        disk.write(boot[:446] + table + core)
        disk.truncate(_OFFSET + size)
    new.rename(folder / "disk.img")
    return folder


def copy(folder, disk, files):
    """Write a system disk with these files added or replaced. An empty unit file masks the unit."""
    subprocess.run(["cp", "--sparse=always", folder / "disk.img", disk], check=True)
    source = disk.with_suffix(".file")
    for path, text in files.items():
        source.write_text(text)
        argv, script = ["debugfs", "-w", "-f", "-", f"{disk}?offset={_OFFSET}"], f"rm {path}\nwrite {source} {path}\n"
        assert (
            "Allocated inode" in subprocess.run(argv, input=script, text=True, capture_output=True, check=True).stdout
        )


def program(folder, path):
    """The command that runs a program of the image on this machine, whose own version may be too old."""
    libraries = folder / "root/usr/lib/x86_64-linux-gnu"
    return [f"{libraries}/ld-linux-x86-64.so.2", "--library-path", str(libraries), f"{folder}/root{path}"]
