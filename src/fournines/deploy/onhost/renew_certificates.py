"""`renew_certificates.py CONFIG` switches to each certificate that is due, and reloads the daemons that use it.

CONFIG is JSON: `files` (path -> its series, see `renewal_rule.py`), `units` (as the agent takes them) and `delay`.
It needs no other host and no secret, and starts, stops and restarts nothing.
"""

import contextlib
import io
import json
import os
import stat
import sys
import time

from fournines.deploy.agent import renewal_rule, unit_actions
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.machine import LOCKS, Data, Machine, Refusal

PENDING = LOCKS + "/renewed.json"
"""The files whose daemons have yet to reload. A reboot loads them too."""
_RELOAD_S = 120
_LOCK_S = 1


def due(machine: Machine, config: Data, now: float) -> "dict[str, str]":
    """Path -> its new content. A file with a certificate of no series belongs to a drill or to `nines apply`."""
    found: dict[str, str] = {}
    for path, series in config["files"].items():
        content = (machine.read(path) or b"").decode(errors="replace")
        held = renewal_rule.position(series, content)
        if held is not None and (chosen := renewal_rule.choose(series, held, now, config["delay"])) != held:
            found[path] = renewal_rule.replaced(series, content, held, chosen)
    return found


def renew(machine: Machine, config_file: str, now: float) -> "list[str]":
    """Returns what failed. The next run tries that again."""
    if not due(machine, _read(machine, config_file), now) and machine.read(PENDING) is None:
        return []
    channel = Channel(io.StringIO())
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(machine.lock("write", channel, _LOCK_S))
        except Refusal:
            print("nines is changing this host: left to the next run")
            return []
        return _renew_locked(machine, _read(machine, config_file), now, channel)


def _renew_locked(machine: Machine, config: Data, now: float, channel: Channel) -> "list[str]":
    files = due(machine, config, now)
    pending = {*json.loads(machine.read(PENDING) or b"[]"), *files}
    machine.put(PENDING, json.dumps(sorted(pending)).encode())
    failures: list[str] = []
    for path, content in files.items():
        try:
            old = os.stat(machine.at(path))
            machine.put(path, content.encode(), stat.S_IMODE(old.st_mode), (old.st_uid, old.st_gid))
            print(f"renewed {path}", flush=True)
        except OSError as error:
            failures.append(f"cannot write {path}: {error.strerror}")
    machine.sync()
    # The agent's own reload records what the unit has read, so `nines plan` finds nothing left to do.
    for unit in config["units"]:
        if pending.intersection(unit["reload_reads"]):
            request = {"units": [{**unit, "action": "reload"}], "timeout": _RELOAD_S}
            failed = unit_actions.units(machine, request, channel)["failed"]
            failures += [f"cannot reload {each['name']}: {each['said']}" for each in failed]
    if not failures:
        machine.remove(PENDING)
    return failures


def _read(machine: Machine, config_file: str) -> Data:
    with open(machine.at(config_file), encoding="utf-8") as file:
        return json.load(file)


if __name__ == "__main__":
    sys.exit("\n".join(renew(Machine(), sys.argv[1], time.time())) or 0)
