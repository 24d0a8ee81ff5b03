"""Keeps the connections that a daemon opens for a customer out of the cloud's own networks.

The guard sees the address that a socket connects to, so no redirect, DNS name or notation gets around it. It covers
only the current thread or green thread: the daemon's other connections are free.
"""

import json
import socket
import sys
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import cache, lru_cache, wraps
from pathlib import Path
from typing import Any

from fournines.services.openstack.common.onhost.outbound_rule import canonical, may_connect, verdict

_RESOLV_CONF = Path("/etc/resolv.conf")
_NAMES_S = 300
_RESOLVE_S = 20
_check: "ContextVar[Callable[[str, int], None] | None]" = ContextVar("outbound", default=None)


@contextmanager
def guard(path: str) -> Generator[None]:
    """Raises PermissionError if the block fails after a refusal. `path`: an `outbound.rules_file`."""
    settings = json.loads(Path(path).read_text(encoding="utf-8"))
    refusals: list[PermissionError] = []

    def check(address: str, port: int) -> None:
        if not _allows(address, port, settings):
            # Without the address, which would tell the customer what an internal name resolves to.
            reason = f"the address is private or internal. An operator can allow it in {settings['option']}"
            refusals.append(PermissionError(reason))
            raise refusals[-1]

    _install()
    outer = _check.set(check)
    try:
        yield
    except Exception:
        # Libraries replace the reason with a general one.
        if refusals:
            raise refusals[-1] from None
        raise
    finally:
        _check.reset(outer)


def guarded(function: "Callable[..., Any]", path: str) -> "Callable[..., Any]":
    """The function, run under `guard`."""

    @wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        with guard(path):
            return function(*arguments, **keywords)

    return call


@cache
def _install() -> None:
    """At the first use, since an audit hook costs every process that has one a little time."""
    sys.addaudithook(_audit)


def _audit(event: str, arguments: "tuple[Any, ...]") -> None:
    if event != "socket.connect" or (check := _check.get()) is None:
        return
    connecting, destination = arguments
    if connecting.family not in (socket.AF_INET, socket.AF_INET6):
        return
    # The check has connections of its own.
    outer = _check.set(None)
    try:
        check(*destination[:2])
    finally:
        _check.reset(outer)


def _allows(address: str, port: int, settings: "dict[str, Any]") -> bool:
    try:
        # Under eventlet, names are resolved through Python's sockets.
        if port == 53 and address in _resolvers():
            return True
        allowed = verdict(address, port, settings["allowed"])
        if allowed is not None:
            return allowed
        if not may_connect(address, port, settings["rules"]) or is_local(address):
            return False
        return str(canonical(address)) not in _addresses(tuple(settings["names"]), int(time.monotonic() // _NAMES_S))
    except ValueError:
        # The socket was given a name, and would resolve it by itself.
        return False


def _resolvers() -> "list[str]":
    with suppress(OSError):
        lines = map(str.split, _RESOLV_CONF.read_text(encoding="utf-8").splitlines())
        return [words[1] for words in lines if len(words) > 1 and words[0] == "nameserver"]
    return []


def is_local(address: str) -> bool:
    """Whether this host has the address, also on an interface that the cloud file does not name. Sends nothing."""
    target = canonical(address)
    family = socket.AF_INET if target.version == 4 else socket.AF_INET6
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((str(target), 9))
        return canonical(probe.getsockname()[0]) == target
    return False


@lru_cache(1)
def _addresses(names: "tuple[str, ...]", period: int) -> "set[str]":
    """Resolved once in each `period`. A name that does not resolve leads nowhere."""
    found: set[str] = set()
    deadline = time.monotonic() + _RESOLVE_S
    for name in names:
        if time.monotonic() > deadline:
            break
        with suppress(socket.gaierror):
            answers = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
            found.update(str(canonical(str(answer[4][0]))) for answer in answers)
    return found
