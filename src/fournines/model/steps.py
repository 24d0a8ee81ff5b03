"""Deployment actions that are not the state of one host. They are plain data too, so that `plan` can show them.

The agent evaluates a `Check` on a host and returns pass or fail with the observed output. A `Step` runs on one host if
its check fails, and the check is then awaited. A `PreflightCheck` can block the deployment. A `Stage` is
one service's part of a deployment.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, replace
from fnmatch import fnmatchcase
from typing import Any, ClassVar, Literal

from fournines.model.resources import Resource, Unit
from fournines.programs import on_host

DEFAULT_STEP_TIMEOUT = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """A condition that is evaluated on a host. `awaits` completes the sentence "waiting for ..."."""

    kind: ClassVar[str] = ""
    awaits: str
    units: tuple[str, ...] = ()
    """Units on the host that must also have started; their behaviour is not checked."""
    watched: tuple[tuple[str, ...], ...] = ()
    """Units that must not be in a restart loop: each a name or glob, then the disks whose failure exempts it."""

    def as_data(self) -> dict[str, Any]:
        return {"kind": self.kind, **asdict(self)}


@dataclass(frozen=True, slots=True, kw_only=True)
class Http(Check):
    """A GET from the host returns one of these statuses, and the body contains `says`."""

    kind = "http"
    url: str
    status: tuple[int, ...] = (200,)
    says: str = ""
    """Searched for in the first 2048 bytes of the body."""
    timeout: float = 3
    """Seconds for one attempt."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Tcp(Check):
    """A TCP connection from the host itself is accepted."""

    kind = "tcp"
    address: str
    port: int
    timeout: float = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Tls(Check):
    """A TLS server presents a certificate that the host trusts and that is valid for `address`.

    The output is JSON: {not_after: seconds since the epoch, serial: upper-case hexadecimal digits}.
    """

    kind = "tls"
    address: str
    port: int
    own: str = ""
    """Client certificate: a PEM file on the host with chain and key."""
    timeout: float = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Command(Check):
    """A program on the host exits 0. Its output is the check's output.

    Pass secrets in `stdin`, never in `argv`. With `secret` the output is shown only when the program fails.
    Secrets are masked in all output (`deploy/redact.py`).
    """

    kind = "command"
    awaits: str = ""
    argv: tuple[str, ...]
    stdin: str = ""
    timeout: float = 10
    secret: bool = False
    batch: bool = False
    """One run evaluates all of a host's checks with the same `argv`. The program reads a JSON array of their `stdin`
    values (each JSON) and prints an array of [passed, output]; its exit status is ignored."""

    @classmethod
    def shell(cls, script: str, *words: str, **fields: Any) -> Command:
        """The first of `words` is the script's $0."""
        return cls(argv=("sh", "-c", script, *words), **fields)

    @classmethod
    def python(cls, program: str, *words: str, flags: str = "-ISc", request: object = None, **fields: Any) -> Command:
        """An on-host program, which reads `request` as JSON. The default `flags` allow only the standard library."""
        fields |= {} if request is None else {"stdin": json.dumps(request)}
        return cls(argv=("python3", flags, on_host(program), *words), **fields)

    @classmethod
    def get(cls, url: str, awaits: str, timeout: float = 5) -> Command:
        """Prints the whole body, unlike `Http`."""
        program = f"import sys, urllib.request as r; print(r.urlopen(sys.argv[1], timeout={timeout}).read().decode())"
        return cls(awaits=awaits, argv=("python3", "-ISc", program, url))

    @classmethod
    def piped(cls, program: str, *words: str, **fields: Any) -> Command:
        """An on-host program that needs no input, and so can stay off the command line."""
        return cls(argv=("python3", "-IS", "-", *words), stdin=on_host(program), **fields)


