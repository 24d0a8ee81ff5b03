"""A fork server for the helpers that Neutron's agents start as root. It preloads their modules, which they then share.

    /usr/bin/python3 neutron_parent.py MODULE...        run by neutron-parent.service; MODULEs are preloaded too

Agents send requests through `neutron_child.py`. A helper runs in the agent's cgroup, and outlives this server.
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
CGROUPS = "/sys/fs/cgroup"
PROGRAMS = {
    "privsep-helper": ("oslo_privsep.daemon", "helper_main"),
    "neutron-keepalived-state-change": ("neutron.agent.l3.keepalived_state_change", "main"),
}
"""Program name -> its module and entry point. Both entry points return once their daemonized child is serving."""
PRELOADED = (
    "neutron.privileged.agent.linux.ip_lib",
    "neutron.privileged.agent.linux.netlink_lib",
    "neutron.privileged.agent.linux.utils",
)
TITLE_PADDING = 8192
"""Bytes of padding in the environment, which setproctitle overwrites with a helper's command line."""
_MAX_MESSAGE = 1 << 20


class Parent(ForkingMixIn, UnixStreamServer):
    """Handles each request in a child process."""


class Request(BaseRequestHandler):
    def handle(self) -> None:
        """Runs the requested program, and replies with its exit status in one byte."""
        # Otherwise the helpers would keep the socket listening after the server has exited.
        cast(Parent, self.server).socket.close()
        message, descriptors, _, _ = socket.recv_fds(self.request, _MAX_MESSAGE, 1)
        if not message:
            return
        if pid := os.fork():
            _, status = os.waitpid(pid, 0)
            self.request.sendall(bytes([os.waitstatus_to_exitcode(status) & 0xFF]))
        else:
            self.request.close()
            # The caller reads this descriptor until EOF, so no extra copy may stay open.
            os.dup2(descriptors[0], 2)
            os.close(descriptors[0])
            run(json.loads(message))


def run(request: "dict[str, Any]") -> None:
    """Runs the program with the caller's cgroup, arguments and environment."""
    Path(f"{CGROUPS}{request['group']}", "cgroup.procs").write_text(str(os.getpid()))
    sys.argv = request["arguments"]
    # Agents identify their helpers by command line, and start another if they find none.
    title = " ".join([sys.executable, *sys.argv])
    process: Any = import_module("setproctitle")
    process.setproctitle(title)
    if process.getproctitle() != title:
        raise RuntimeError(f"no room for a process title of {len(title)} bytes")
    os.environ.clear()
    os.environ.update(request["environment"])
    module, function = PROGRAMS[Path(sys.argv[0]).name]
    getattr(import_module(module), function)()


def main() -> None:
    if "ROOM" not in os.environ:
        # A process title must fit in the memory of the original arguments and environment, so re-execute with padding.
        os.execve(sys.executable, [sys.executable, *sys.argv], {**os.environ, "ROOM": " " * TITLE_PADDING})  # noqa: S606
    for name in (*PRELOADED, *sys.argv[1:]):
        import_module(name)
    if sys.argv[1:]:
        # oslo.log calls this for its syslog name. It scans all modules and caches the result, which children share.
        inspect.stack()
    # A garbage collection in a child would write to the shared pages and force copies of them.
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
