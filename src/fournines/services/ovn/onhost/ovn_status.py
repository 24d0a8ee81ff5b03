"""The health check, facts and split-brain check of `fournines.services.ovn.database.OvnDatabase`.

ovn_status.py health|facts|trial
"""

import contextlib
import json
import sys
import time
from pathlib import Path

from fournines.services.ovn.onhost.ovn_candidacy import IN_MAINTENANCE
from fournines.services.ovn.onhost.ovn_cluster import CONFIG, DATABASES, Status, control, local
from fournines.services.ovn.onhost.ovsdb import Row, mapping


def health() -> None:
    for name, database in DATABASES.items():
        try:
            status = Status(control(name, "status"))
            if not status.leader or not local(name).state(database)["connected"]:
                sys.exit(f"{database} has no leader: {status.summary}")
        except OSError as error:
            sys.exit(f"{database}: {error}")


def facts() -> None:
    members = json.loads(Path(CONFIG).read_text())["members"]
    found: Row = dict.fromkeys([*DATABASES, "drained"])
    for name in DATABASES:
        with contextlib.suppress(OSError):
            leader = Status(control(name, "status")).leader
            found[name] = members.get(leader, leader)
    if found["sb"]:
        with contextlib.suppress(OSError):
            chassis = local("sb").select(DATABASES["sb"], "Chassis", "hostname", "other_config")
            options = {each["hostname"]: mapping(each["other_config"]).get("ovn-cms-options") for each in chassis}
            found["drained"] = sorted(host for host in options if options[host] == IN_MAINTENANCE)
    print(json.dumps(found))


def trial() -> None:
    """The value must change, or the server would answer without consensus."""
    key = "fournines-trial"
    mutations = [["external_ids", "delete", key], ["external_ids", "insert", ["map", [[key, str(time.time())]]]]]
    operation: dict[str, object] = {"op": "mutate", "table": "NB_Global", "where": [], "mutations": mutations}
    try:
        count = local("nb").transact(DATABASES["nb"], operation)[0]["count"]
        accepted, seen = (True, "committed") if count else (None, "the database is empty")
    except OSError as error:
        accepted, seen = False, str(error)[:200]
    print(json.dumps({"accepted": accepted, "seen": seen}))


if __name__ == "__main__":
    {"health": health, "facts": facts, "trial": trial}[sys.argv[1]]()
