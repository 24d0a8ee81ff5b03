"""The state that nines stores between runs, with one folder per cloud.

$NINES_STATE, else /var/lib/fournines (root), else ~/.local/state/fournines
├── images/HASH/          root file systems of lab hosts, shared by labs
├── images/guest/HASH/    disk images of the guest that drills boot
└── CLOUD/
    ├── lock              held by the one run that may change this cloud
    ├── journal.jsonl     events of past runs, one per line
    ├── vault/            secrets and the certificate authority, mode 0700
    ├── vault.SERIAL/     an earlier vault, replaced by another operator's newer one
    ├── cloud.yaml        the cloud file of the last apply, by any operator
    ├── update.json       the hosts that an unfinished `nines update` is working on
    ├── clouds.yaml       for OpenStack clients, mode 0600
    ├── regions-ca.pem    the CAs of this and other regions, for clients
    ├── hardware.json     cores, memory and virtualization of real hosts, as last gathered
    ├── lab/              the lab's hosts (only provider lab)
    ├── watch/            the history of the probes of `nines watch`, one file a day
    └── results/          evidence of drills
"""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Generator, Iterable
from dataclasses import dataclass
from pathlib import Path

from fournines.errors import LockedError
from fournines.state.files import write_private
from fournines.state.vault import Vault

__all__ = ["State", "Vault", "images_folder", "state_root", "write_private"]


def state_root() -> Path:
    """The root folder of all state; not created here."""
    if chosen := os.environ.get("NINES_STATE"):
        return Path(chosen).absolute()
    if os.geteuid() == 0:
        return Path("/var/lib/fournines")
    return Path(os.environ.get("XDG_STATE_HOME", Path.home() / ".local/state")) / "fournines"


def images_folder() -> Path:
    return state_root() / "images"


@dataclass(frozen=True, slots=True)
class State:
    """The state folder of one cloud."""

    cloud: str

    @property
    def folder(self) -> Path:
        folder = state_root() / self.cloud
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        return folder

    @property
    def journal(self) -> Path:
        return self.folder / "journal.jsonl"

    @property
    def clouds_yaml(self) -> Path:
        return self.folder / "clouds.yaml"

    @property
    def lab(self) -> Path:
        return self.folder / "lab"

    @property
    def results(self) -> Path:
        return self.folder / "results"

    @property
    def vault_folder(self) -> Path:
        return self.folder / "vault"

    @property
    def cloud_file(self) -> Path:
        return self.folder / "cloud.yaml"

    def vault(self) -> Vault:
        """This cloud's secrets and certificates, created on first use."""
        return Vault(self.vault_folder)

    def secret_files(self, named: Iterable[Path]) -> list[Path]:
        """The paths that hold this cloud's secrets: the vault, and the files that the cloud file names."""
        return [state_root() / self.cloud / "vault", *named]

    @contextlib.contextmanager
    def lock(self, purpose: str, name: str = "lock") -> Generator[None]:
        """Lock the cloud for a run that changes it. The kernel releases the lock when the process dies.

        Raises LockedError naming the run that holds it.
        """
        with open(self.folder / name, "a+", encoding="utf-8") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                file.seek(0)
                holder = file.read().strip() or "unknown"
                raise LockedError(
                    f"the cloud {self.cloud} is locked by another run: {holder}",
                    "wait for that run, or stop it by its pid",
                    code="CLOUD-LOCKED",
                ) from None
            file.truncate(0)
            file.write(f"nines {purpose} (pid {os.getpid()})\n")
            file.flush()
            os.set_inheritable(file.fileno(), False)
            yield
