"""Keeps unit tests on loopback. The cloud files that they load name addresses of other people's networks.

Sockets are checked in the test's own process, and `ssh` in its children too. A refused destination goes to a log.
"""

import errno
import os
import shlex
import shutil
import socket
from ipaddress import ip_address

_SSH = """#!/bin/sh
host=$({ssh} -G "$@" 2>/dev/null </dev/null | sed -n 's/^hostname //p')
case $host in '' | localhost | 127.* | ::1) exec {ssh} "$@" ;; esac
echo "ssh $host" >>{log}
echo "ssh: connect to host $host: Network is unreachable" >&2
exit 255
"""


def install(monkeypatch, folder):
    """Refuse other destinations until `monkeypatch` is undone. Returns the log, with one destination per line."""
    log = folder / "refused"
    log.touch()

    def refuse_unless_loopback(kind, host):
        if not _is_loopback(host):
            with log.open("a") as file:
                file.write(f"{kind} {host}\n")
            raise OSError(errno.ENETUNREACH, os.strerror(errno.ENETUNREACH))

    def guard(method):
        def guarded(self, *args):
            if self.family in (socket.AF_INET, socket.AF_INET6):
                refuse_unless_loopback("socket", args[-1][0])
            return method(self, *args)

        return guarded

    for name in ("connect", "connect_ex", "sendto"):
        monkeypatch.setattr(socket.socket, name, guard(getattr(socket.socket, name)))
    if ssh := shutil.which("ssh"):
        (folder / "ssh").write_text(_SSH.format(ssh=shlex.quote(ssh), log=shlex.quote(str(log))))
        (folder / "ssh").chmod(0o755)
        monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)
    return log


def _is_loopback(host):
    try:
        address = ip_address(host)
    except ValueError:
        return host in ("", "localhost")
    return address.is_loopback or address.is_unspecified
