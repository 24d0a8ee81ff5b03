"""Runs mmdebstrap to build lab and guest images. Each kind of image has a folder of its own:

FOLDER/.lock        held while building or cleaning
FOLDER/.build-*     a build in progress; renamed when complete, else removed by the next build
FOLDER/debs/        package cache for later builds; safe to delete
"""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import shutil
import subprocess
import threading
import time
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from pathlib import Path

from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.model.site import PackageSource
from fournines.polling import attempts, try_lock

BUILD_TIMEOUT_S = 3600.0
"""Timeout of a build, in seconds."""
DEFAULT_SOURCE = PackageSource()
"""Debian's own servers, reached as this machine's environment says."""
_KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"

UNSHARE = (
    "setpriv",
    "--pdeathsig",
    "KILL",
    "unshare",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount",
    "--propagation",
    "slave",
)
"""Command prefix: run in new pid and mount namespaces, and die with the caller."""


@contextlib.contextmanager
def locked(folder: Path, stage: str, observer: Observer, bound: float = BUILD_TIMEOUT_S) -> Generator[None]:
    """Lock the folder for building or cleaning. The kernel releases the lock when the process dies."""
    with open(folder / ".lock", "a") as file:
        for elapsed in attempts(bound, 1):
            if try_lock(file):
                break
            observer(Event("wait", stage, "another run is building an image", seconds=elapsed))
        else:
            message = f"timed out after {bound:g} s waiting for another run's image build"
            raise NinesError(message, code="IMAGE-BUILD-TIMEOUT")
        yield


def clean(folder: Path) -> None:
    """Remove the leftovers of killed builds. The caller holds the lock."""
    for leftover in folder.glob(".build-*"):
        shutil.rmtree(leftover)


def command(
    suite: str,
    variant: str,
    packages: Sequence[str],
    root: Path,
    debs: Path,
    options: Sequence[str],
    source: PackageSource = DEFAULT_SOURCE,
) -> list[str]:
    """The mmdebstrap command that builds `root` with the package cache `debs`. `options` are passed through.

    Only the mirrors of `source` are in the command. `run` passes its proxy.
    """
    # Other clouds share the image, so it must not remember this one's mirror.
    forget = f'printf "%s\\n" {shlex.join(DEFAULT_SOURCE.sources(suite))} >"$1/etc/apt/sources.list"'
    return [
        *UNSHARE,
        *("--mount-proc", "mmdebstrap", "--mode=root", f"--variant={variant}", "--format=directory", "--verbose"),
        "--aptopt=APT::Install-Recommends false",
        "--aptopt=Acquire::Languages none",
        # Keep the downloaded packages until the `keep` hook has linked them into the cache.
        "--skip=download/empty,essential/unlink",
        '--setup-hook=mkdir -p "$1/var/cache/apt/archives" && find ' + shlex.quote(str(debs)) + ' -name "*.deb"'
        ' -exec cp --link --target-directory="$1/var/cache/apt/archives" {} +',
        *options,
        *((f"--keyring={_KEYRING}", f"--customize-hook={forget}") if source.mirror else ()),
        f"--include={','.join(packages)}",
        suite,
        str(root),
        *(source.sources(suite) if source.mirror else ()),
    ]


def keep(debs: Path) -> str:
    """A hook to run after all downloads: hard-links the packages into the cache `debs`."""
    # coreutils 9.5 warns that --no-clobber is deprecated; Debian 12's 9.1 has no alternative.
    no_overwrite = "--update=none" if _supports_update_none() else "--no-clobber"
    return f'cp --link {no_overwrite} "$1"/var/cache/apt/archives/*.deb {shlex.quote(str(debs))}'


def _supports_update_none() -> bool:
    done = subprocess.run(["cp", "--help"], capture_output=True, text=True, timeout=10, check=False)
    return "--update[=UPDATE]" in done.stdout and "none-fail" in done.stdout


def failure(what: str, status: int, log: Path) -> NinesError:
    """The error for a failed build, with the tail of its log and a remedy."""
    tail, remedy = explain(log)
    message = f"building {what} failed (exit {status}); {log} ends with:\n{tail}"
    return NinesError(message, remedy, code="IMAGE-BUILD-FAILED")


def explain(log: Path) -> tuple[str, str]:
    """The tail of the log of a failed mmdebstrap or apt-get, and a remedy."""
    tail = "\n".join(_noteworthy(log.read_text(errors="replace").splitlines())[-12:])
    return tail, _remedy(tail)


def _noteworthy(lines: list[str]) -> list[str]:
    errors = [line for line in lines if line.startswith(("E:", "W:", "dpkg: error", "Err:", "  "))]
    return errors or lines


def _remedy(tail: str) -> str:
    if "Unable to locate package" in tail:
        return "the cloud needs a package that this Debian suite does not have"
    if "keyring" in tail or "NO_PUBKEY" in tail:
        return "apt-get install debian-archive-keyring"
    return "check that this machine reaches a Debian mirror (site.mirror, site.proxy), then run it again"


@dataclass
class Progress:
    """Build progress, parsed from mmdebstrap's output."""

    phase: str = "contacting the mirror"
    total: int = 0
    unpacked: int = 0
    configured: int = 0
    before: int = 0
    """Packages that earlier phases announced."""
    finishing: bool = False

    def read(self, line: str) -> None:
        if line.startswith("I: "):
            self.phase = line[3:].strip().rstrip(".")[:60]
            self.finishing = "--customize-hook" in line or self.finishing
        elif found := re.match(r"\d+ upgraded, (\d+) newly installed", line):
            self.total = self.before = self.before + int(found[1])
        elif line.startswith("Unpacking "):
            self.unpacked += 1
        elif line.startswith("Setting up "):
            self.configured += 1

    def __str__(self) -> str:
        if not self.unpacked:
            return self.phase
        if self.finishing:
            return "byte-compiling and cleaning up"
        return f"unpacked {self.unpacked}, configured {self.configured} of {self.total} packages"


def run(
    argv: Sequence[str],
    log: Path,
    stage: str,
    observer: Observer,
    parser: Progress | None = None,
    proxy: str | None = None,
) -> int:
    """Run the command with its output in `log`, reporting progress every second, and return its exit status."""
    start = time.monotonic()
    progress = parser or Progress()
    environment = {key: value for key, value in os.environ.items() if not key.startswith(("LC_", "LANG", "DEB"))}
    if proxy:
        # As an option, its password would be on a command line and stay in the image.
        environment |= {"http_proxy": proxy, "https_proxy": proxy, "no_proxy": ""}
    process = subprocess.Popen(
        argv,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        env={**environment, "LANG": "C.UTF-8"},
    )

    def read() -> None:
        with open(log, "w") as file:
            for line in process.stdout or ():
                file.write(line)
                progress.read(line)

    reader = threading.Thread(target=read, daemon=True)
    reader.start()
    try:
        while (elapsed := time.monotonic() - start) < BUILD_TIMEOUT_S:
            try:
                return process.wait(1)
            except subprocess.TimeoutExpired:
                observer(Event("wait", stage, str(progress), seconds=elapsed))
        message = f"{stage}: timed out after {BUILD_TIMEOUT_S:g} s, at: {progress}"
        raise NinesError(message, f"see {log}", code="IMAGE-BUILD-TIMEOUT")
    finally:
        if process.poll() is None:
            # Killing the first process takes down its whole pid namespace.
            process.kill()
            process.wait()
        reader.join(10)
