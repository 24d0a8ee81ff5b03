"""The client of the fork server (`neutron_parent.py`), installed under the name of each helper that it replaces.

rootwrap finds it before upstream's program, to which it falls back if the fork server fails.
"""

import json
import os
import socket
import sys

PARENT = "/run/neutron-parent/socket"
TIMEOUT_S = 30
"""The fork server took 9 s on a booting host."""


def fork_from_server() -> bool:
    """Requests the helper from the fork server, and returns whether it started."""
    with open("/proc/self/cgroup") as file:
        groups = dict(line.rstrip("\n").split("::") for line in file if "::" in line)
    message = {"arguments": sys.argv, "environment": dict(os.environ), "group": groups["0"]}
    with socket.socket(socket.AF_UNIX) as parent:
        parent.settimeout(TIMEOUT_S)
        try:
            parent.connect(PARENT)
            socket.send_fds(parent, [json.dumps(message).encode()], [2])
            return parent.recv(1) == b"\0"
        except OSError:
            return False


if __name__ == "__main__":
    if not fork_from_server():
        upstream = f"/usr/bin/{os.path.basename(sys.argv[0])}"
        os.execv(upstream, [upstream, *sys.argv[1:]])  # noqa: S606 - replaces this process
