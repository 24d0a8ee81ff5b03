"""The work of `nines restore --vault`: fetch the vault from the hosts, verify it, and install it on this machine."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import typer

from fournines.cli.clouds import connect
from fournines.cli.restoring import confirm_unverified
from fournines.cli.trust import first_contact
from fournines.deploy.shared_state import state_hosts
from fournines.ops.restore import origin, stored_vault, workstation
from fournines.state import age, write_private


@dataclass(frozen=True, slots=True)
class Result:
    cloud: str
    author: str
    """Who stored this state, and when."""
    verified: bool
    restored: bool
    written: Sequence[str] = ()

    def as_json(self) -> dict[str, Any]:
        return asdict(self)

    def text(self) -> str:
        head = f"The hosts of {self.cloud} have the vault of {self.author}."
        if not self.restored:
            return head
        lines = [f"Wrote {path}." for path in self.written] or ["This machine already has the vault and its files."]
        return "\n".join([head, *lines, "Next: nines plan, which shows whether your cloud file is current."])


def run(given: str | None, key: Path, *, dry_run: bool, accept_unverified: bool) -> Result:
    """Changes no host. Raises NinesError."""
    identities = age.read_identities(key)
    cloud, state, fleet = connect(given)
    first_contact(state, fleet, state_hosts(cloud))
    with state.lock("restore --vault"):
        stored, verified = stored_vault.newest(cloud, fleet, identities, lambda text: typer.echo(text, err=True))
        if not verified:
            doubt = f"The hosts store a vault, but {origin.unknown_vault(cloud.name)}"
            confirm_unverified(doubt, accepted=accept_unverified)
        author = "".join(filter(str.isprintable, stored.version.author))
        if dry_run:
            return Result(cloud.name, author, verified, restored=False)
        written = [*workstation.install_vault(stored, state), *workstation.install_files(stored, cloud)]
        if verified and not state.cloud_file.exists():
            write_private(state.cloud_file, stored.cloud_file)
            written.append(state.cloud_file)
    return Result(cloud.name, author, verified, restored=True, written=[str(path) for path in written])
