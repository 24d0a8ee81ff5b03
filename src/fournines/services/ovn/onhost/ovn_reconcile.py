"""Makes what OVN's clusters store match the cloud file: members, election timer, global options and chassis.

    ovn_reconcile.py check|apply < JSON     see `_config` in `fournines.services.ovn.database`

`check` prints the first difference and exits 1.
"""

import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial

from fournines.services.ovn.onhost.ovn_cluster import DATABASES, RUN, Status, control, local
from fournines.services.ovn.onhost.ovn_rule import stale_servers
from fournines.services.ovn.onhost.ovsdb import Row, mapping


def _ctl(name: str, *arguments: str) -> None:
    options = (f"--db=unix:{RUN}/{name}.sock", "--no-leader-only", "--timeout=20")
    subprocess.run([f"ovn-{name}ctl", *options, *arguments], check=True)


def differences(config: Row) -> "Iterator[tuple[str, Callable[[], object]]]":
    """Each with the action that corrects it."""
    for name in DATABASES:
        status = Status(control(name, "status"))
        for server in stale_servers(status.servers, status.own, config["members"]):
            yield f"{name}: stale member at {status.servers[server]}", partial(control, name, "kick", server)
        if status.leads and status.election_ms != config["election_ms"]:
            # One change may at most double it.
            value = str(min(config["election_ms"], 2 * status.election_ms))
            yield f"{name}: election timer {status.election_ms}", partial(control, name, "change-election-timer", value)
    rows = local("nb").select(DATABASES["nb"], "NB_Global", "options")
    if not rows or not config["options"].items() <= mapping(rows[0]["options"]).items():
        options = (f"options:{key}={value}" for key, value in config["options"].items())
        yield "nb: global options", partial(_ctl, "nb", "set", "NB_Global", ".", *options)
    registered = {each["name"] for each in local("sb").select(DATABASES["sb"], "Chassis", "name")}
    if stale := sorted(registered - {*config["chassis"]}):
        commands = (word for each in stale for word in ("--", "--if-exists", "chassis-del", each))
        yield f"sb: undeclared chassis {', '.join(stale)}", partial(_ctl, "sb", *commands)


def main(action: str) -> None:
    config = json.load(sys.stdin)
    while found := next(differences(config), None):
        if action == "check":
            sys.exit(found[0])
        print(found[0], flush=True)
        found[1]()
        # Raft's commands return before they are committed.
        time.sleep(1)


if __name__ == "__main__":
    try:
        main(sys.argv[1])
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
