"""The errors that fournines raises on purpose.

    NinesError                 exit 1
    ├── SpecError              exit 2   the cloud file is invalid
    ├── PreflightError         exit 3   this machine cannot run the lab
    ├── LockedError            exit 4   another run holds the cloud's lock
    ├── HostError              exit 5   a command failed on a host, or the host is unreachable
    ├── WaitError              exit 6   a wait timed out
    └── DrillError             exit 7   a drill could not be carried out (a failed audit is not an error)

The command line prints the message, the remedy and the code, never a traceback, and exits with `exit_code`.
"""

from __future__ import annotations

from typing import ClassVar


class NinesError(Exception):
    """An expected failure: what happened, what to do about it, and a stable code (see `fournines.codes`)."""

    exit_code: ClassVar[int] = 1
    default_code: ClassVar[str] = "ERROR"

    def __init__(self, message: str, remedy: str = "", *, code: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.remedy = remedy
        self.code = code or self.default_code
        self.failures: tuple[NinesError, ...] = ()
        """The individual errors, when this one combines several."""

    @property
    def codes(self) -> tuple[str, ...]:
        """The distinct codes of all failures, in order."""
        return tuple(dict.fromkeys(each.code for each in self.failures or (self,)))


class SpecError(NinesError):
    """The cloud file is invalid. `message` has one `file:line:column: text` line for each problem."""

    exit_code = 2
    default_code = "FILE-INVALID"


class PreflightError(NinesError):
    """This machine lacks something that the lab needs. `message` names it, and what works without it."""

    exit_code = 3
    default_code = "LAB-UNSUPPORTED"


class LockedError(NinesError):
    """Another run holds this cloud's lock."""

    exit_code = 4
    default_code = "CLOUD-LOCKED"


class HostError(NinesError):
    """A command failed on a host, or the host is unreachable."""

    exit_code = 5
    default_code = "HOST-COMMAND-FAILED"

    def __init__(self, host: str, message: str, remedy: str = "", *, code: str = "") -> None:
        super().__init__(f"{host}: {message}", remedy, code=code)
        self.host = host
        self.hosts = tuple(host.split(", "))
        """Every host that the error is about, including those of its other failures."""


class WaitError(NinesError):
    """A wait timed out. `message` says what was awaited, for how long, and the last state seen."""

    exit_code = 6
    default_code = "TIMEOUT"


class DrillError(NinesError):
    """A drill could not be carried out, or is void."""

    exit_code = 7
    default_code = "DRILL-FAILED"


def one_line(error: Exception) -> str:
    return " ".join(str(error).split())[:400]
