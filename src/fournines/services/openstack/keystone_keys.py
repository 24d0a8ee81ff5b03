"""Keystone's keys. Fernet tokens need no replication, because each controller derives the keys itself
(`onhost/fernet_keys.py`)."""

from __future__ import annotations

import base64
import math
from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Step
from fournines.programs import on_host
from fournines.services.render import timer, unit
from fournines.state import Vault
from fournines.state.peers import CREDENTIAL_SECRETS, copy_name

CREDENTIAL_KEYS = "/etc/keystone/credential-keys"
FERNET_KEYS = "/etc/keystone/fernet-keys"
_MASTER = "/etc/keystone/fernet-master"
_SECRET = "keystone fernet master"  # noqa: S105 - its name in the vault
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


def grace_end(now: float, token_seconds: int) -> int:
    """The start of the first period in which no token that was issued until `now` is acceptable."""
    return math.ceil((now + token_seconds + _EXPIRED_WINDOW) / _ROTATION_S) * _ROTATION_S


def credential_key(vault: Vault, number: int, *, copied: bool) -> bytes:
    """It encrypts rows of the database, so a standby region has a copy. Its Fernet keys are its own, so that a
    promotion ends all tokens, also those whose revocation was lost."""
    name = CREDENTIAL_SECRETS[number]
    return vault.key(copy_name(name) if copied else name)


def resources(vault: Vault, keep: int, *, copied: bool = False) -> Iterable[Resource]:
    """`copied`: the credential keys are another region's."""
    yield Directory(path=CREDENTIAL_KEYS, owner="keystone", group="keystone", mode=0o700)
    for number in range(2):
        yield File.private(
            f"{CREDENTIAL_KEYS}/{number}",
            base64.urlsafe_b64encode(credential_key(vault, number, copied=copied)).decode(),
            "keystone",
        )
    yield Directory(path=FERNET_KEYS, owner="keystone", group="keystone", mode=0o700)
    yield File.private(_MASTER, _master(vault), "keystone", mode=0o400)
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


def steps(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    """Each phase of a rotation must be in force on all controllers before the next. Keystone needs no restart: it reads
    the keys for every token."""
    if vault.generations("fernet").valid(_SECRET) == [_SECRET]:
        return
    check = ("python3", _PROGRAM, _MASTER, FERNET_KEYS, str(_ROTATION_S), "check")
    for host in cloud.services["keystone"].hosts:
        yield Step(
            name=f"derive the Fernet keys on {host.name}",
            host=host.name,
            when="before",
            done=Command(awaits="the Fernet keys of the current secrets", argv=check),
            # A start would join a run that has read the previous secrets.
            run=Command(argv=("systemctl", "restart", "keystone-fernet.service"), timeout=60),
        )


def restart_markers(vault: Vault) -> list[File]:
    """For the `reads` of a daemon that does not replace a rejected token, such as RADOS Gateway 18.

    The file changes in a rotation's last phase, when all controllers sign with the new secret. It changes again when
    the old secret is retired early, so that the daemon forgets the tokens that it has cached.
    """
    generations = vault.generations("fernet")
    names = (*generations.expiring(_SECRET), generations.valid(_SECRET)[0])
    marker = File(path="/etc/fournines/fernet-generations", content="".join(f"{name}\n" for name in names))
    return [marker] if generations.retired else []


def _master(vault: Vault) -> str:
    """See `onhost/fernet_keys.py`. During a rotation, the secret that signs is listed as accepted too."""

    def secret(name: str) -> str:
        return base64.b64encode(vault.key(name)).decode()

    generations = vault.generations("fernet")
    accepted = generations.valid(_SECRET) if generations.others else []
    expiring = (f"{secret(name)} {until}" for name, until in generations.expiring(_SECRET).items())
    return "\n".join((secret(generations.name(_SECRET)), *map(secret, accepted), *expiring))


def _timer() -> str:
    # Twelve runs per period, so that a host that was down catches up early. Also when the clock is set: a host that
    # boots with a wrong clock has the wrong keys, so that it and the others reject each other's tokens.
    every = f"OnUnitActiveSec={_ROTATION_S // 12}"
    return timer("Rotation of Keystone's fernet keys", "OnBootSec=10", every, "AccuracySec=10", "OnClockChange=yes")
