"""Exits 1, with the reasons, unless this host's DRBD copies can serve without the peer.

drbd_takeover.py SERVICE=MINOR...
"""

import sys
from collections.abc import Mapping
from pathlib import Path

from fournines.services.failover.onhost.drbd_facts import state


def takeover_blocker(own: "Mapping[str, str] | None") -> str:
    """Why a copy in that state cannot serve alone; empty if it can.

    Invariants: a copy that is unknown or not UpToDate never can. Nor can a disconnected secondary, which goes on
    reporting UpToDate while it misses the primary's writes.
    """
    if not own:
        return "is down, or its state is unknown"
    if (disk := own["disks"].partition("/")[0]) != "UpToDate":
        return f"is {disk}"
    if own["roles"].startswith("Primary/") or own["connection"] in ("Connected", "SyncSource", "VerifyS", "VerifyT"):
        return ""
    return f"is not replicating ({own['connection']})"


if __name__ == "__main__":
    proc = Path("/proc/drbd")
    report, minors = proc.read_text() if proc.exists() else "", (each.split("=") for each in sys.argv[1:])
    reasons = [f"{name} {why}" for name, minor in minors if (why := takeover_blocker(state(report, minor)))]
    print("; ".join(reasons))
    sys.exit(bool(reasons))
