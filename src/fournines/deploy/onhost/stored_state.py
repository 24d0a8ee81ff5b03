"""Holds the cloud's lock on this host, and stores the operators' encrypted state.

stored_state.py lock HOLDER          print {"holder": another run} and exit; or print {"state": base64} and hold the
                                     lock until standard input ends or stays silent for LEASE_S
stored_state.py put VERSION BYTES    store the state, in base64 on standard input, unless that version is stored
stored_state.py get                  print the state in base64; nothing if there is none
"""

import base64
import json
import os
import select
import sys
from pathlib import Path

from fournines.atomic import write_atomic
from fournines.polling import try_lock, wait_until

ROOT = os.environ.get("NINES_ROOT", "")
STATE = Path(f"{ROOT}/var/lib/fournines/state.tar.age")
VERSION = STATE.with_name("state.version")
LOCK = Path(f"{ROOT}/run/fournines-cloud.lock")
LEASE_S = 90.0
"""Frees the lock of an operator whose machine or network has died."""
RELEASE_S = 3.0
"""A run that has just ended needs a moment to release the lock."""


def lock(holder: str) -> None:
    LOCK.parent.mkdir(parents=True, exist_ok=True)
    with open(LOCK, "a+") as file:
        if not wait_until(lambda: try_lock(file), RELEASE_S, 0.1):
            print(json.dumps({"holder": LOCK.read_text() or "unknown"}))
            return
        file.truncate(0)
        file.write(holder)
        file.flush()
        print(json.dumps({"state": base64.b64encode(STATE.read_bytes() if STATE.exists() else b"").decode()}))
        sys.stdout.flush()
        while select.select([0], [], [], LEASE_S)[0] and os.read(0, 4096):
            pass


def get() -> None:
    print(base64.b64encode(STATE.read_bytes() if STATE.exists() else b"").decode())


def put(version: str, size: str) -> None:
    sealed = base64.b64decode(sys.stdin.read(), validate=True)
    if STATE.exists() and VERSION.exists() and VERSION.read_text() == version:
        return
    # Standard input also ends when the sender is killed.
    if len(sealed) != int(size):
        sys.exit("the state is incomplete")
    STATE.parent.mkdir(parents=True, exist_ok=True)
    write_atomic(STATE, sealed, 0o600)
    VERSION.write_text(version)


if __name__ == "__main__":
    {"lock": lock, "get": get, "put": put}[sys.argv[1]](*sys.argv[2:])
