"""Fetches the state that hosts store for operators, for a machine that has only the cloud file and the recovery key."""

from __future__ import annotations

import base64
from collections.abc import Callable, Sequence

from fournines.deploy.shared_state import state_hosts
from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud
from fournines.ops.restore import origin
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.state import age
from fournines.state.snapshot import Snapshot, unseal


def newest(
    cloud: Cloud, fleet: Fleet, identities: Sequence[age.Identity], note: Callable[[str], None]
) -> tuple[Snapshot, bool]:
    """The newest state, and whether its origin is verified. One host suffices; `note` gets what is wrong with the
    others. Raises NinesError if none has a usable state."""

    def fetch(host: str) -> tuple[Snapshot, bool] | NinesError:
        try:
            state = _read(fleet, host, identities)
            return state, origin.is_own(f"the state on {host}", state, cloud.name, identities)
        except NinesError as error:
            return error

    answers = parallel(fetch, state_hosts(cloud))
    errors = [each for each in answers if isinstance(each, NinesError)]
    found = [each for each in answers if not isinstance(each, NinesError)]
    for error in errors:
        note(error.message)
    if not found:
        # A host that answered tells more than a dead one.
        raise min(errors, key=lambda error: (isinstance(error, HostError), error.code == "RESTORE-NO-STATE"))
    if len({state.fingerprint for state, _ in found}) > 1:
        message = f"the hosts of {cloud.name} store different vaults, so at least one is not this cloud's"
        raise NinesError(message, "restore an archive instead", code="RESTORE-FOREIGN")
    return max(found, key=lambda each: each[0].version.serial)


def _read(fleet: Fleet, host: str, identities: Sequence[age.Identity]) -> Snapshot:
    text = run(fleet[host], ("python3", "-ISc", on_host("stored_state.py"), "get"))
    if not text.strip():
        raise NinesError(f"{host} stores no vault", "restore an archive instead", code="RESTORE-NO-STATE")
    try:
        return unseal(base64.b64decode(text), identities)
    except (age.DecryptionError, ValueError) as error:
        if isinstance(error, age.DecryptionError) and error.wrong_key:
            message = f"the state on {host} is not encrypted for this key"
            raise NinesError(message, "name the recovery key of the last apply", code="BACKUP-KEY-WRONG") from None
        message = f"the state on {host} is truncated or altered: {error}"
        raise NinesError(message, "restore an archive instead", code="BACKUP-DAMAGED") from None
