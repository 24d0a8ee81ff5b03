"""Keystone's keys. Fernet tokens need no replication, because each controller derives the keys itself
(`onhost/fernet_keys.py`)."""

from __future__ import annotations

import base64
import math
from collections.abc import Iterable

from fournines.model.resources import Directory, File, Resource, Unit
from fournines.programs import on_host
from fournines.services.render import timer, unit
from fournines.state import Vault

CREDENTIAL_KEYS = "/etc/keystone/credential-keys"
FERNET_KEYS = "/etc/keystone/fernet-keys"
_MASTER = "/etc/keystone/fernet-master"
_PROGRAM = "/usr/local/lib/fournines/fernet_keys.py"
_TIMER_SERVICE = "/etc/systemd/system/keystone-fernet.service"
_TIMER = "/etc/systemd/system/keystone-fernet.timer"
TIMER_UNIT = Unit(name="keystone-fernet.timer", reads=(_TIMER,))

# Keystone's default `allow_expired_window`: seconds for which it accepts an expired token along with a service token.
_EXPIRED_WINDOW = 172_800

_ROTATION_S = 43_200
"""The Fernet rotation period. Not an option, since the keys are derived from it: a change would invalidate all tokens,
and controllers would reject each other's during a rolling apply."""


def key_count(token_seconds: int) -> int:
    return math.ceil((token_seconds + _EXPIRED_WINDOW) / _ROTATION_S) + 1


def resources(vault: Vault, keep: int) -> Iterable[Resource]:
    yield Directory(path=CREDENTIAL_KEYS, owner="keystone", group="keystone", mode=0o700)
    for number in range(2):
        yield File.private(
            f"{CREDENTIAL_KEYS}/{number}",
            base64.urlsafe_b64encode(vault.key(f"keystone credential {number}")).decode(),
            "keystone",
        )
    yield Directory(path=FERNET_KEYS, owner="keystone", group="keystone", mode=0o700)
    yield File.private(_MASTER, base64.b64encode(vault.key("keystone fernet master")).decode(), "keystone", mode=0o400)
    yield File(path=_PROGRAM, content=on_host("fernet_keys.py"))
    keys = f"/usr/bin/python3 {_PROGRAM} {_MASTER} {FERNET_KEYS} {_ROTATION_S} {keep}"
    yield File(
        path=_TIMER_SERVICE,
        content=unit(
            "Keystone's fernet keys of this hour",
            service=[("Type", "oneshot"), ("User", "keystone"), ("ExecStart", keys)],
            wanted_by=None,
        ),
    )
    yield File(path=_TIMER, content=_timer())


def _timer() -> str:
    # Twelve runs per period, so that a host that was down catches up early. Also when the clock is set: a host that
    # boots with a wrong clock has the wrong keys, so that it and the others reject each other's tokens.
    every = f"OnUnitActiveSec={_ROTATION_S // 12}"
    return timer("Rotation of Keystone's fernet keys", "OnBootSec=10", every, "AccuracySec=10", "OnClockChange=yes")
