"""The context of an operation: the cloud, its hosts and its APIs, with helpers for waiting and retrying."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import IO, Any, Literal, TypeVar

from fournines.clients.verify.client import Client, clients, failures
from fournines.deploy.inspect import HostView, inspect
from fournines.deploy.skip_hosts import require_skippable, stages_without
from fournines.deploy.stages import stages
from fournines.deploy.transport import call, get_host
from fournines.errors import HostError, NinesError, WaitError, one_line
from fournines.events import Event, Observer
from fournines.hosts import Fleet, run, timeout_factor
from fournines.hosts.streams import stream
from fournines.model.cloud import Cloud
from fournines.model.steps import Command, Stage
from fournines.ops.facts import HealthProblem, health_problems
from fournines.polling import Pacer, attempts
from fournines.state import Vault

ANSWER_S = 600.0
"""The timeout for a host to become reachable or healthy. Real servers take minutes to boot."""
_LONGEST_S = 7 * 86400.0
"""The limit for a whole maintenance run. Each wait in it has its own timeout."""
_POLL_S = 1.0
_RETRY_S = 60.0
"""How long a failing read-only API call is retried."""
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Site:
    """The cloud that an operation works on."""

    cloud: Cloud
    fleet: Fleet
    vault: Vault
    observer: Observer

    def without(self, hosts: Collection[str] | None) -> Site:
        """The site for `--without`: these dead hosts are neither contacted nor waited for. Raises NinesError."""
        require_skippable(self.cloud, hosts or ())
        return replace(self, cloud=replace(self.cloud, away=frozenset(hosts))) if hosts else self

    def stages(self) -> tuple[Stage, ...]:
        """The desired state of the hosts that are not skipped."""
        return stages_without(stages(self.cloud, self.vault), self.cloud.away)

    def look(self, hosts: Collection[str] | None = None) -> Mapping[str, HostView]:
        """See `deploy.inspect.inspect`."""
        return inspect(self.cloud, self.fleet, hosts)

    def client(self) -> Client:
        """The cloud's APIs. Its requests raise one of `verify.client.failures()`."""
        return clients(self.cloud, self.vault, time.monotonic() + _LONGEST_S)()

    def run(self, host: str, command: Command) -> str:
        """Run a command on a host and return its output. Raises HostError."""
        return run(get_host(self.fleet, host), command.argv, stdin=command.stdin, timeout=command.timeout)

    def stream(
        self,
        stage: str,
        host: str,
        command: Sequence[str],
        timeout: float,
        *,
        code: str,
        remedy: str,
        stdin: IO[bytes] | None = None,
        stdout: IO[bytes] | None = None,
    ) -> None:
        """Run a long command with progress; see `hosts.streams`. Raises HostError."""

        def progress(text: str, seconds: float) -> None:
            self.observer(Event("wait", stage, text, host, seconds))

        target = get_host(self.fleet, host)
        stream(
            target, command, stdin=stdin, stdout=stdout, progress=progress, timeout=timeout, code=code, remedy=remedy
        )

    def call(self, stage: str, host: str, request: dict[str, Any], timeout: float, awaits: str = "") -> dict[str, Any]:
        """An operation of the host's agent, with progress. Raises HostError."""

        def progress(text: str, seconds: float) -> None:
            self.observer(Event("wait", stage, awaits or text, host, seconds))

        return call(get_host(self.fleet, host), request, timeout=timeout, progress=progress)

    def shut_down(self, host: str, how: Literal["reboot", "poweroff"]) -> None:
        """Begin a graceful reboot or shutdown. No error if a killed run has already begun it."""
        # Delayed, so that the command returns first.
        argv = ("systemd-run", "--quiet", "--on-active=1", "--timer-property=AccuracySec=100ms", "systemctl", how)
        with contextlib.suppress(HostError):
            self.run(host, Command(argv=argv, timeout=60))

    def note(self, stage: str, text: str, host: str | None = None) -> None:
        self.observer(Event("note", stage, text, host=host))

    def wait(self, stage: str, bound: float, left: Callable[[], str], remedy: str) -> None:
        """Poll `left` until it returns an empty text, and report any other text as progress.

        Raises WaitError with `remedy` after `bound` seconds.
        """
        began, pacer = time.monotonic(), Pacer(_POLL_S * timeout_factor())
        while text := left():
            passed = time.monotonic() - began
            if passed > bound * timeout_factor():
                raise WaitError(f"{stage}: timed out after {passed:.0f} s waiting for {text}", remedy, code="TIMEOUT")
            self.observer(Event("wait", stage, text, seconds=passed))
            pacer.sleep()

    def wait_healthy(self, stage: str, host: str) -> None:
        """Wait until the host's services are healthy, except for problems that other hosts share. Raises WaitError."""

        before: list[HealthProblem] = []

        def left() -> str:
            nonlocal before
            last, before = before, health_problems(self.look([host]), self.cloud, host)
            own = before
            # Inspecting all hosts loads them, so do that only when this host's state has stopped changing.
            if own and own == last:
                # While another controller is dead, Corosync is unhealthy everywhere. That must not block this host.
                common = {
                    (each.service, each.why) for each in health_problems(self.look(), self.cloud) if each.host != host
                }
                own = [each for each in own if not each.service or (each.service, each.why) not in common]
            return "; ".join(map(str, own))

        remedy = f"fix the cause (nines status, nines logs {host}, nines apply), then run it again"
        self.wait(stage, ANSWER_S, left, remedy)


def api_read(request: Callable[[], T]) -> T:
    """Make a read-only API call, and retry failures for a minute. Raises WaitError."""
    last = ""
    for _ in attempts(_RETRY_S, _POLL_S):
        try:
            return request()
        except failures() as error:
            last = one_line(error)
    raise WaitError(last, "nines status; then run it again", code="MAINTAIN-API-FAILED")


def api_write(request: Callable[[], object]) -> None:
    """Make an API call that changes state, without a retry. Raises NinesError with the API's error."""
    try:
        request()
    except failures() as error:
        raise NinesError(one_line(error), "nines status; then run it again", code="MAINTAIN-API-FAILED") from error
