"""What lies over the image: one configuration layer for all hosts of a lab, one writable layer a host.

Both are written straight into the layers, as overlayfs keeps them, so nothing is mounted to prepare a host: a
whiteout (character device 0:0) hides what a lower layer has.

Hosts keep overlayfs's honest fsync. Its option `volatile` makes them free, but a database that then acknowledges a
write that is on no disk is not the one under test. Measured, 512 bytes and fdatasync in turn: 1.1 ms a write on two
busy cores (load 16) without, 0.003 ms with; a plain ext4 fsync of 4 KiB took 0.19 ms at load 5.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import secrets
import shutil
import stat
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

from fournines.errors import NinesError

_FORMAT = 1
"""Raise it when the layer of the same masked units comes out differently."""

_UNITS = Path("etc/systemd/system")
_KEPT = frozenset({"ssh.service", "dbus.service", "dbus.socket"})
"""What the image may enable: everything else starts because a cloud says so."""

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
    # Logs must outlive a power cut.
    "etc/systemd/journald.conf.d/50-lab.conf": (
        "[Journal]\nStorage=persistent\nSystemMaxUse=64M\nReadKMsg=no\nAudit=no\n"
    ),
    # No host meets the world, so none needs its authorities: linking all of them took each 1 s of CPU in `nines up`.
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
        if entry.name not in _KEPT
    ]
    # systemd makes a unit of each SysV script that is linked to start.
    started += sorted(image.glob("etc/rc[S2345].d/S*"))
    shared = sorted(image.glob("etc/ssh/ssh_host_*"))
    policy = image / "usr/sbin/policy-rc.d"
    return [path.relative_to(image) for path in [*started, *shared, *([policy] if policy.exists() else [])]]


def configuration(image: Path, masked: Iterable[str], folder: Path) -> Path:
    """The configuration layer over that image, made once a content. `folder` holds such layers."""
    units = sorted({*_MASKED, *masked})
    if wrong := [unit for unit in units if "/" in unit or "." not in unit]:
        raise NinesError(f"cannot mask {', '.join(wrong)}: not the name of a unit with its suffix")
    paths = hidden(image)
    content = [_FORMAT, units, list(_MASKED_GENERATORS), dict(_FILES), [str(path) for path in paths]]
    layer = folder / _digest(content)
    if layer.exists():
        return layer
    making = folder / f".{layer.name}.{os.getpid()}"
    folder.mkdir(parents=True, exist_ok=True)
    _folder(making)
    for path in paths:
        whiteout(making / path)
    for unit in units:
        _link_null(making / _UNITS / unit)
    for generator in _MASKED_GENERATORS:
        _link_null(making / "etc/systemd/system-generators" / generator)
    # Not a first boot: it would enable every unit by preset.
    for name, text in _FILES.items():
        _write(making / name, text)
    _link(making / _UNITS / "multi-user.target.wants/ssh.service", "/usr/lib/systemd/system/ssh.service")
    making.rename(layer)
    return layer


def clean_configuration(folder: Path) -> None:
    """Remove layers that a killed run left half made. The caller holds the images' lock."""
    for path in folder.glob(".*"):
        shutil.rmtree(path, ignore_errors=True)


def write_node(upper: Path, host: str, domain: str, addresses: Mapping[str, str], key: str) -> None:
    """Give a host its own identity: name, machine id, SSH host keys, and who may log in.

    `addresses` are the lines of /etc/hosts, name -> address; `key` is the public key of the operator. What exists
    stays: a host keeps its identity over a repeated `up`.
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
    """Make an SSH key pair at `path` and `path`.pub; never half there."""
    making = path.with_name(f".{path.name}.{os.getpid()}")
    for leftover in (making, making.with_name(f"{making.name}.pub")):
        leftover.unlink(missing_ok=True)
    done = subprocess.run(
        ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", comment, "-f", str(making)],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )
    if done.returncode:
        raise NinesError(f"ssh-keygen: {done.stderr.strip()}")
    # The public half first: a private key that exists is complete.
    making.with_name(f"{making.name}.pub").rename(path.with_name(f"{path.name}.pub"))
    making.rename(path)


def _folder(path: Path) -> None:
    """Make folders with mode 0755 whatever the umask: in a layer they lend their mode to the merged folder."""
    if not path.is_dir():
        _folder(path.parent)
        with contextlib.suppress(FileExistsError):
            path.mkdir()
            # Only what was made here: something else at that path may be a link out of the layer.
            path.chmod(0o755)


def _write(path: Path, text: str, mode: int = 0o644) -> None:
    _folder(path.parent)
    making = path.with_name(f".{path.name}.{os.getpid()}")
    making.write_text(text)
    making.chmod(mode)
    making.rename(path)


def _link(path: Path, target: str) -> None:
    _folder(path.parent)
    path.unlink(missing_ok=True)
    path.symlink_to(target)


def _link_null(path: Path) -> None:
    _link(path, "/dev/null")