@dataclass(frozen=True, slots=True, kw_only=True)
class CachedResult:
    """Caches a step's result on this machine, so that the next cloud can load it instead of running the step.

    The result must hold no secrets: every cloud of this state folder may receive it.
    """

    name: str
    key: Command
    """Prints the cache key: everything that the result depends on."""
    save: Command
    """Prints the result after the step has run; empty output is not cached."""
    load: Command
    """Reads the result from standard input. If this fails, the step runs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """An action that runs once for the whole cloud, on one host."""

    name: str
    """In the imperative, such as `create the keystone database`."""
    host: str
    done: Check
    run: Command
    """Limited by the command's own `timeout`."""
    timeout: float = DEFAULT_STEP_TIMEOUT
    """Timeout in seconds for `done` to pass after the run. A service's step with the default gets `member_start`."""
    when: Literal["before", "started", "after"] = "after"
    """`before` the stage's units start; once they have `started`, but before any rolling restart; or `after` both."""
    keep: CachedResult | None = None
    retry_delays: tuple[float, ...] = (2, 10)
    """Seconds before each retry of a failed run: the database or broker may be failing over. A timeout is final."""
    remedy: str = ""
    """What to do after a failure, if not to read the service's log."""
    advisory: bool = False
    """On an already deployed host a failure is only a warning: the cause is outside the cloud and must not block
    changes to it."""
    exclusive: bool = False
    """No daemon of the cloud restarts while the step runs and `done` is awaited."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PreflightCheck:
    """A precondition, checked before any change. If it finds a blocker, nothing is changed."""

    host: str
    found: Check
    """Passes if something blocks the deployment. Each line of its output describes one blocker."""
    remedy: str
    advisory: bool = False
    """The blocker concerns `host` itself, and is only a warning once that host has been deployed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OkToStop:
    """An ok-to-stop check before a member restarts, for services where the other members' health is not enough."""

    host: str
    """The host that runs the check."""
    check: Check
    """Passes when the member is safe to stop."""
    must: bool = False
    """If the check times out, leave this member and the following ones for a later apply. Otherwise restart it anyway:
    the cluster may need its new files to recover."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Disruption:
    """What a restart of some of a member's units costs customers, and how to limit that; see `deploy/rolling/`."""

    units: tuple[str, ...]
    """Names or globs."""
    impact: str
    """What customers notice in spite of `before`, for `nines plan`. Empty: nothing."""
    exclusive: bool = False
    """No other daemon of the cloud restarts meanwhile."""
    before: tuple[Step, ...] = ()
    """Hand work over, or wait for running jobs. A failure stops the operation, unless the step is `advisory` or the
    member is unhealthy anyway."""
    after: tuple[Step, ...] = ()
    """Undo `before`, once the member is healthy again. Also run after an interruption, or a failed `before`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HostPart:
    """One service on one host."""

    host: str
    resources: tuple[Resource, ...]
    health: Check | None
    """Passes when this member serves. Awaited after each start, before the next member is changed."""
    ok_to_stop: OkToStop | None = None
    """Awaited before the member is restarted."""
    alone: bool = False
    """A restart affects no other host and no guest. Once the first such member is back, the rest restart in batches of
    a tenth of the stage."""
    disruptions: tuple[Disruption, ...] = ()

    def interrupted(self, actions: Mapping[str, str]) -> tuple[str, ...]:
        """The units whose work these actions end."""
        replaced = {each.name for each in self.resources if isinstance(each, Unit) and each.reload_interrupts}
        return tuple(unit for unit, it in actions.items() if it == "restart" or (it == "reload" and unit in replaced))

    def disrupted_by(self, units: Collection[str]) -> list[Disruption]:
        """The cost of restarting these units."""
        return [it for it in self.disruptions if any(fnmatchcase(unit, glob) for unit in units for glob in it.units)]

    @property
    def watched(self) -> tuple[tuple[str, ...], ...]:
        """The units that may run, in the format of `Check.watched`."""
        units = (each for each in self.resources if isinstance(each, Unit))
        return tuple((unit.name, *unit.disks) for unit in units if unit.running is not False and not unit.masked)

    @property
    def health_check(self) -> Check | None:
        """`health`, extended to fail while any of the units is in a restart loop."""
        return self.health and replace(self.health, watched=(*self.health.watched, *self.watched))


@dataclass(frozen=True, slots=True, kw_only=True)
class Stage:
    """One service on all its hosts.

    `parts` are in rolling order: a rolling restart walks them from first to last (the database writer last).
    """

    name: str
    after: tuple[str, ...]
    """Names of the stages that must be complete before this one starts its units."""
    parts: tuple[HostPart, ...]
    steps: tuple[Step, ...] = ()
    preflight_checks: tuple[PreflightCheck, ...] = ()
    timeout: float = 120
    """Timeout in seconds for a member to become healthy after its start."""
    start: Literal["parallel", "serial"] = "parallel"
    """How members that are not running are started; running ones are always restarted one at a time."""
    warnings: tuple[str, ...] = ()
