"""A listening socket that outlives its server, which systemd keeps (`KEPT_PORT` of the unit): who asks while the server
starts again waits for it, and is not refused."""

import os
import socket


def kept_port(address: str, port: int) -> socket.socket:
    """Listens there: what an earlier process of this unit left, or a new one, given to systemd to keep."""
    if os.environ.get("LISTEN_PID") == str(os.getpid()):
        kept = socket.socket(fileno=3)
        if kept.getsockname() == (address, port):
            return kept
    listener = socket.create_server((address, port), backlog=64)
    if systemd := os.environ.get("NOTIFY_SOCKET"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notified:
            notified.connect(systemd)
            socket.send_fds(notified, [b"FDSTORE=1"], [listener.fileno()])
    return listener
