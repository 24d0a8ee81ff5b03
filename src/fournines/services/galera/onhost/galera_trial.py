"""Attempts a write on this Galera member and prints the result; see `fournines.services.SplitBrainCheck`.

Run as root, which MariaDB authenticates by unix_socket. Each member has one row, which each trial replaces.
"""

import json
import re
import subprocess
import sys

from fournines.commands import capture

LIMIT_S = 4
WRITE = "REPLACE INTO fournines.trial (host, at) VALUES (@@wsrep_node_name, UTC_TIMESTAMP(6))"
REJECTIONS = frozenset({1047, 1158, 1159, 1160, 1161, 1180, 1205, 1213, 1290, 2002, 2003, 2006, 2013, 2055})
"""Errors that mean a rejected write: not ready, cannot commit, read-only, connection lost. Any other error, such as a
missing table or a failed certificate verification, is inconclusive."""


def classify(code: int, stderr: str) -> tuple[bool | None, str]:
    """(accepted, seen) from the mariadb client's exit status and standard error."""
    if code == 0:
        return True, "committed"
    # The client prints the statement before the error.
    error = re.search(r"ERROR (\d+).*", stderr)
    seen = (error[0] if error else stderr.strip())[-200:]
    return False if error and int(error[1]) in REJECTIONS else None, seen or f"exit {code}"


def main() -> int:
    accepted: bool | None
    try:
        # The Unix socket needs no TLS, and the certificate may have expired.
        done = capture("mariadb", "--skip-ssl", "--connect-timeout=2", stdin=WRITE, timeout=LIMIT_S)
        accepted, seen = classify(done.returncode, done.stderr)
    except subprocess.TimeoutExpired:
        accepted, seen = False, f"timed out after {LIMIT_S} s"
    print(json.dumps({"accepted": accepted, "seen": seen}))
    return 0


if __name__ == "__main__":
    sys.exit(main())
