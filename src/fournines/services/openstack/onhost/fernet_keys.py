"""Rotates Keystone's Fernet keys. Every controller derives the same keys from one secret and the clock.

    fernet_keys.py MASTER_FILE REPOSITORY PERIOD KEEP

Time is divided into epochs of PERIOD seconds, and an epoch's key is HMAC-SHA256(master, epoch). The repository holds
the keys of the last KEEP epochs, named by epoch (the highest is Keystone's primary), and the next epoch's as the staged
key `0`. Rotation thus needs no key distribution, and works while other hosts or `nines` are down. It tolerates a clock
skew of less than one period.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
import sys
import time

from fournines.atomic import write_atomic


def key(master: bytes, epoch: int) -> str:
    """The Fernet key of an epoch: 32 bytes, URL-safe base64."""
    return base64.urlsafe_b64encode(hmac.new(master, b"fernet %d" % epoch, hashlib.sha256).digest()).decode()


def keys(master: bytes, now: float, period: int, keep: int) -> dict[str, str]:
    """File name -> key at the Unix time `now`."""
    epoch = int(now // period)
    by_epoch = {str(number): key(master, number) for number in range(epoch - keep + 1, epoch + 1)}
    return {"0": key(master, epoch + 1), **by_epoch}


def sync(repository: str, wanted: dict[str, str]) -> list[str]:
    """Makes the repository hold exactly these keys, and returns the names of the changed files.

    A concurrent reader always finds every key that was present and is still wanted.
    """
    changed: list[str] = []
    os.makedirs(repository, mode=0o700, exist_ok=True)
    # The staged key last: others may already issue tokens with the old one, so it must first exist under its epoch.
    for name in sorted(wanted, key=int, reverse=True):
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
    with open(master_file, encoding="ascii") as file:
        master = base64.b64decode(file.read())
    changed = sync(repository, keys(master, time.time(), int(period), int(keep)))
    print(f"{len(changed)} keys changed")


if __name__ == "__main__":
    main(*sys.argv[1:])
