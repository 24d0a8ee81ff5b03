"""Shared by `up`, `apply` and `plan`: a cloud on real hosts has a recovery key, unless its file declines backups."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.errors import NinesError

if TYPE_CHECKING:
    from fournines.model import Cloud
    from fournines.state import State

RecoveryKeyOption = Annotated[
    Path | None,
    typer.Option(
        "--recovery-key",
        metavar="FILE",
        help="Write the key that opens the backups to this file, or use the age key in it. Real hosts need it once.",
        show_default=False,
    ),
]


def is_missing(cloud: Cloud, state: State) -> bool:
    from fournines.services.backup.options import NAME
    from fournines.state import recovery_key

    return cloud.profile.operator_hosts and NAME in cloud.services and not recovery_key.recipient(state.vault_folder)


def require(cloud: Cloud, state: State, path: Path | None) -> None:
    """`path`: the value of `--recovery-key`. The caller holds the lock, which has fetched a colleague's key. Raises
    NinesError."""
    from fournines.state import recovery_key

    if path:
        created = recovery_key.enroll(state, path)
        what = "wrote the recovery key to" if created else "the recovery key is in"
        typer.echo(f"{what} {path}: keep this file away from this machine and from the cloud", err=True)
    elif is_missing(cloud, state):
        remedy = (
            "run this again with --recovery-key FILE, and keep that file elsewhere. To do without backups, add "
            "`accept: {BACKUP-NONE: your reason}` to the cloud file"
        )
        if not state.vault().used:
            remedy += ". If the cloud was built from another machine, fetch its vault: nines restore --vault --key FILE"
        message = f"{cloud.name} has no recovery key: if this machine were lost, nobody could change the cloud again"
        raise NinesError(message, remedy, code="RECOVERY-KEY-MISSING")
