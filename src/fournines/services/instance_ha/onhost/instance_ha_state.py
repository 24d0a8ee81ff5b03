"""Files between the running copy of instance HA and commands; joined before `instance_ha.py` on the hosts.

They lie in its RuntimeDirectory, which systemd removes when it stops.
"""

import json
import os
import subprocess
import time
from typing import Any

STATE = "/run/instance-ha/state.json"
CONFIRMED = "/run/instance-ha/confirmed-{host}"
FRESH_S = 15.0


def write_json(path: str, value: dict[str, object]) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(f"{path}.new", "w", encoding="utf-8") as file:
        json.dump({"at": time.time(), **value}, file)
    os.replace(f"{path}.new", path)


def confirm(host: str, outage: str) -> None:
    """Leave the operator's confirmation for the running copy."""
    write_json(CONFIRMED.format(host=host), {"outage": outage})


def take_confirmation(host: str) -> str:
    """The outage for which that host was confirmed off; empty without a confirmation. It is removed."""
    path = CONFIRMED.format(host=host)
    try:
        with open(path, encoding="utf-8") as file:
            os.unlink(path)
            return str(json.load(file)["outage"])
    except FileNotFoundError:
        return ""


def check() -> int:
    """Prints one JSON object: `runs` here, and where it does, the state file."""
    unit = subprocess.run(["systemctl", "is-active", "--quiet", "instance-ha.service"], check=False)
    told: dict[str, Any] = {"runs": unit.returncode == 0}
    good = True
    if told["runs"]:
        try:
            with open(STATE, encoding="utf-8") as file:
                told |= json.load(file)
        except (OSError, ValueError):
            told["problem"] = "it has not looked yet"
        good = not told.get("problem") and time.time() - told.get("at", 0) < FRESH_S
    else:
        found = subprocess.run(
            ["crm_resource", "--locate", "--resource", "instance-ha"],
            capture_output=True,
            text=True,
            timeout=8,
            check=False,
        )
        good = "is running on" in found.stdout
        told["problem"] = "" if good else "Pacemaker runs it nowhere"
    print(json.dumps(told))
    return 0 if good else 1
