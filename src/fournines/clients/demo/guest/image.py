"""Builds the guest image from a kernel, BusyBox and our scripts. It is raw, because Ceph clones only raw images.

    images/guest/HASH/disk.raw      the sparse disk: MBR, FAT with kernel and initrd, ext4 for data, ext4 for /usr
    images/guest/HASH/recipe.json   the build inputs; HASH is their digest
    images/guest/HASH/build.log     the output of mmdebstrap
    images/guest/.build-HASH/, .lock, debs/   working files of `mmdebstrap`, separate from the lab image's

Debian's packages are only unpacked, which takes seconds. Their mkfs and boot loader run in a chroot, so this machine
needs only mmdebstrap. The image is never mounted: SYSLINUX installs into a file.

The disk boots by BIOS as `/dev/vda` (virtio-blk) or `/dev/sda` (virtio-scsi) on a machine with at least 96 MB. It may
be larger than the image, as a volume is; the space after the third partition is unused.
"""

from __future__ import annotations

import gzip
import hashlib
import json
import os
import shutil
import time
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from importlib.resources import files
from pathlib import Path

from fournines.clients.demo.guest import cpio, disk, modules, usr
from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.hosts import mmdebstrap
from fournines.model.cloud import Cloud
from fournines.model.site import PackageSource
from fournines.state import images_folder

SSH_USER = "nines"
"""Logs in with the server's key pair, has no password, and may use `sudo`."""
PROPERTIES: Mapping[str, str] = {
    "hw_rng_model": "virtio",
    # The default USB controller wakes qemu 1,000 times a second, and this guest has no driver to suspend it.
    "hw_input_bus": "virtio",
}
"""The Glance properties that the image needs."""

_STAGE = "guest"
_FORMAT = 2
"""Increment when the same recipe produces a different image."""
_PACKAGES = (
    "base-files",
    "busybox-static",
    "coreutils",
    "dash",
    "dosfstools",
    "e2fsprogs",
    "linux-image-cloud-amd64",
    "mtools",
    "syslinux",
    *usr.PACKAGES,
)
_MODULES = (
    "virtio_net",
    "virtio_blk",
    "virtio_pci",
    "virtio-rng",
    "ext4",
    "crc32c_generic",
    "af_packet",
    "button",
    "evdev",
)
"""Loadable or built in, depending on the kernel. The last two are for the power button."""
_SCSI_MODULES = ("virtio_scsi", "sd_mod")
"""For a boot disk with hw_disk_bus=scsi. Other guests neither unpack nor load them."""
_PARAMETERS = (
    "console=ttyS0",
    "quiet",
    "panic=5",
    "mitigations=off",
    # No tsc=reliable: under CPU contention Linux may miscalibrate the TSC, and must be able to switch clocksource.
    "no_timer_check",
    # Linux leaves the HPET running even when unused, which wakes qemu 250 times a second.
    "hpet=disable",
    # New processes are costly under emulation: zero their pages only once, and let qemu reuse translated code.
    "init_on_alloc=0",
    "norandmaps",
    "cgroup_disable=memory",
    "random.trust_cpu=on",
    # These cut the boot time, which counts into measured outages, by 40 %. Virtio needs no legacy IRQ, yet ACPI routes
    # one for each of Nova's seven devices; and the guest uses neither tracing nor crypto.
    "acpi=noirq",
    "nokaslr",
    "cryptomgr.notests",
    "initcall_blacklist=tracer_init_tracefs,trace_eval_init,xdp_metadata_init,bpf_tcp_ca_kfunc_init,jent_mod_init",
)
_PARTITIONS = (disk.Partition(disk.FAT16, 18), disk.Partition(disk.LINUX, 16), disk.Partition(disk.LINUX, 13))
_SIGNATURE = 0x6E696E65

_ETC = {
    "passwd": f"root:*:0:0::/:/bin/sh\n{SSH_USER}:*:1000:1000::/home/{SSH_USER}:/bin/sh\n",
    "group": f"root:x:0:\n{SSH_USER}:x:1000:\n",
    "hosts": "127.0.0.1 localhost\n::1 localhost\n",
    # What mount tries without -t, including the types whose modules are not loaded yet.
    "filesystems": "ext4\niso9660\nvfat\n",
}
_LINKS = {
    "init": "bin/busybox",
    "bin/sh": "busybox",
    "bin/curl": "/lib/guest/curl.sh",
    "bin/sudo": "/lib/guest/sudo.sh",
    "etc/mtab": "/proc/mounts",
    "home": "data/home",
    "lib64": "usr/lib64",
    "sbin": "usr/sbin",
    "tmp": "data/tmp",
    "var/run": "/run",
}

