"""Runs a service's facts command and adds `drbd`: {connection, roles, disks}, or null while the device is down.

drbd_facts.py MINOR COMMAND...
"""

import json
import re
import subprocess
import sys


def state(text: str, minor: str) -> "dict[str, str] | None":
    """`text`: /proc/drbd."""
    found = re.search(rf"^ *{minor}: cs:(\S+) ro:(\S+) ds:(\S+)", text, re.M)
    return dict(zip(("connection", "roles", "disks"), found.groups(), strict=True)) if found else None


if __name__ == "__main__":
    facts = json.loads(subprocess.run(sys.argv[2:], stdout=subprocess.PIPE, check=False).stdout)
    try:
        with open("/proc/drbd", encoding="ascii") as file:
            facts["drbd"] = state(file.read(), sys.argv[1])
    except FileNotFoundError:
        facts["drbd"] = None
    print(json.dumps(facts))
