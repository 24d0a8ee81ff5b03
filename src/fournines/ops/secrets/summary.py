"""What the vault says about rotations. Pure."""

from __future__ import annotations

import datetime as dt
import time
from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.services import StatusLine
from fournines.services.external import is_external
from fournines.state import Vault
from fournines.state.rotation import KINDS, Kind, time_of


def rotatable(cloud: Cloud) -> list[Kind]:
    """The kinds whose secrets nines creates in this cloud. It does so in an external database too."""

    def own(service: str) -> bool:
        return service in cloud.services and not is_external(cloud, service)

    present = {"keystone": "keystone" in cloud.services, "database": "galera" in cloud.services, "ca": True}
    present |= dict.fromkeys(("fernet", "admin"), present["keystone"] and cloud.identity is None)
    return [kind for kind in KINDS if present.get(kind, own(kind))]


def rotated(cloud: Cloud, vault: Vault) -> dict[Kind, str | None]:
    """When the secrets that clients use were created (ISO 8601); None if they were never rotated."""
    labels: dict[Kind, str] = {kind: vault.generations(kind).current for kind in rotatable(cloud)}
    return {kind: time_of(label).isoformat() if label else None for kind, label in labels.items()}


def old_tokens_until(vault: Vault) -> str | None:
    """Until when the tokens of an earlier Fernet secret are accepted (ISO 8601); None if they are not."""
    until = max((until for _, until in vault.generations("fernet").grace), default=0)
    return dt.datetime.fromtimestamp(until, dt.UTC).isoformat() if until > time.time() else None


def status_lines(vault: Vault) -> Iterable[StatusLine]:
    """Notes for `nines status`, not problems: the cloud works in every phase."""
    rotation = vault.rotation()
    if rotation.phase:
        yield StatusLine(
            f"a rotation is in the phase {rotation.phase}: nines secrets rotate", code="SECRETS-UNFINISHED"
        )
    elif held := rotation.of("ceph").held:
        users = ", ".join(f"client.{user}" for user in held)
        yield StatusLine(f"old Ceph keys stay valid for guests ({users}): nines secrets", code="SECRETS-KEY-HELD")
