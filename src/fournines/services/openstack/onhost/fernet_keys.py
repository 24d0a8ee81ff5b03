"""Rotates Keystone's Fernet keys. Every controller derives the same keys from one secret and the clock.

    fernet_keys.py MASTER_FILE REPOSITORY PERIOD KEEP
    fernet_keys.py MASTER_FILE REPOSITORY PERIOD check

Time is divided into epochs of PERIOD seconds, and an epoch's key is HMAC-SHA256(master, epoch). The repository holds
the keys of the last KEEP epochs, named by epoch (the highest is Keystone's primary), and the next epoch's as the staged
key `0`. Rotation thus needs no key distribution, and works while other hosts or `nines` are down. It tolerates a clock
skew of less than one period.

The first line of MASTER_FILE is the secret that signs. While that secret is replaced, each further line has one whose
tokens are accepted, and may add the Unix time at which that ends. `check` fails until the repository follows the file.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from fournines.atomic import write_atomic


def key(master: bytes, epoch: int) -> str:
    """The Fernet key of an epoch: 32 bytes, URL-safe base64."""
    return base64.urlsafe_b64encode(hmac.new(master, b"fernet %d" % epoch, hashlib.sha256).digest()).decode()


def keys(master: bytes, now: float, period: int, keep: int) -> dict[str, str]:
    """File name -> key at the Unix time `now`."""
    epoch = int(now // period)
    by_epoch = {str(number): key(master, number) for number in range(epoch - keep + 1, epoch + 1)}
    return {"0": key(master, epoch + 1), **by_epoch}


def repository_keys(lines: Sequence[str], now: float, period: int, keep: int) -> dict[str, str]:
    """File name -> key for the lines of MASTER_FILE. The same throughout an epoch.

    An accepted key has a negative number, so that it is never the primary. The number derives from the key, so that
    the file stays untouched while another secret begins to sign.
    """
    found = keys(base64.b64decode(lines[0]), now, period, keep)
    for secret, *until in map(str.split, lines[1:]):
        if not until or now // period * period < int(until[0]):
            for each in keys(base64.b64decode(secret), now, period, keep).values():
                found[str(-1 - int.from_bytes(hashlib.sha256(each.encode()).digest()[:6]))] = each
    return found


def is_current(repository: str, lines: Sequence[str], period: int) -> bool:
    """Judged at the repository's own epoch, since the timer may not have run in this one yet."""
    found = {each.name: each.read_text(encoding="ascii") for each in Path(repository).glob("*")}
    epochs = [int(name) for name in found if name.isdigit() and name != "0"]
    return bool(epochs) and found == repository_keys(lines, max(epochs) * period, period, len(epochs))


def sync(repository: str, wanted: dict[str, str]) -> list[str]:
    """Makes the repository hold exactly these keys, and returns the names of the changed files.

    A concurrent reader always finds every key that was present and is still wanted.
    """
    changed: list[str] = []
    os.makedirs(repository, mode=0o700, exist_ok=True)
    # The staged key last: others may already issue tokens with the old one, so it must first exist under its epoch.
    # Accepted keys first, for a similar reason.
    for name in sorted(wanted, key=lambda name: (int(name) >= 0, -int(name))):
        path = os.path.join(repository, name)
        try:
            with open(path, encoding="ascii") as file:
                if file.read() == wanted[name]:
                    continue
        except FileNotFoundError:
            pass
        # Keystone reads every file in the repository as a key, so the temporary file is outside it.
        write_atomic(path, wanted[name], 0o600, f"{repository.rstrip('/')}.new")
        changed.append(name)
    for name in os.listdir(repository):
        if name not in wanted:
            os.unlink(os.path.join(repository, name))
            changed.append(name)
    return changed


def main(master_file: str, repository: str, period: str, keep: str) -> None:
    lines = Path(master_file).read_text(encoding="ascii").splitlines()
    if keep == "check":
        sys.exit(0 if is_current(repository, lines, int(period)) else "the keys are not those of the secrets")
    changed = sync(repository, repository_keys(lines, time.time(), int(period), int(keep)))
    print(f"{len(changed)} keys changed")


if __name__ == "__main__":
    main(*sys.argv[1:])