_TOOLS = """\
set -e
cd /build
mkfs.fat -C -F 16 -h {hidden} -n NINES --invariant boot.fat {boot}
mcopy -i boot.fat vmlinuz initrd syslinux.cfg ::
syslinux --install boot.fat
mke2fs -q -t ext4 -b 1024 -m 0 -L nines-guest -E lazy_itable_init=0,lazy_journal_init=0 data.ext4 {data}M
"""
"""Runs in the chroot. `-h` gives SYSLINUX the partition's offset, in sectors."""


@dataclass(frozen=True, slots=True)
class Recipe:
    """The inputs of the image build."""

    suite: str
    packages: tuple[str, ...]
    modules: tuple[str, ...]
    parameters: tuple[str, ...]
    """The kernel command line."""
    partitions: tuple[disk.Partition, ...]
    tools: str
    inside: dict[str, str]
    """Files of `inside/`: name -> text."""
    format: int = _FORMAT
    scsi_modules: tuple[str, ...] = _SCSI_MODULES
    usr_modules: tuple[str, ...] = usr.MODULES
    etc: dict[str, str] = field(default_factory=_ETC.copy)
    """Files of /etc: name -> text."""
    links: dict[str, str] = field(default_factory=_LINKS.copy)
    """Symlinks of the initrd: path -> target."""

    @property
    def digest(self) -> str:
        return hashlib.sha256(self.text().encode()).hexdigest()[:16]

    def text(self) -> str:
        return json.dumps(asdict(self), indent=1, sort_keys=True)


