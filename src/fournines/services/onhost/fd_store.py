"""A listening socket held in systemd's file descriptor store (`render.FD_STORE` in the unit). While the server
restarts, connections queue instead of being refused."""

import os
import socket


def stored_listener(address: str, port: int) -> socket.socket:
    """The socket stored by an earlier process of this unit; otherwise a new one, which is handed to systemd."""
    if os.environ.get("LISTEN_PID") == str(os.getpid()):
        inherited = socket.socket(fileno=3)
        if inherited.getsockname() == (address, port):
            return inherited
    listener = socket.create_server((address, port), backlog=64)
    if systemd := os.environ.get("NOTIFY_SOCKET"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.connect(systemd)
            socket.send_fds(notify, [b"FDSTORE=1"], [listener.fileno()])
    return listener
