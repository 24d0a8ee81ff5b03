"""Installs Tempest into a venv of its own, once for all clouds.

images/tempest/HASH/            the venv; HASH is the digest of the lock file and of the Python interpreter's path
images/tempest/HASH/tests.txt   every test ID
images/tempest/install.log      the output of the last installation
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.hosts import mmdebstrap
from fournines.state import images_folder

LOCK = Path(__file__).with_name("requirements.lock")
WORKER = Path(__file__).with_name("worker.py")
_STAGE = "install"
_TIMEOUT_S = 1800
_LISTING_CONF = "[validation]\nrun_validation = false\n"
"""Some tests are marked slow only with validation, and those run without it."""


@dataclass(frozen=True, slots=True)
class Installation:
    folder: Path

    @property
    def worker(self) -> tuple[str, ...]:
        """The command of `worker.py`. The venv was renamed, so its scripts do not work, but its Python does."""
        return str(self.folder / "bin/python"), "-I", str(WORKER)

    @property
    def listing(self) -> Path:
        return self.folder / "tests.txt"


def ensure(observer: Observer) -> Installation:
    """Raises NinesError with the tail of the log."""
    python = os.path.realpath(sys.executable)
    digest = hashlib.sha256(LOCK.read_bytes() + f"{python} {sys.version_info[:2]}".encode()).hexdigest()[:16]
    root = images_folder() / "tempest"
    installed = Installation(root / digest)
    if installed.folder.is_dir():
        return installed
    root.mkdir(parents=True, exist_ok=True)
    with mmdebstrap.locked(root, _STAGE, observer):
        if not installed.folder.is_dir():
            mmdebstrap.clean(root)
            began = time.monotonic()
            observer(Event("start", _STAGE, "installing Tempest"))
            staging = root / f".build-{digest}"
            _Installer(staging, root / "install.log", observer, began).install(python)
            staging.rename(installed.folder)
            observer(Event("done", _STAGE, "Tempest is installed", seconds=time.monotonic() - began))
    return installed


@dataclass(frozen=True, slots=True)
class _Installer:
    venv: Path
    log: Path
    observer: Observer
    began: float

    @property
    def _scratch(self) -> Path:
        return self.venv / "tmp"

    def install(self, base_python: str) -> None:
        self.log.write_text("")
        self._scratch.mkdir(parents=True)
        python = str(self.venv / "bin/python")
        self._require("creating a venv", (base_python, "-m", "venv", "--without-pip", str(self.venv)))
        if shutil.which("uv") and self._run("looking for uv", ("uv", "--version")):
            sync = ("uv", "pip", "sync", "--compile-bytecode", "--python", python, "--require-hashes", str(LOCK))
            self._require("installing packages with uv", sync)
        else:
            install = (python, "-m", "pip", "install", "--require-hashes", "-r", str(LOCK))
            self._require("installing packages with pip", install, self._pip(python))
        (self._scratch / "tempest.conf").write_text(_LISTING_CONF)
        staged = Installation(self.venv)
        settings = {"TEMPEST_CONFIG_DIR": str(self._scratch), "TEMPEST_CONFIG": "tempest.conf"}
        self._require("listing the tests", (*staged.worker, "list"), settings, output=staged.listing)
        shutil.rmtree(self._scratch)

    def _pip(self, python: str) -> dict[str, str]:
        """Provide pip, and return the environment in which `python` finds it."""
        if self._run("installing pip", (python, "-m", "ensurepip")):
            return {}
        # Debian without python3-venv: use its pip wheel, without installing anything on the machine.
        what = "fetching pip (or install uv or python3-venv)"
        if os.geteuid() == 0 and not self._run(what, ("apt-cache", "show", "python3-pip-whl")):
            self._require(what, ("apt-get", "-qq", "update"))
        self._require(what, ("apt-get", "-qq", "-o", "APT::Sandbox::User=root", "download", "python3-pip-whl"))
        self._require(what, ("dpkg-deb", "-x", str(next(self._scratch.glob("*.deb"))), "."))
        return {"PYTHONPATH": str(next(self._scratch.glob("usr/share/python-wheels/pip-*.whl")))}

    def _require(
        self, what: str, argv: Sequence[str], settings: Mapping[str, str] | None = None, output: Path | None = None
    ) -> None:
        if not self._run(what, argv, settings, output):
            tail = "\n".join(self.log.read_text(errors="replace").splitlines()[-8:])
            raise NinesError(
                f"installing Tempest failed while {what}; the end of {self.log}:\n{tail}",
                "check that this machine reaches its Python package index, then run it again",
                code="TEMPEST-INSTALL-FAILED",
            )

    def _run(
        self, what: str, argv: Sequence[str], settings: Mapping[str, str] | None = None, output: Path | None = None
    ) -> bool:
        """Whether the command succeeded. The operator's settings for the package index and proxies apply."""
        ignored = ("PYTHON", "VIRTUAL_ENV", "OS_")
        environment = {key: value for key, value in os.environ.items() if not key.startswith(ignored)}
        environment |= {"PIP_DISABLE_PIP_VERSION_CHECK": "1", "PIP_NO_INPUT": "1", "TMPDIR": str(self._scratch)}
        dies_with_us = ("setpriv", "--pdeathsig", "KILL") if shutil.which("setpriv") else ()
        with open(self.log, "a") as log, open(output or self.log, "a") as out:
            if not shutil.which(argv[0]):
                print(f"{argv[0]}: command not found", file=log)
                return False
            process = subprocess.Popen(
                (*dies_with_us, *argv),
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=log,
                cwd=self._scratch,
                env={**environment, **(settings or {})},
            )
            try:
                while (seconds := time.monotonic() - self.began) < _TIMEOUT_S:
                    try:
                        return process.wait(1) == 0
                    except subprocess.TimeoutExpired:
                        self.observer(Event("wait", _STAGE, f"Tempest: {what}", seconds=seconds))
                print(f"timed out after {_TIMEOUT_S} s", file=log)
                return False
            finally:
                process.kill()
                process.wait()
