"""Bootstraps or joins an OVN cluster if this member has no data, then becomes the server.

    ovn_member.py nb|sb COMMAND...

A member that is still joining already answers clients, and reports no cluster ID.
"""

import hashlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from uuid import UUID

from fournines.services.ovn.onhost.ovn_cluster import CONFIG, DATABASES, STORE
from fournines.services.ovn.onhost.ovn_rule import first_start
from fournines.services.ovn.onhost.ovsdb import Row, Server, uuids

_NOT_JOINED = 2
"""Exit status of `ovsdb-tool db-cid`. A damaged file gives another one, and is left to the operator."""


def has_cluster(config: Row, name: str, address: str) -> "bool | None":
    try:
        state = Server((address, config["ports"][name]), config).state(DATABASES[name])
        return any(UUID(each).int for each in uuids(state["cid"]))
    except OSError as error:
        print(f"no data here, and cannot tell whether {address} has any: {error}", flush=True)
        return None


def start_log_at_clock(file: Path) -> None:
    """Gives a new cluster a higher log index than any predecessor's; see the header record in ovsdb(5).

    Running clients reject a server whose index is below one that they have seen, so after the loss of all members each
    of them would need a restart.
    """
    header = json.loads(file.read_bytes().partition(b"\n")[2]) | {"prev_index": time.time_ns() // 1_000_000}
    record = json.dumps(header).encode() + b"\n"
    with file.open("wb") as stream:
        stream.write(
            f"OVSDB CLUSTER {len(record)} {hashlib.sha1(record, usedforsecurity=False).hexdigest()}\n".encode()
        )
        stream.write(record)
        stream.flush()
        os.fsync(stream)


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
        arguments = ["create-cluster", str(new), schema, own]
    else:
        arguments = ["join-cluster", str(new), DATABASES[name], own, *peers]
    print("no data here: ovsdb-tool", *arguments, flush=True)
    subprocess.run(["ovsdb-tool", *arguments], check=True)
    if action == "create":
        start_log_at_clock(new)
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
