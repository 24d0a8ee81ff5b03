"""Files shared by the instance HA daemon and its `check` and `confirm` commands.

They are in the unit's RuntimeDirectory, which systemd removes when the daemon stops.
"""

import json
import os
import subprocess
import time
from typing import Any

from fournines.atomic import write_atomic
from fournines.commands import capture

STATE = "/run/instance-ha/state.json"
CONFIRMED = "/run/instance-ha/confirmed-{host}"
FRESH_S = 15.0


def write_json(path: str, value: dict[str, object]) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    write_atomic(path, json.dumps({"at": time.time(), **value}))


def confirm(host: str, outage: str) -> None:
    """Record the operator's confirmation for the daemon."""
    write_json(CONFIRMED.format(host=host), {"outage": outage})


def take_confirmation(host: str) -> str:
    """Consume the host's power-off confirmation. Returns its outage id, or "" if there is none."""
    path = CONFIRMED.format(host=host)
    try:
        with open(path, encoding="utf-8") as file:
            os.unlink(path)
            return str(json.load(file)["outage"])
    except FileNotFoundError:
        return ""


def check() -> int:
    """Print one JSON object: `runs`, plus the state file if the daemon runs here."""
    unit = subprocess.run(["systemctl", "is-active", "--quiet", "instance-ha.service"], check=False)
    facts: dict[str, Any] = {"runs": unit.returncode == 0}
    good = True
    if facts["runs"]:
        try:
            with open(STATE, encoding="utf-8") as file:
                facts |= json.load(file)
        except (OSError, ValueError):
            facts["problem"] = "the first poll has not finished"
        good = not facts.get("problem") and time.time() - facts.get("at", 0) < FRESH_S
    else:
        good = "is running on" in capture("crm_resource", "--locate", "--resource", "instance-ha", timeout=8).stdout
        facts["problem"] = "" if good else "Pacemaker is not running instance HA on any controller"
    print(json.dumps(facts))
    return 0 if good else 1