def recipe() -> Recipe:
    folder = files("fournines.clients.demo.guest").joinpath("inside")
    inside = {one.name: one.read_text(encoding="utf-8") for one in folder.iterdir() if one.is_file()}
    boot, data, programs = _PARTITIONS
    tools = _TOOLS.format(hidden=disk.FIRST * disk.MIB // disk.SECTOR, boot=boot.size * 1024, data=data.size)
    tools += usr.SCRIPT.format(size=programs.size)
    return Recipe("trixie", _PACKAGES, _MODULES, _PARAMETERS, _PARTITIONS, tools, inside)


def folder() -> Path:
    """The cache folder of guest images."""
    return images_folder() / "guest"


def ensure(observer: Observer, cloud: Cloud | None = None) -> Path:
    """The path of the raw guest image, built if it is not cached. Never write to it. Building needs root.

    Raises NinesError naming a missing prerequisite, or with the tail of the log.
    """
    wanted = recipe()
    built = folder() / wanted.digest / "disk.raw"
    if built.is_file():
        return built
    if os.geteuid():
        raise NinesError("building the guest image needs root", "run it as root", code="DEMO-IMAGE-PREREQUISITE")
    if not shutil.which("mmdebstrap"):
        raise NinesError(
            "building the guest image needs mmdebstrap", "apt-get install mmdebstrap", code="DEMO-IMAGE-PREREQUISITE"
        )
    folder().mkdir(parents=True, exist_ok=True)
    with mmdebstrap.locked(folder(), _STAGE, observer):
        if not built.is_file():
            mmdebstrap.clean(folder())
            # With real hosts, this machine may be outside the site.
            inside = cloud.package_source if cloud and not cloud.profile.operator_hosts else PackageSource()
            _build(wanted, observer, inside)
    return built


def _build(wanted: Recipe, observer: Observer, source: PackageSource) -> None:
    start = time.monotonic()
    observer(Event("start", _STAGE, "building the guest image"))
    staging = folder() / f".build-{wanted.digest}"
    debs = folder() / "debs"
    staging.mkdir()
    debs.mkdir(exist_ok=True)
    (staging / "recipe.json").write_text(wanted.text() + "\n")
    root = staging / "root"
    options = (f"--extract-hook={mmdebstrap.keep(debs)}",)
    log = staging / "build.log"
    status = mmdebstrap.run(
        mmdebstrap.command(wanted.suite, "extract", wanted.packages, root, debs, options, source),
        log,
        _STAGE,
        observer,
        proxy=source.proxy,
    )
    if status:
        raise mmdebstrap.failure("the guest image", status, log)
    work = root / "build"
    work.mkdir()
    kernel = _only(root / "boot", "vmlinuz-*")
    kernel.rename(work / "vmlinuz")
    (work / "initrd").write_bytes(gzip.compress(initrd(wanted, root), mtime=0))
    usr.add_modules(work / "usr", _only(root / "usr/lib/modules", "*"), wanted.usr_modules)
    (work / "syslinux.cfg").write_text(
        f"DEFAULT guest\nLABEL guest\n LINUX vmlinuz\n INITRD initrd\n APPEND {' '.join(wanted.parameters)}\n"
    )
    log = staging / "tools.log"
    status = mmdebstrap.run(
        (*mmdebstrap.UNSHARE, f"--mount-proc={root}/proc", "chroot", str(root), "sh", "-c", wanted.tools),
        log,
        _STAGE,
        observer,
    )
    if status:
        raise NinesError(
            f"creating the guest's file systems failed (exit {status}); {log}:\n{log.read_text()[-600:]}",
            code="DEMO-IMAGE-BUILD-FAILED",
        )
    code = (root / "usr/lib/SYSLINUX/mbr.bin").read_bytes()
    parts = zip(wanted.partitions, (work / "boot.fat", work / "data.ext4", work / "usr.ext4"), strict=True)
    disk.write(staging / "disk.raw", disk.boot_record(code, _SIGNATURE, wanted.partitions), list(parts))
    shutil.rmtree(root)
    staging.rename(folder() / wanted.digest)
    observer(Event("done", _STAGE, wanted.digest, seconds=time.monotonic() - start))


def initrd(wanted: Recipe, root: Path) -> bytes:
    """The initramfs, which stays the guest's root file system. `root` has the unpacked packages."""
    kernel = _only(root / "usr/lib/modules", "*")
    loaded = modules.needed(kernel, wanted.modules)
    scsi = {name: module for name, module in modules.needed(kernel, wanted.scsi_modules).items() if name not in loaded}
    scripts = {name: text.encode() for name, text in wanted.inside.items() if name.endswith(".sh")}
    handlers = {"status.sh": "index.cgi", "write.sh": "write", "renew.sh": "renew", "disks.sh": "disks"}
    top = ("bin", "data", "dev", "etc", "lib", "mnt", "proc", "run", "sys", "usr", "var", "www")
    return cpio.archive(
        [
            *(cpio.folder(path) for path in top),
            *(cpio.folder(path) for path in ("etc/acpi", "etc/acpi/PWRF", "lib/guest", "lib/modules", "www/cgi-bin")),
            # Setuid for ping. Most other applets drop the privilege.
            cpio.file("bin/busybox", (root / "usr/bin/busybox").read_bytes(), 0o4755),
            *(cpio.link(path, target) for path, target in wanted.links.items()),
            *(cpio.file(f"etc/{name}", text.encode()) for name, text in wanted.etc.items()),
            cpio.file("etc/inittab", wanted.inside["inittab"].encode()),
            # BusyBox's acpid runs this when the power button is pressed.
            cpio.file("etc/acpi/PWRF/00000080", b"#!/bin/sh\npoweroff\n", 0o755),
            *(cpio.file(f"lib/guest/{name}", text, 0o755) for name, text in scripts.items()),
            # BusyBox's httpd runs index.cgi for a folder without an index.
            *(cpio.link(f"www/cgi-bin/{name}", f"/lib/guest/{script}") for script, name in handlers.items()),
            cpio.file("lib/modules/order", "".join(f"{name}.ko\n" for name in loaded).encode()),
            *(cpio.file(f"lib/modules/{name}.ko", module) for name, module in loaded.items()),
            cpio.file("lib/modules/order-scsi", "".join(f"{name}.ko.xz\n" for name in scsi).encode()),
            *(cpio.file(f"lib/modules/{name}.ko.xz", modules.compressed(module)) for name, module in scsi.items()),
            cpio.link(f"lib/modules/{kernel.name}", f"/usr/lib/modules/{kernel.name}"),
        ]
    )


def _only(folder: Path, pattern: str) -> Path:
    found = list(folder.glob(pattern))
    if len(found) != 1:
        raise NinesError(
            f"expected one {pattern} in {folder}, found {len(found)}",
            "report it: Debian's kernel changed",
            code="DEMO-IMAGE-BUILD-FAILED",
        )
    return found[0]
