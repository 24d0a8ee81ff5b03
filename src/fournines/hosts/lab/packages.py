"""Gives the hosts of an existing lab a local apt source with the Debian packages that its image lacks.

Lab hosts reach no mirror. So this machine resolves the packages against the image's dpkg status, and downloads them
from the image's sources, verified with the image's keys. The agent then installs them as on a real host.

    lab/packages/DIGEST.tar   a flat apt repository; DIGEST stands for the image and the packages that it lacks
    lab/packages/apt/         apt's files during a download
    lab/packages/apt.log      apt's output

One repository serves all hosts, so a host that is added later gets the same versions.
"""

from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
import tarfile
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from fournines.errors import HostError, NinesError
from fournines.events import Event, Observer
from fournines.hosts import mmdebstrap
from fournines.hosts.lab import image
from fournines.hosts.lab.machine import Machine
from fournines.model.site import PackageSource
from fournines.parallel import parallel
from fournines.state import State

_STAGE = "packages"
_STATUS = "var/lib/dpkg/status"
_INSTALLED = re.compile(r"^Package: (\S+)\n(?:.+\n)*?Status: \S+ ok installed$", re.M)
_COPY_TIMEOUT_S = 600

# The agent of a killed run may still be installing from the repository, so a complete one is never rewritten.
# Debian's packages enable their units unless a preset forbids it; in a lab only the deployment enables units.
_RECEIVE = """
umask 022
mkdir -p /var/cache/fournines-packages /etc/systemd/system-preset
cd /var/cache/fournines-packages
exec 9<.
flock 9
if [ ! -d "$1" ]; then
    rm -rf ./*
    mkdir partial
    tar -x --no-same-owner -C partial
    chmod -R a+rX partial
    sync -f partial
    mv partial "$1"
fi
put() { echo "$2" >"$1.new"; mv "$1.new" "$1"; }
put /etc/systemd/system-preset/00-lab.preset 'disable *'
put /etc/apt/sources.list "deb [trusted=yes] file:$PWD/$1 ./"
"""


def folder(state: State) -> Path:
    return state.lab / "packages"


def supply(
    state: State,
    wanted: Mapping[str, Collection[str]],
    observer: Observer,
    skip: Collection[str] = (),
    source: PackageSource = mmdebstrap.DEFAULT_SOURCE,
) -> None:
    """Give the source to each running host that lacks one of its packages. `wanted`: host -> packages.

    Only reads files if no host lacks any. Idempotent; the caller holds the cloud's lock. Raises NinesError.
    """
    machines = [Machine.of(state, name) for name in wanted]
    roots = {machine: Path(found.lower[-1]) for machine in machines if (found := machine.definition())}
    running = [machine for machine in roots if machine.name not in skip and machine.power() == "on"]
    if not running:
        return
    root = roots[running[0]]
    lacking = {name for names in wanted.values() for name in names} - installed(root)
    needy = [machine for machine in running if _lacks(machine, lacking.intersection(wanted[machine.name]))]
    if needy:
        archive = repository(root, lacking, folder(state), observer, source)
        parallel(lambda machine: _copy(archive, machine, observer), needy)


def installed(root: Path) -> set[str]:
    """The fully installed packages of a layer; none if the layer has no dpkg status."""
    try:
        return set(_INSTALLED.findall((root / _STATUS).read_text(errors="replace")))
    except FileNotFoundError:
        return set()


def _lacks(machine: Machine, names: set[str]) -> bool:
    return bool(names) and not names <= installed(machine.folder / "upper")


def repository(
    root: Path,
    names: Collection[str],
    cache: Path,
    observer: Observer,
    source: PackageSource = mmdebstrap.DEFAULT_SOURCE,
) -> Path:
    """The archive with these packages and every dependency that the image lacks, downloaded if necessary."""
    names = image.valid_names(names)
    archive = cache / f"{hashlib.sha256(' '.join([str(root), *names]).encode()).hexdigest()[:16]}.tar"
    if archive.exists():
        return archive
    start = time.monotonic()
    observer(Event("start", _STAGE, f"download what the lab's image lacks: {', '.join(names)}"))
    shutil.rmtree(cache, ignore_errors=True)
    work = cache / "apt"
    try:
        debs = _download(root, names, work, cache / "apt.log", observer, source)
        _pack(debs, work).rename(archive)
    except (OSError, subprocess.SubprocessError) as error:
        message, remedy = f"cannot store packages in {cache}: {error}", "check its disk, then run it again"
        raise NinesError(message, remedy, code="LAB-PACKAGES-FAILED") from error
    finally:
        shutil.rmtree(work, ignore_errors=True)
    observer(Event("done", _STAGE, f"downloaded {len(debs)} packages", seconds=time.monotonic() - start))
    return archive


