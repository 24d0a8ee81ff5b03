"""Ceph clients: for a local daemon's admin socket, which works without quorum, and for the cluster, as admin."""

import errno
import importlib
import json
import socket
from typing import Any


def admin_socket(path: str, prefix: str) -> Any:
    """Run one command. The request is JSON and a zero byte; the reply is a four-byte length and JSON."""
    with socket.socket(socket.AF_UNIX) as link:
        link.settimeout(5)
        link.connect(path)
        link.sendall(json.dumps({"prefix": prefix}).encode() + b"\0")
        data = b""
        while more := link.recv(65536):
            data += more
    return json.loads(data[4:])


def error_text(prefix: str, code: int, message: str) -> str:
    """The error of a failed command, formatted as by the `ceph` program."""
    return f"ceph {prefix}: Error {errno.errorcode.get(abs(code), code)}: {message}".removesuffix(": ")


class Cluster:
    """A librados connection. Use it as a context manager: without a shutdown, Python may crash at exit."""

    def __init__(self, timeout: int = 300) -> None:
        """`timeout` is for the connection. librados ignores the argument of `connect`."""
        # Only available to Debian's system Python.
        rados: Any = importlib.import_module("rados")
        self._rados: Any = rados.Rados(conffile="/etc/ceph/ceph.conf", conf={"client_mount_timeout": str(timeout)})

    def __enter__(self) -> "Cluster":
        self._rados.connect()
        return self

    def __exit__(self, *_: object) -> None:
        self._rados.shutdown()

    def ask(self, prefix: str, inbuf: bytes = b"", mgr: bool = False, **words: Any) -> tuple[int, Any, str]:
        """Run a command. Returns (0 or a negative errno, parsed output, status message)."""
        send = self._rados.mgr_command if mgr else self._rados.mon_command
        code, out, message = send(json.dumps({"prefix": prefix, "format": "json", **words}), inbuf, timeout=30)
        return code, json.loads(out) if out.strip() else None, message

    def must(self, prefix: str, inbuf: bytes = b"", mgr: bool = False, **words: Any) -> Any:
        """Run a command and return its output. Exits with Ceph's error if it fails."""
        code, answer, message = self.ask(prefix, inbuf, mgr, **words)
        if code:
            raise SystemExit(error_text(prefix, code, message))
        return answer
