"""The lab's BMCs: one Redfish endpoint over TLS per host, so that the stock `fence_redfish` agent really fences.

One daemon (`redfish.py`) serves all hosts of a lab. `nines up` starts it detached, in a cgroup of its own by which it
is found again. While a drill has cut a host's mains, On returns 503 and the host stays off.

    lab/bmc.json     the endpoints; written by `up`
    lab/bmc.ready    the daemon's pid, start time and configuration digest, once it listens
    lab/bmc.log      each request with its source address
"""

from __future__ import annotations

import hashlib
import json
import subprocess
import sys
from dataclasses import asdict, dataclass

import fournines
from fournines.errors import NinesError
from fournines.hosts.lab.cgroups import Group, start_time
from fournines.hosts.lab.names import Names
from fournines.polling import wait_until
from fournines.state import State


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The BMC of one host."""

    host: str
    address: str
    port: int
    system: str
    """Path of the system resource, such as `/redfish/v1/Systems/c1`."""
    username: str


def ensure(state: State, endpoints: list[Endpoint], bound: float = 120) -> bool:
    """Ensure that the daemon serves exactly these endpoints; return whether it was started. Raises NinesError.

    The caller holds the cloud's lock, and the addresses exist on this machine.
    """
    vault = state.vault()
    vault.password("bmc")
    chain, _ = vault.certificate("bmc", {one.address for one in endpoints}, days=None)
    text = json.dumps([asdict(one) for one in endpoints], indent=1)
    digest = hashlib.sha256(f"{fournines.__version__}{chain}{text}".encode()).hexdigest()
    if running(state) == digest:
        return False
    stop(state)
    temporary = state.lab / ".bmc.json"
    temporary.write_text(text)
    temporary.rename(state.lab / "bmc.json")
    serve = [sys.executable, "-m", "fournines.hosts.lab.redfish", state.cloud, digest]
    log = state.lab / "bmc.log"
    with open(log, "ab") as file:
        try:
            _group(state).start(["env", f"NINES_STATE={state.folder.parent}", *serve], output=file)
        except (OSError, subprocess.SubprocessError) as error:
            raise NinesError(f"cannot start the lab's BMC: {error}", f"see {log}", code="LAB-BMC-FAILED") from error
    wait_until(lambda: running(state) == digest or not _group(state).populated(), bound, 0.02)
    if running(state) != digest:
        stop(state)
        tail = log.read_text(errors="replace").strip()[-600:]
        raise NinesError(f"the lab's BMC did not start; {log} ends with:\n{tail}", code="LAB-BMC-FAILED")
    return True


def running(state: State) -> str | None:
    """The running daemon's configuration digest; None if it is not running."""
    try:
        ready = json.loads((state.lab / "bmc.ready").read_text())
    except (OSError, ValueError):
        return None
    alive = ready["pid"] in _group(state).pids() and ready["start"] == start_time(ready["pid"])
    return str(ready["digest"]) if alive else None


def stop(state: State) -> None:
    """Stop the daemon. Idempotent."""
    _group(state).remove()
    (state.lab / "bmc.ready").unlink(missing_ok=True)


def _group(state: State) -> Group:
    return Group(Names.of(state).bmc_group)
