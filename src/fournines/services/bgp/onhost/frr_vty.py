"""Talks to FRR's daemons over their sockets, as vtysh does. A start of vtysh would cost a hundred times as much CPU."""

import json
import socket
from typing import Any

TIMEOUT_S = 3.0
_END = b"\0\0\0"


def send(daemon: str, *commands: str) -> str:
    """Returns the last command's output. Raises OSError, also if a command fails."""
    output = b""
    with socket.socket(socket.AF_UNIX) as vty:
        vty.settimeout(TIMEOUT_S)
        vty.connect(f"/run/frr/{daemon}.vty")
        for command in ("enable", *commands):
            vty.sendall(command.encode() + b"\0")
            output = b""
            while output[-4:-1] != _END:
                if not (more := vty.recv(1 << 16)):
                    raise OSError(f"{daemon} closed the connection")
                output += more
            if output[-1]:
                raise OSError(f"{daemon}: {command}: {output[:-4].decode(errors='replace').strip()}")
    return output[:-4].decode(errors="replace")


def show(daemon: str, what: str) -> Any:
    """Raises OSError, ValueError."""
    return json.loads(send(daemon, f"show {what} json"))