@dataclass
class Downloads(mmdebstrap.Progress):
    """Download progress, parsed from apt-get's output."""

    started: int = 0

    def read(self, line: str) -> None:
        if found := re.match(r"(\d+) upgraded, (\d+) newly installed", line):
            self.total = int(found[1]) + int(found[2])
        elif self.total and line.startswith("Get:"):
            self.started = min(self.total, self.started + 1)

    def __str__(self) -> str:
        return f"the download of package {self.started} of {self.total}" if self.total else "the package lists"


def _download(
    root: Path, names: Sequence[str], work: Path, log: Path, observer: Observer, source: PackageSource
) -> list[Path]:
    """Run this machine's apt with the image's configuration and status instead of its own, as mmdebstrap does."""
    archives = work / "var/cache/apt/archives"
    for path in (archives / "partial", work / "var/lib/apt/lists/partial", (work / _STATUS).parent):
        path.mkdir(parents=True)
    shutil.copytree(root / "etc/apt", work / "etc/apt", symlinks=True)
    if source.mirror:
        (work / "etc/apt/sources.list").write_text("\n".join([*source.sources(image.SUITE), ""]))
    shutil.copy(root / _STATUS, work / _STATUS)
    configuration = work / "apt.conf"
    configuration.write_text(f'Dir "{work}/";\nDir::State::status "{work / _STATUS}";\n')
    apt = ["setpriv", "--pdeathsig", "KILL", "env", f"APT_CONFIG={configuration}", "apt-get", "-q", "-y"]
    install = ["install", "--download-only", "--no-install-recommends", "--no-remove", "--", *names]
    for verb in (["update", "--error-on=any"], install):
        if status := mmdebstrap.run([*apt, *verb], log, _STAGE, observer, Downloads(), source.proxy):
            tail, remedy = mmdebstrap.explain(log)
            message = f"downloading {', '.join(names)} for the lab failed (exit {status}); {log} ends with:\n{tail}"
            raise NinesError(message, remedy, code="LAB-PACKAGES-FAILED")
    return sorted(archives.glob("*.deb"))


def _pack(debs: Sequence[Path], work: Path) -> Path:
    """Archive the packages with their index."""
    index, packed = work / "Packages", work / "repository.tar"
    with tarfile.open(packed, "w") as archive:
        stanzas: list[str] = []
        for deb in debs:
            # apt writes an epoch's colon as %3a, which it would decode in a URI.
            name = deb.name.replace("%3a", "_")
            control = subprocess.check_output(["dpkg-deb", "--field", deb], encoding="utf-8", timeout=60).rstrip()
            digest = hashlib.sha256(deb.read_bytes()).hexdigest()
            stanzas.append(f"{control}\nFilename: ./{name}\nSize: {deb.stat().st_size}\nSHA256: {digest}\n")
            archive.add(deb, name)
        index.write_text("\n".join(stanzas), encoding="utf-8")
        archive.add(index, index.name)
    return packed


def _copy(archive: Path, machine: Machine, observer: Observer) -> None:
    start = time.monotonic()
    observer(Event("start", _STAGE, "copy the downloaded packages", machine.name))
    command = machine.argv(["sh", "-ec", _RECEIVE, "nines", archive.stem])
    try:
        with open(archive, "rb") as file:
            done = subprocess.run(
                command, stdin=file, capture_output=True, errors="replace", timeout=_COPY_TIMEOUT_S, check=False
            )
        problem = (done.stderr.strip()[-500:] or f"exit {done.returncode}") if done.returncode else ""
    except subprocess.TimeoutExpired:
        problem = f"timed out after {_COPY_TIMEOUT_S} s"
    if problem:
        remedy = f"check the disk of {archive.parent}, remove that folder, then run it again"
        raise HostError(machine.name, f"cannot copy packages: {problem}", remedy, code="LAB-PACKAGES-FAILED")
    observer(Event("done", _STAGE, "copied", machine.name, time.monotonic() - start))
