"""Overlay layers on top of the image: one configuration layer for all hosts of a lab, one writable layer per host.

Both are written directly in overlayfs's on-disk format, so preparing a host mounts nothing. A whiteout (character
device 0:0) hides a path of a lower layer.

Hosts are not mounted `volatile`. That option makes fsync free, but the database under test would then acknowledge
writes that are on no disk. Measured for 512 bytes and fdatasync: 1.1 ms per write on two busy cores (load 16) without
the option, 0.003 ms with it; a plain ext4 fsync of 4 KiB took 0.19 ms at load 5.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import secrets
import shutil
import stat
from collections.abc import Iterable, Mapping
from pathlib import Path

from fournines.commands import capture
from fournines.errors import NinesError

_FORMAT = 1
"""Increment when the same inputs produce a different layer."""

_UNITS = Path("etc/systemd/system")
_ENABLED_UNITS = frozenset({"ssh.service", "dbus.service", "dbus.socket"})
"""The only units that stay enabled from the image. The deployment enables everything else."""

_MASKED = (
    "apt-daily-upgrade.timer",
    "apt-daily.timer",
    "console-getty.service",
    "dm-event.socket",
    "dpkg-db-backup.timer",
    "e2scrub_all.timer",
    "e2scrub_reap.service",
    "fstrim.timer",
    "getty.target",
    "ldconfig.service",
    "lvm2-monitor.service",
    "systemd-firstboot.service",
    "systemd-homed.service",
    "systemd-hwdb-update.service",
    "systemd-logind.service",
    "systemd-networkd-wait-online.service",
    "systemd-networkd.service",
    "systemd-networkd.socket",
    "systemd-pcrphase.service",
    "systemd-resolved.service",
    "systemd-timesyncd.service",
    "systemd-tmpfiles-clean.timer",
    "systemd-udev-settle.service",
    "systemd-udev-trigger.service",
    "systemd-udevd-control.socket",
    "systemd-udevd-kernel.socket",
    "systemd-udevd.service",
    "systemd-update-done.service",
    "systemd-update-utmp.service",
    "systemd-userdbd.service",
    "systemd-userdbd.socket",
)
_MASKED_GENERATORS = ("systemd-ssh-generator", "systemd-gpt-auto-generator")

_FILES: Mapping[str, str] = {
    # Six busy hosts share two cores while they boot.
    "etc/systemd/system.conf.d/50-lab.conf": "[Manager]\nDefaultTimeoutStartSec=300s\nDefaultTimeoutStopSec=30s\n",
    # Logs must survive a power cut.
    "etc/systemd/journald.conf.d/50-lab.conf": (
        "[Journal]\nStorage=persistent\nSystemMaxUse=64M\nReadKMsg=no\nAudit=no\n"
    ),
    # Lab hosts reach no outside server and need no public CAs; linking them costs each host 1 s of CPU in `nines up`.
    "etc/ca-certificates.conf": "",
    "etc/ssh/sshd_config.d/50-lab.conf": "UseDNS no\nPermitRootLogin prohibit-password\nPasswordAuthentication no\n",
}


def _digest(data: object) -> str:
    return hashlib.sha256(json.dumps(data, sort_keys=True).encode()).hexdigest()[:16]


def whiteout(path: Path) -> None:
    """Hide the path of a lower layer."""
    _folder(path.parent)
    with contextlib.suppress(FileExistsError):
        os.mknod(path, stat.S_IFCHR | 0o000, os.makedev(0, 0))


def hidden(image: Path) -> list[Path]:
    """Paths below an image's root that would start something by itself, or that hosts must not share."""
    units = image / _UNITS
    started = [
        entry
        for folder in sorted([*units.glob("*.wants"), *units.glob("*.requires")])
        for entry in sorted(folder.iterdir())
        if entry.name not in _ENABLED_UNITS
    ]
    # systemd makes a unit of each SysV script that is linked to start.
    started += sorted(image.glob("etc/rc[S2345].d/S*"))
    shared = sorted(image.glob("etc/ssh/ssh_host_*"))
    policy = image / "usr/sbin/policy-rc.d"
    return [path.relative_to(image) for path in [*started, *shared, *([policy] if policy.exists() else [])]]


