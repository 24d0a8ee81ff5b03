"""Parent of what Neutron's agents start as root: it has loaded what all of it does, and each process is a copy.

    /usr/bin/python3 neutron_parent.py MODULE...        run by neutron-parent.service; these are loaded too

An agent asks by `neutron_child.py`. What it gets runs in the agent's control group, and outlives this parent.
"""

import gc
import inspect
import json
import os
import socket
import sys
from importlib import import_module
from pathlib import Path
from socketserver import BaseRequestHandler, ForkingMixIn, UnixStreamServer
from typing import Any, cast

SOCKET = Path("/run/neutron-parent/socket")
GROUPS = "/sys/fs/cgroup"
PROGRAMS = {
    "privsep-helper": ("oslo_privsep.daemon", "helper_main"),
    "neutron-keepalived-state-change": ("neutron.agent.l3.keepalived_state_change", "main"),
}
"""Name -> its module and function there. Both return once a daemon, a child of theirs, serves."""
LOADED = (
    "neutron.privileged.agent.linux.ip_lib",
    "neutron.privileged.agent.linux.netlink_lib",
    "neutron.privileged.agent.linux.utils",
)
ROOM = 8192
"""Bytes."""
_LENGTH = 1 << 20


class Parent(ForkingMixIn, UnixStreamServer):
    """Has each request served by a child."""


class Request(BaseRequestHandler):
    def handle(self) -> None:
        """Sends how the program ended: one byte, 0 when all is well."""
        # What comes of this must not seem to listen when the parent has ended.
        cast(Parent, self.server).socket.close()
        message, descriptors, _, _ = socket.recv_fds(self.request, _LENGTH, 1)
        if not message:
            return
        if pid := os.fork():
            _, status = os.waitpid(pid, 0)
            self.request.sendall(bytes([os.waitstatus_to_exitcode(status) & 0xFF]))
        else:
            self.request.close()
            # Whoever reads what a daemon has to say until it starts waits for the last copy of this to close.
            os.dup2(descriptors[0], 2)
            os.close(descriptors[0])
            run(json.loads(message))


def run(asked: "dict[str, Any]") -> None:
    """As if it had been started by its caller."""
    Path(f"{GROUPS}{asked['group']}", "cgroup.procs").write_text(str(os.getpid()))
    sys.argv = asked["arguments"]
    # Agents know their own by their arguments, and begin another where they miss one.
    title = " ".join([sys.executable, *sys.argv])
    process: Any = import_module("setproctitle")
    process.setproctitle(title)
    if process.getproctitle() != title:
        raise RuntimeError(f"no room for its {len(title)} bytes of arguments")
    os.environ.clear()
    os.environ.update(asked["environment"])
    module, function = PROGRAMS[Path(sys.argv[0]).name]
    getattr(import_module(module), function)()


def main() -> None:
    if "ROOM" not in os.environ:
        # Where a process had its first arguments and environment, a copy has its own arguments.
        os.execve(sys.executable, [sys.executable, *sys.argv], {**os.environ, "ROOM": " " * ROOM})  # noqa: S606 - itself
    for name in (*LOADED, *sys.argv[1:]):
        import_module(name)
    if sys.argv[1:]:
        # As oslo.log does for a name in syslog: it looks at every module, and keeps what it saw.
        inspect.stack()
    # What all have is common as long as nobody writes to it, and a collection would.
    gc.collect()
    gc.freeze()
    SOCKET.unlink(missing_ok=True)
    with Parent(str(SOCKET), Request) as server:
        if address := os.environ.get("NOTIFY_SOCKET"):
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
                systemd.sendto(b"READY=1", address)
        server.serve_forever()


if __name__ == "__main__":
    main()
