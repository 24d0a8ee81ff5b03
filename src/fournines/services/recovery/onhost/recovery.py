"""Ends the operations that dead workers left unfinished.

recovery.py run      the daemon. It runs on every controller, and only the one on Pacemaker's DC acts
            repair   scans, acts on the findings whose keys are on standard input, and prints the result
"""

import json
import os
import socket
import sys
import syslog
import time
from collections.abc import Collection
from contextlib import closing, suppress
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha_state import write_json
from fournines.services.recovery.onhost.recovery_access import CONFIG, Access, execute, one_line
from fournines.services.recovery.onhost.recovery_loop import Recovery, key_of
from fournines.services.recovery.onhost.recovery_rule import QUIET_S, SURVEYS
from fournines.services.recovery.onhost.recovery_sources import sources
from fournines.services.recovery.onhost.recovery_survey import survey

STATE = "/run/fournines-recovery/state.json"
RESCAN = "/run/fournines-recovery/rescan"
ROUND_S = QUIET_S / (SURVEYS - 1)
_UNKNOWN_S = 60.0
"""Every restart makes a few surveys inconclusive."""
_ACT_S = 30.0
"""How long a survey remains a basis for automatic actions."""


def load() -> dict[str, Any]:
    with open(CONFIG, encoding="utf-8") as file:
        return json.load(file)


def is_coordinator() -> bool:
    with suppress(Exception):
        return execute("crmadmin", "--dc_lookup", "--quiet", timeout=10).strip() == socket.gethostname()
    return False


def coordinate(config: dict[str, Any]) -> None:
    """Returns when this host is not the DC, or must forget what it has observed."""
    recovery = Recovery(sources(config), survey)
    while is_coordinator() and load() == config and not os.path.exists(RESCAN):
        with closing(Access(config)) as access:
            recovery.observe(access)
            until = time.monotonic() + _ACT_S
            for operation in recovery.due():
                if config["automatic"] and operation.automatic and time.monotonic() < until:
                    recovery.act(access, operation, "automatic")
        write_json(STATE, {"findings": recovery.findings(_UNKNOWN_S), "unreadable": recovery.unreadable})
        time.sleep(ROUND_S)


def run() -> None:
    state: dict[str, object] = {}
    while True:
        write_json(STATE, state)
        time.sleep(ROUND_S)
        with suppress(FileNotFoundError):
            os.unlink(RESCAN)
        try:
            coordinate(load())
            state = {}
        except Exception as error:
            syslog.syslog(syslog.LOG_ERR, f"the survey failed: {one_line(error)}")
            state = {"unreadable": {"workers": one_line(error)}}


def repair(keys: Collection[str]) -> dict[str, object]:
    config = load()
    recovery = Recovery(sources(config), survey)
    with closing(Access(config)) as access:
        recovery.observe(access)
        first = set(recovery.watches)
        while first.intersection(recovery.undecided()):
            time.sleep(ROUND_S)
            recovery.observe(access)
        chosen = [each for each in recovery.due() if key_of(each) in keys]
        repaired = [key_of(each) for each in chosen if recovery.act(access, each, "nines repair")]
    if repaired:
        write_json(RESCAN, {})
    return {"findings": recovery.findings(), "unreadable": recovery.unreadable, "repaired": repaired}


if __name__ == "__main__":
    syslog.openlog("fournines-recovery")
    if sys.argv[1] == "repair":
        print(json.dumps(repair(sys.stdin.read().split())))
    else:
        run()
