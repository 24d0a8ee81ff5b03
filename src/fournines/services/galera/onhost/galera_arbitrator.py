"""Runs garbd only while a member with data is in a primary component.

    galera_arbitrator.py run CONFIG      SIGHUP restarts garbd
    galera_arbitrator.py check CONFIG    exits 0 if garbd runs and a primary component is large enough to include it

When both members stop, garbd remains as a primary component without data. The member that bootstraps next would meet
it, and Galera resolves two primary components by aborting the newer one.
"""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence

from fournines.services.galera.onhost.galera_peers import fetch_state
from fournines.services.galera.onhost.galera_rule import State

UNREACHABLE_S = 10.0
RUNNING = "/run/garbd/running"


def may_run(states: "Sequence[State | None]", runs: bool, without_primary_s: float) -> bool:
    """Whether garbd should run, given the members' states (None: no response).

    Invariants: it starts only to join a primary component. It stops at once if all members report that they are in
    none; an unresponsive member may be in one, and gets `UNREACHABLE_S`.
    """
    if has_primary(states):
        return True
    return runs and None in states and without_primary_s < UNREACHABLE_S


def has_primary(states: "Sequence[State | None]") -> bool:
    return any(state and state.status == "Primary" for state in states)


def run(members: "list[str]", argv: "list[str]") -> None:
    process: subprocess.Popen[bytes] | None = None
    signal.signal(signal.SIGHUP, lambda number, frame: process and process.terminate())
    primary_at = 0.0
    while True:
        states = [fetch_state(address) for address in members]
        if has_primary(states):
            primary_at = time.monotonic()
        if process and (process.poll() is not None or not may_run(states, True, time.monotonic() - primary_at)):
            process.kill()
            print(f"garbd ended with status {process.wait()}", flush=True)
            process = None
            os.unlink(RUNNING)
        elif not process and may_run(states, False, 0):
            process = subprocess.Popen(argv)
            open(RUNNING, "w", encoding="ascii").close()
        time.sleep(1)


def check(members: "list[str]", argv: "list[str]") -> None:
    primary = [state for address in members if (state := fetch_state(address, 3)) and state.status == "Primary"]
    if not primary:
        sys.exit("no member is in a primary component")
    if not os.path.exists(RUNNING) or primary[0].size <= len(primary):
        sys.exit(f"garbd is not in the primary component, which has {primary[0].size} members")


if __name__ == "__main__":
    with open(sys.argv[2], encoding="utf-8") as config:
        {"run": run, "check": check}[sys.argv[1]](**json.load(config))
