"""Records which operator ran which verb: in the state folder, and in the cloud's audit trail if it has one."""

from __future__ import annotations

import contextlib
from collections.abc import Generator

from fournines.deploy.shared_state import operator
from fournines.errors import HostError, NinesError
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud
from fournines.services.logs.onhost.cadf import PRIORITY, event
from fournines.services.logs.service import collectors
from fournines.state import State

_LOG = ("python3", "-ISc", f"import syslog; syslog.openlog('nines'); syslog.syslog({PRIORITY}, input())")


def record(cloud: Cloud, state: State, fleet: Fleet, purpose: str, outcome: str = "pending", code: str = "") -> None:
    """Never fails: a full disk or dead controllers must not keep an operator from repairing the cloud."""
    user, _, machine = operator().rpartition(",")[0].rpartition("@")
    verb, reason = purpose.partition(" ")[0], {"reason": {"reasonType": "nines", "reasonCode": code}} if code else {}
    initiator: dict[str, object] = {"id": user, "name": user, "host": {"address": machine}}
    line = event(f"configure/{verb}", outcome, initiator, "nines", purpose, **reason) + "\n"
    with contextlib.suppress(OSError), open(state.folder / "audit.jsonl", "a", encoding="utf-8") as file:
        file.write(line)
    for host in (it for it in collectors(cloud) if it.name in fleet and it.name not in cloud.away):
        with contextlib.suppress(HostError):
            run(fleet[host.name], _LOG, stdin=line, timeout=5)
            return


@contextlib.contextmanager
def recorded(cloud: Cloud, state: State, fleet: Fleet, purpose: str) -> Generator[None]:
    """Records the start too, since the run may be killed."""
    record(cloud, state, fleet, purpose)
    try:
        yield
    except BaseException as error:
        record(cloud, state, fleet, purpose, "failure", error.code if isinstance(error, NinesError) else "")
        raise
    record(cloud, state, fleet, purpose, "success")