def configuration(image: Path, masked: Iterable[str], folder: Path) -> Path:
    """The configuration layer for the image, stored in `folder` under the digest of its content and reused."""
    units = sorted({*_MASKED, *masked})
    if invalid := [unit for unit in units if "/" in unit or "." not in unit]:
        raise NinesError(f"cannot mask {', '.join(invalid)}: not a unit name with a suffix", code="IMAGE-BAD-NAME")
    paths = hidden(image)
    content = [_FORMAT, units, list(_MASKED_GENERATORS), dict(_FILES), [str(path) for path in paths]]
    layer = folder / _digest(content)
    if layer.exists():
        return layer
    temporary = folder / f".{layer.name}.{os.getpid()}"
    folder.mkdir(parents=True, exist_ok=True)
    _folder(temporary)
    for path in paths:
        whiteout(temporary / path)
    for unit in units:
        _link_null(temporary / _UNITS / unit)
    for generator in _MASKED_GENERATORS:
        _link_null(temporary / "etc/systemd/system-generators" / generator)
    # Not a first boot: it would enable every unit by preset.
    for name, text in _FILES.items():
        _write(temporary / name, text)
    _link(temporary / _UNITS / "multi-user.target.wants/ssh.service", "/usr/lib/systemd/system/ssh.service")
    temporary.rename(layer)
    return layer


def clean_configuration(folder: Path) -> None:
    """Remove incomplete layers of killed runs. The caller holds the images' lock."""
    for path in folder.glob(".*"):
        shutil.rmtree(path, ignore_errors=True)


def write_node(upper: Path, host: str, domain: str, addresses: Mapping[str, str], key: str) -> None:
    """Give a host its identity: hostname, machine id, SSH host key and authorized key.

    `addresses` are the lines of /etc/hosts, name -> address; `key` is the operator's public key. An existing machine id
    and host key are kept, so that a host keeps its identity over a repeated `up`.
    """
    upper.parent.mkdir(parents=True, exist_ok=True)
    _folder(upper)
    _write(upper / "etc/hostname", f"{host}\n")
    lines = [f"{address} {name} {name}.{domain}" for name, address in addresses.items()]
    _write(upper / "etc/hosts", "\n".join(["127.0.0.1 localhost", "::1 localhost ip6-localhost", *lines]) + "\n")
    _write(upper / "etc/resolv.conf", "# A lab reaches no name server.\n")
    if not (upper / "etc/machine-id").exists():
        _write(upper / "etc/machine-id", secrets.token_hex(16) + "\n")
    ssh = upper / "root/.ssh"
    _folder(ssh)
    for folder in (ssh.parent, ssh):
        folder.chmod(0o700)
    _write(ssh / "authorized_keys", key, 0o600)
    host_key = upper / "etc/ssh/ssh_host_ed25519_key"
    if not host_key.exists():
        _folder(host_key.parent)
        make_key(host_key, f"root@{host}")


def make_key(path: Path, comment: str) -> None:
    """Create an SSH key pair at `path` and `path`.pub, atomically."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    for leftover in (temporary, temporary.with_name(f"{temporary.name}.pub")):
        leftover.unlink(missing_ok=True)
    done = capture("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", comment, "-f", str(temporary), timeout=30)
    if done.returncode:
        raise NinesError(f"ssh-keygen: {done.stderr.strip()}", code="LAB-KEYGEN-FAILED")
    # The public key first, so that an existing private key implies a complete pair.
    temporary.with_name(f"{temporary.name}.pub").rename(path.with_name(f"{path.name}.pub"))
    temporary.rename(path)


def _folder(path: Path) -> None:
    """Create folders with mode 0755 whatever the umask: the merged folder takes its mode from the upper layer."""
    if not path.is_dir():
        _folder(path.parent)
        with contextlib.suppress(FileExistsError):
            path.mkdir()
            # Only after our own mkdir: an existing entry could be a symlink that leads out of the layer.
            path.chmod(0o755)


def _write(path: Path, text: str, mode: int = 0o644) -> None:
    _folder(path.parent)
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    temporary.write_text(text)
    temporary.chmod(mode)
    temporary.rename(path)


def _link(path: Path, target: str) -> None:
    _folder(path.parent)
    path.unlink(missing_ok=True)
    path.symlink_to(target)


def _link_null(path: Path) -> None:
    _link(path, "/dev/null")
