"""The lock in the cloud, which excludes operators on other machines.

A run holds a file lock over SSH on each of the `state_hosts` that it reaches. So two runs exclude each other if they
reach one host in common, no quorum is needed to repair a cloud, and a killed run leaves no stale lock.

`lost` and `power on` end outages, and cannot wait hours for an update. They may run beside it, under a second lock that
every run holds which switches hosts on or relies on their staying off.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Collection, Generator, Sequence

from fournines.deploy import audit, shared_state
from fournines.errors import HostError, LockedError, NinesError
from fournines.hosts import Fleet, Host, Remote
from fournines.model.cloud import Cloud
from fournines.parallel import parallel
from fournines.programs import on_host
from fournines.state import State, primary

RENEW_S = 10.0
_RESPONSE_S = 30.0
_POWER_VERBS = ("lost", "power", "up", "shutdown", "restore", "drill", "prove")
_ROUTINE_VERBS = (
    *("apply", "plan", "update", "upgrade", "maintain", "secrets", "certs", "backup"),
    *("verify", "demo", "image", "project", "promote"),
)


@contextlib.contextmanager
def cloud_lock(cloud: Cloud, state: State, fleet: Fleet, purpose: str) -> Generator[None]:
    """`State.lock`, and on real hosts the lock in the cloud. Updates the vault first if another operator changed it.

    Raises LockedError. If the lock is lost to another run, this process is interrupted as by Ctrl-C.
    """
    hosts, holder = _lock_hosts(cloud, fleet), _holder(purpose)
    switches = purpose.partition(" ")[0] in _POWER_VERBS
    power = _power_lock(cloud, state, fleet, purpose) if switches else contextlib.nullcontext()
    with state.lock(purpose), held(hosts, holder, cloud.name) as stored, power:
        if version := shared_state.adopt(state, stored):
            _say(f"updated the vault to the state of {version.author}; that run's cloud file: {state.cloud_file}")
            if primary.read(state.vault_folder).term > (cloud.keystone_pair.term if cloud.keystone_pair else 0):
                raise NinesError("the regions' roles have changed", "run this again", code="REGION-PROMOTED")
        with audit.recorded(cloud, state, fleet, purpose):
            yield


@contextlib.contextmanager
def recovery_lock(cloud: Cloud, state: State, fleet: Fleet, purpose: str, hosts: Collection[str]) -> Generator[None]:
    """`cloud_lock`, or only the second lock if the holder `admits` a recovery of these hosts. Raises LockedError."""
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(cloud_lock(cloud, state, fleet, purpose))
        except LockedError as error:
            if not admits(holder := error.message.partition("another run: ")[2], hosts):
                raise
            stack.enter_context(_power_lock(cloud, state, fleet, purpose))
            stack.enter_context(audit.recorded(cloud, state, fleet, purpose))
            _say(f"running beside {holder}")
        yield


def admits(holder: str, hosts: Collection[str]) -> bool:
    """Whether these hosts may be powered on or declared lost during that run.

    Invariants: never during an unknown run, one of `_POWER_VERBS`, or the removal of one of the hosts.
    """
    found = re.match(r"nines (\S+) (\S+)", holder)
    return found is not None and (found[1] in _ROUTINE_VERBS or (found[1] == "remove" and found[2] not in hosts))


@contextlib.contextmanager
def _power_lock(cloud: Cloud, state: State, fleet: Fleet, purpose: str) -> Generator[None]:
    hosts = _lock_hosts(cloud, fleet)
    with state.lock(purpose, "power.lock"), held(hosts, _holder(purpose), cloud.name, "power_lock.py"):
        yield


def _lock_hosts(cloud: Cloud, fleet: Fleet) -> list[Host]:
    return [fleet[name] for name in shared_state.state_hosts(cloud) if isinstance(fleet.get(name), Remote)]


def _holder(purpose: str) -> str:
    return f"nines {purpose} (pid {os.getpid()}) by {shared_state.operator()}"


@contextlib.contextmanager
def held(hosts: Sequence[Host], holder: str, cloud: str, program: str = "stored_state.py") -> Generator[list[bytes]]:
    """Hold the lock on those of the hosts that respond, and yield the states that they store. Raises LockedError."""
    leases = [_Lease(host, holder, program) for host in hosts]
    stopped = threading.Event()
    try:
        parallel(_Lease.renew, leases)
        if other := next((each.other for each in leases if each.other), None):
            message = f"the cloud {cloud} is locked by another run: {other}"
            raise LockedError(message, "wait for that run, or have its operator stop it", code="CLOUD-LOCKED")
        for lease in leases:
            threading.Thread(target=_keep, args=(lease, leases, stopped), name="lock", daemon=True).start()
        yield [each.stored for each in leases]
    finally:
        stopped.set()
        for lease in leases:
            lease.close()


def _keep(lease: _Lease, every: Sequence[_Lease], stopped: threading.Event) -> None:
    """Renew one lease, or take it again after its host has rebooted."""
    while not stopped.wait(RENEW_S):
        lease.renew()
        # A run that is about to be refused may briefly hold a rebooted host.
        if lease.other and not any(each.held for each in every) and not stopped.is_set():
            stopped.set()
            _say(f"lost the cloud's lock to {lease.other}")
            os.kill(os.getpid(), signal.SIGINT)


class _Lease:
    """The lock on one host."""

    def __init__(self, host: Host, holder: str, program: str) -> None:
        self._host, self._holder, self._program = host, holder, program
        self._process: subprocess.Popen[bytes] | None = None
        self._acquired = self._closed = False
        self._changing = threading.Lock()
        self.other = ""
        """The run that held it at the last attempt."""
        self.stored = b""

    @property
    def held(self) -> bool:
        return self._acquired and (process := self._process) is not None and process.poll() is None

    def renew(self) -> None:
        """Extend the lease, or try to take it. An unreachable host is no error."""
        with contextlib.suppress(HostError, OSError, ValueError):
            if self.held and (process := self._process) and process.stdin:
                process.stdin.write(b"\n")
            else:
                self._acquire()

    def _acquire(self) -> None:
        with self._changing:
            self._end()
            if self._closed:
                return
            process = self._process = subprocess.Popen(
                self._host.argv(("python3", "-ISc", on_host(self._program), "lock", self._holder)),
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                # Keep Ctrl-C away from ssh: the run still cleans up under the lock.
                start_new_session=True,
            )
        alarm = threading.Timer(_RESPONSE_S, process.kill)
        alarm.daemon = True
        alarm.start()
        try:
            assert process.stdout is not None  # noqa: S101
            with open(process.stdout.fileno(), "rb", closefd=False) as output:
                response = json.loads(output.readline())
        finally:
            alarm.cancel()
        self._acquired, self.other = "state" in response, response.get("holder", "")
        self.stored = base64.b64decode(response.get("state", ""))

    def close(self) -> None:
        with self._changing:
            self._closed = True
            self._end()

    def _end(self) -> None:
        process, self._process, self._acquired, self.other = self._process, None, False, ""
        if process is not None:
            # Leaving the block closes its standard input, which releases the lock.
            with process:
                process.kill()


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)
