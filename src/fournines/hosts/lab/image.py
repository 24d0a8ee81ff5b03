"""The lab image: a Debian root file system with every package of the cloud, built once per recipe.

    images/HASH/root          the root file system, read-only once built
    images/HASH/recipe.json   the recipe; HASH is its digest
    images/HASH/build.log     mmdebstrap's output
    images/HASH/layers/       configuration layers over the image (`layers.py`)
    images/.build-HASH/       a build in progress; renamed when complete, else removed by the next build
    images/debs/              package cache for later builds; safe to delete

The image also caches the oslo.config options of its OpenStack packages (`deploy/agent/oslo.py`).

Build optimisations, most effective first: Python is byte-compiled once at the end on all cores instead of per package
(52 s of CPU instead of 103 s for 487 packages), dpkg does not sync each file, and manuals and translations are skipped.
The text of the hooks is part of the digest.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shlex
import time
from collections.abc import Iterable
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass
from pathlib import Path

from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.hosts import mmdebstrap
from fournines.hosts.onhost import oslo_schema
from fournines.model.site import PackageSource
from fournines.programs import on_host
from fournines.state import images_folder

SUITE = "trixie"
BASE = (
    "ca-certificates",
    "curl",
    "dbus",
    "iproute2",
    "iputils-ping",
    "kmod",
    "nftables",
    "openssh-server",
    "procps",
    "python3",
    "systemd",
    "systemd-sysv",
)
"""Packages that every host has, whatever its roles."""

_STAGE = "image"
_EXCLUDED = ("/usr/share/doc/*", "/usr/share/info/*", "/usr/share/locale/*", "/usr/share/man/*")

# Not with --dpkgopt: mmdebstrap would filter each essential package through a Python program, 25 s in total.
_EXCLUDE = 'printf "path-exclude=%s\\n" {patterns} >"$1/etc/dpkg/dpkg.cfg.d/50nines"'
_NO_COMPILE = (
    'dpkg-divert --quiet --root "$1" --local --no-rename --divert /usr/bin/py3compile.real --add /usr/bin/py3compile'
    ' && ln -s true "$1/usr/bin/py3compile"'
)
_COMPILE_ALL = (
    'rm "$1/usr/bin/py3compile"'
    ' && dpkg-divert --quiet --root "$1" --local --rename --remove /usr/bin/py3compile'
    # Some packages ship files for other Python versions, so compileall's exit status is ignored.
    ' && { chroot "$1" python3 -m compileall -q -j 0 -x "/tests?/" /usr/lib/python3/dist-packages || true; }'
)
_SCHEMA = (
    f'mkdir -p "$1{os.path.dirname(oslo_schema.CACHE)}"'
    ' && chroot "$1" python3 -IB -c ' + shlex.quote(on_host("oslo_schema.py")) + f' >"$1{oslo_schema.CACHE}"'
)
"""Caches the oslo.config options in the image, which saves each host 6 s of CPU."""


@dataclass(frozen=True, slots=True)
class Recipe:
    """The inputs of an image build."""

    suite: str
    packages: tuple[str, ...]
    excluded: tuple[str, ...] = _EXCLUDED
    hooks: tuple[str, ...] = (_NO_COMPILE, _COMPILE_ALL, _SCHEMA)

    @property
    def digest(self) -> str:
        return hashlib.sha256(self.text().encode()).hexdigest()[:16]

    def text(self) -> str:
        return json.dumps(asdict(self), indent=1)


def recipe(packages: Iterable[str]) -> Recipe:
    """The recipe of an image with these Debian packages besides the base. Raises NinesError for an invalid name."""
    return Recipe(SUITE, valid_names([*BASE, *packages]))


def valid_names(packages: Iterable[str]) -> tuple[str, ...]:
    """The package names, sorted and unique. Raises NinesError for an invalid one."""
    wanted = sorted({*packages})
    if invalid := [name for name in wanted if not re.fullmatch(r"[a-z0-9][a-z0-9+.-]+", name)]:
        raise NinesError(f"invalid Debian package name: {', '.join(invalid)}", code="IMAGE-BAD-NAME")
    return tuple(wanted)


def reusable(root: Path, wanted: Recipe) -> Recipe | None:
    """The recipe of the image at `root`, if that image has the wanted suite. This lets a lab keep its image when the
    hooks change, or when the cloud needs more packages (`packages.py`)."""
    try:
        stored = json.loads((root.parent / "recipe.json").read_text())
        found = Recipe(stored["suite"], *(tuple(stored[key]) for key in ("packages", "excluded", "hooks")))
    except (OSError, ValueError, KeyError):
        return None
    return found if found.suite == wanted.suite else None


def path_of(wanted: Recipe) -> Path:
    """The path of the recipe's root file system, whether or not it is built."""
    return images_folder() / wanted.digest / "root"


def ensure(wanted: Recipe, observer: Observer, source: PackageSource = mmdebstrap.DEFAULT_SOURCE) -> Path:
    """The recipe's root file system, built if necessary. Raises NinesError with the tail of the log."""
    root = path_of(wanted)
    if root.is_dir():
        return root
    images_folder().mkdir(parents=True, exist_ok=True)
    with locked(observer):
        if not root.is_dir():
            mmdebstrap.clean(images_folder())
            _build(wanted, observer, source)
    return root


def locked(observer: Observer) -> AbstractContextManager[None]:
    """Lock the images folder for building or cleaning."""
    return mmdebstrap.locked(images_folder(), _STAGE, observer)


def command(wanted: Recipe, root: Path, debs: Path, source: PackageSource = mmdebstrap.DEFAULT_SOURCE) -> list[str]:
    """The mmdebstrap command that builds the image."""
    return mmdebstrap.command(
        wanted.suite,
        "minbase",
        wanted.packages,
        root,
        debs,
        (
            "--dpkgopt=force-unsafe-io",
            f"--extract-hook={_EXCLUDE.format(patterns=shlex.join(wanted.excluded))}",
            f"--extract-hook={wanted.hooks[0]}",
            f"--customize-hook={mmdebstrap.keep(debs)}",
            *(f"--customize-hook={hook}" for hook in wanted.hooks[1:]),
        ),
        source,
    )


def _build(wanted: Recipe, observer: Observer, source: PackageSource) -> None:
    start = time.monotonic()
    observer(Event("start", _STAGE, f"Debian {wanted.suite} with {len(wanted.packages)} packages and dependencies"))
    building = images_folder() / f".build-{wanted.digest}"
    debs = images_folder() / "debs"
    building.mkdir()
    debs.mkdir(exist_ok=True)
    log = building / "build.log"
    (building / "recipe.json").write_text(wanted.text() + "\n")
    status = mmdebstrap.run(command(wanted, building / "root", debs, source), log, _STAGE, observer, proxy=source.proxy)
    if status or not (building / "root/usr/lib/systemd/systemd").exists():
        raise mmdebstrap.failure("the image", status, log)
    building.rename(images_folder() / wanted.digest)
    observer(Event("done", _STAGE, wanted.digest, seconds=time.monotonic() - start))
