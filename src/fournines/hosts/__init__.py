"""Host providers: how to run commands on a host and, where possible, control its power. One module per provider.

    provider   commands run by          power
    nspawn     nsenter into the host    the lab (SIGKILL of every process of the host)
    ssh        ssh                      the host's BMC, if it has one

This package knows nothing about services.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Literal, Protocol, runtime_checkable

from fournines.commands import capture
from fournines.errors import HostError, NinesError
from fournines.state.masking import mask

PowerState = Literal["on", "off"]
HOST_KEY_FAILED = "Host key verification failed"
"""ssh's message for an unknown or a changed key."""
FENCE_SETTLE_S = 3.0
"""Seconds after which a fence agent has certainly seen a power-off. It polls once a second, and powers the host off
again if it is back on before the next poll."""


class Host(Protocol):
    """A target for commands."""

    @property
    def name(self) -> str: ...

    def argv(self, command: Sequence[str]) -> list[str]:
        """The local argument vector that runs `command` on the host. Raises HostError when it is known to be down."""
        ...


@runtime_checkable
class Remote(Protocol):
    """A host where an interactive session needs an explicitly allocated terminal."""

    def terminal(self, command: Sequence[str]) -> list[str]:
        """Like `argv`, with a terminal allocated."""
        ...


@runtime_checkable
class Sharing(Protocol):
    """A host that shares its CPUs with other hosts."""

    def sparing(self) -> Host:
        """The same host, with commands run at low CPU priority. On a saturated machine they may time out."""
        ...

    def give_way_while(self, path: str, after: float) -> None:
        """Lower the host's CPU weight from `after` seconds after the file appears until it is removed. The file marks
        the host as out of service, and must appear within minutes. Returns immediately."""
        ...


@runtime_checkable
class Power(Protocol):
    """A host with power control. Both switching calls are idempotent and return once the state is reached."""

    def power(self) -> PowerState: ...
    def power_on(self) -> None: ...
    def power_off(self) -> None: ...


@runtime_checkable
class Mains(Protocol):
    """A host whose mains power can be cut, so that not even its BMC can start it (as fencing by reboot would)."""

    def cut_mains(self) -> None: ...
    def restore_mains(self) -> None: ...


@runtime_checkable
class Links(Protocol):
    """A host that can be isolated from networks. Both calls are idempotent and return once they have taken effect."""

    def cut_links(self, healed_after: float, networks: Collection[str] = ()) -> None:
        """Cut the links to these networks, by default to all. A timer that is armed first, and that outlives the
        caller, restores them after `healed_after` seconds."""
        ...

    def restore_links(self) -> None: ...


Fleet = Mapping[str, Host]
"""Host name -> host."""


def read_bmc_password(host: str, file: Path) -> str:
    """The content of `bmc.password_file`. Raises HostError."""
    try:
        return file.read_text(encoding="utf-8").strip()
    except (OSError, UnicodeDecodeError) as error:
        message = f"cannot read the BMC password: {error}"
        raise HostError(host, message, "check bmc.password_file", code="BMC-PASSWORD-UNREADABLE") from None


def timeout_factor() -> int:
    """Multiplies the timeouts of connections, commands and checks on hosts. Raises NinesError."""
    text = os.environ.get("NINES_TIMEOUT_FACTOR") or "1"
    if not (text.isdecimal() and 1 <= int(text) <= 100):
        raise NinesError(
            f"NINES_TIMEOUT_FACTOR is {text!r}", "give a whole number from 1 to 100", code="HOST-BAD-TIMEOUT-FACTOR"
        )
    return int(text)


def untrusted(host: Host) -> HostError:
    remedy = f"if it is new or was reinstalled: nines trust {host.name}; otherwise find out which machine answered"
    return HostError(host.name, "its SSH host key is unknown or has changed", remedy, code="AGENT-HOST-KEY")


def run(host: Host, command: Sequence[str], *, stdin: str = "", timeout: float = 60) -> str:
    """Run a command on a host and return its standard output.

    Raises HostError on a non-zero exit status (with the tail of the output) or after `timeout` seconds.
    """
    timeout *= timeout_factor()
    try:
        done = capture(*host.argv(command), errors="replace", timeout=timeout, stdin=stdin)
    except subprocess.TimeoutExpired:
        message = f"timed out after {timeout:g} s: {' '.join(command)[:200]}"
        raise HostError(host.name, message, code="HOST-COMMAND-TIMEOUT") from None
    except OSError as error:
        raise HostError(host.name, f"cannot run {command[0]}: {error}", code="HOST-COMMAND-FAILED") from error
    if done.returncode == 255 and HOST_KEY_FAILED in done.stderr:
        raise untrusted(host)
    if done.returncode:
        output = mask(done.stderr.strip() or done.stdout.strip())[-1000:]
        message = f"exit {done.returncode}: {' '.join(command)[:200]}\n{output}"
        raise HostError(host.name, message, code="HOST-COMMAND-FAILED")
    return done.stdout
