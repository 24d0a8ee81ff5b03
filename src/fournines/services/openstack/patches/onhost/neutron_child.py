"""Has the program of this file's name made by the parent that stands ready (`neutron_parent.py`), for an agent of
Neutron; rootwrap finds this before upstream's program, which does it where the parent does not answer.
"""

import json
import os
import socket
import sys

PARENT = "/run/neutron-parent/socket"
PATIENCE_S = 30
"""A parent on a host where everything starts took 9 s."""


def made() -> bool:
    """Whether it runs."""
    with open("/proc/self/cgroup") as file:
        groups = dict(line.rstrip("\n").split("::") for line in file if "::" in line)
    message = {"arguments": sys.argv, "environment": dict(os.environ), "group": groups["0"]}
    with socket.socket(socket.AF_UNIX) as parent:
        parent.settimeout(PATIENCE_S)
        try:
            parent.connect(PARENT)
            socket.send_fds(parent, [json.dumps(message).encode()], [2])
            return parent.recv(1) == b"\0"
        except OSError:
            return False


if __name__ == "__main__":
    if not made():
        upstream = f"/usr/bin/{os.path.basename(sys.argv[0])}"
        os.execv(upstream, [upstream, *sys.argv[1:]])  # noqa: S606 - in place of this one
