"""Bootstraps or joins an OVN cluster if this member has no data, then becomes the server.

    ovn_member.py nb|sb COMMAND...

A member that is still joining already answers clients, and reports no cluster ID.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

from fournines.services.ovn.onhost.ovn_cluster import CONFIG, DATABASES, STORE
from fournines.services.ovn.onhost.ovn_rule import first_start
from fournines.services.ovn.onhost.ovsdb import Row, Server, uuids

_NOT_JOINED = 2
"""Exit status of `ovsdb-tool db-cid`. A damaged file gives another one, and is left to the operator."""


def has_cluster(config: Row, name: str, address: str) -> "bool | None":
    try:
        return bool(uuids(Server((address, config["ports"][name]), config).state(DATABASES[name])["cid"]))
    except OSError as error:
        print(f"no data here, and cannot tell whether {address} has any: {error}", flush=True)
        return None


def initialize(name: str, file: Path) -> None:
    while True:
        config = json.loads(Path(CONFIG).read_text())
        others = [each for each in config["members"] if each != config["address"]]
        first = next(iter(config["members"])) == config["address"]
        action = first_start(first, [has_cluster(config, name, each) for each in others] if first else ())
        if action != "wait":
            break
        time.sleep(1)
    own, *peers = (f"ssl:{each}:{config['raft_ports'][name]}" for each in (config["address"], *others))
    new = file.with_suffix(".new")
    new.unlink(missing_ok=True)
    if action == "create":
        schema = f"/usr/share/ovn/ovn-{name}.ovsschema"
        arguments = [f"--election-timer={config['election_ms']}", "create-cluster", str(new), schema, own]
    else:
        arguments = ["join-cluster", str(new), DATABASES[name], own, *peers]
    print("no data here: ovsdb-tool", *arguments, flush=True)
    subprocess.run(["ovsdb-tool", *arguments], check=True)
    new.replace(file)
    folder = os.open(file.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def main(name: str, *command: str) -> None:
    file = Path(STORE, f"{name}.db")
    if not file.exists() or subprocess.run(["ovsdb-tool", "db-cid", file], check=False).returncode == _NOT_JOINED:
        initialize(name, file)
    os.execv(command[0], command)  # noqa: S606 - from our own unit


if __name__ == "__main__":
    main(*sys.argv[1:])
