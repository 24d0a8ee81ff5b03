"""Prints what this host's daemons are working on: {service: the fields of `recovery_rule.Work`}.

systemd starts it for each connection. It reads no input, and prints only IDs.
"""

import json
import os
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from fournines.services.openstack.common.onhost.work_markers import MARKER, POST, TRACKED

_UNIT = re.compile(
    r"/((?:cinder|glance|heat|nova|octavia)-(?:api|backup|compute|conductor|engine|scheduler|volume))\.service\b"
)
_ID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}")
_GONE = (FileNotFoundError, ProcessLookupError)


def markers(process: Path) -> Iterator[str]:
    for descriptor in (process / "fd").iterdir():
        with suppress(*_GONE):
            # Pinned first: the process may reuse the number for a pipe, which must not be read.
            pinned = os.open(descriptor, os.O_PATH)
            try:
                own = Path(f"/proc/self/fd/{pinned}")
                if os.readlink(own).startswith(f"/memfd:{MARKER}") and (text := own.read_text(errors="replace")):
                    yield text
            finally:
                os.close(pinned)


def report(proc: Path = Path("/proc")) -> "dict[str, dict[str, list[object]]]":
    units: dict[str, list[str]] = {}
    for process in proc.glob("[0-9]*"):
        with suppress(*_GONE):
            if unit := _UNIT.search((process / "cgroup").read_text()):
                units.setdefault(unit[1], []).extend(markers(process))
    services: dict[str, dict[str, list[object]]] = {}
    for name, found in sorted(units.items()):
        work = services.setdefault(name.partition("-")[0], {"ids": [], "post_ages": [], "untracked": []})
        work["ids"] += sorted(set(_ID.findall(" ".join(found).lower())))
        work["post_ages"] += [time.monotonic() - float(each.split()[1]) for each in found if each.startswith(POST)]
        if not any(each.startswith(TRACKED) for each in found):
            work["untracked"].append(name)
    return services


if __name__ == "__main__":
    print(json.dumps(report()))
