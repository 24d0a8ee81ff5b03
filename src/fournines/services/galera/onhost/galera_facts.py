"""Prints this Galera member's state as one JSON object; see `fournines.services.galera.service.Galera` for the keys.

Run as root, which MariaDB authenticates by unix_socket.
"""

import json
import subprocess

from fournines.commands import capture

NAMES = {
    "wsrep_cluster_status": "status",
    "wsrep_cluster_state_uuid": "uuid",
    "wsrep_cluster_conf_id": "conf_id",
    "wsrep_cluster_size": "size",
    "wsrep_local_state_comment": "state",
    "wsrep_ready": "ready",
}


def query(sql: str, *options: str) -> list[list[str]]:
    """Rows of a query through the mariadb client; raises CalledProcessError or TimeoutExpired."""
    done = capture("mariadb", *options, "-N", "-B", "--connect-timeout=2", stdin=sql, timeout=4)
    done.check_returncode()
    return [line.split("\t") for line in done.stdout.splitlines()]


facts: dict[str, object] = {}
facts.update(dict.fromkeys(NAMES.values()))
facts.update(writer=None, refuses=[])
try:
    wanted = ", ".join(f"'{name}'" for name in NAMES)
    for key, value in query(f"SHOW GLOBAL STATUS WHERE variable_name IN ({wanted})"):
        facts[NAMES[key.lower()]] = int(value) if value.isdigit() else value
    facts["ready"] = facts["ready"] == "ON"
    # Options that an operator may have left set. The member still reports Synced.
    statement = "SHOW GLOBAL VARIABLES WHERE variable_name IN ('read_only', 'wsrep_reject_queries')"
    facts["refuses"] = [f"{key}={value}" for key, value in query(statement) if value not in ("OFF", "NONE")]
except (subprocess.SubprocessError, OSError) as error:
    facts["error"] = str(error)[:200]
try:
    options = ["--defaults-extra-file=/etc/fournines/galera-client.cnf"]
    facts["writer"] = query("SELECT @@wsrep_node_name", *options)[0][0]
except (subprocess.SubprocessError, OSError, IndexError):
    pass
print(json.dumps(facts))
