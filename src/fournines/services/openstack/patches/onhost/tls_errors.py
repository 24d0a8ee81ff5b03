"""Keeps a failed TLS connection from failing the other connections of its thread (CPython issue 148594).

Python 3.13 leaves a failed system call in OpenSSL's per-thread error queue. Until the next handshake, every read that
would block raises that error. After EPIPE a daemon drops healthy connections. ETIMEDOUT looks like an expired poll, so
an eventlet daemon's RPC consumer spins without yielding.
"""

from collections.abc import Callable
from functools import cache, wraps
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


@cache
def _openssl() -> Any:
    """The library that Python's own module is linked with."""
    return import_module("ctypes").CDLL(getattr(import_module("_ssl"), "__file__", None))


def clear_after_failures(ssl: Any) -> None:
    def clearing(method: "Callable[..., Any]") -> "Callable[..., Any]":
        @wraps(method)
        def call(*arguments: Any, **options: Any) -> Any:
            try:
                return method(*arguments, **options)
            except OSError as error:
                # Python clears the queue when it raises SSLError. Its own timeouts have no errno.
                if error.errno and not isinstance(error, ssl.SSLError):
                    _openssl().ERR_clear_error()
                raise

        return call

    # The other methods, such as recv and sendall, call these.
    for name in ("read", "write", "send", "do_handshake", "unwrap"):
        setattr(ssl.SSLSocket, name, clearing(getattr(ssl.SSLSocket, name)))


after_import("ssl", clear_after_failures)
