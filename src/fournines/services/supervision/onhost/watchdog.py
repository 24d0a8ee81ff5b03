"""Restarts this host's daemons that run but have a stale heartbeat.

watchdog.py THRESHOLD PAUSE, both in seconds. Standard input is {service name: {units: the units that send heartbeats,
ages: SQL that returns unit, host and heartbeat age}}.

If all heartbeats of a service are stale, the database was down and nothing is restarted. The check is repeated after
PAUSE, because some daemons report before others when the database returns.
"""

import json
import socket
import subprocess
import sys
import time

from fournines.commands import capture, output_of


def stale_units(rows: "list[tuple[str, str, float]]", host: str, threshold: float) -> "set[str]":
    """The host's units with a stale heartbeat, from (unit, host, age). One fresh row for a unit is enough: the row of a
    removed Cinder backend stays in the table."""
    ages: dict[str, float] = {}
    for unit, where, age in rows:
        if where == host:
            ages[unit] = min(age, ages.get(unit, age))
    if all(age >= threshold for _, _, age in rows):
        return set()
    return {unit for unit, age in ages.items() if age >= threshold}


def heartbeat_ages(query: str) -> "list[tuple[str, str, float]]":
    """Empty if the database does not respond."""
    result = capture("mariadb", "-N", "-B", "-e", query)
    rows = [line.split("\t") for line in result.stdout.splitlines()] if result.returncode == 0 else []
    return [(unit, host, float(age)) for unit, host, age in rows if age != "NULL"]


def uptime(unit: str) -> float:
    """Seconds for which the unit has been active; 0 if it is not."""
    shown = output_of("systemctl", "show", "--property=ActiveState,ActiveEnterTimestampMonotonic", unit)
    properties = dict(line.split("=", 1) for line in shown.splitlines())
    if properties["ActiveState"] != "active":
        return 0
    return time.clock_gettime(time.CLOCK_MONOTONIC) - int(properties["ActiveEnterTimestampMonotonic"]) / 1e6


def main(threshold: float, pause: float) -> None:
    host = socket.gethostname()
    for name, service in json.load(sys.stdin).items():

        def hung_units(service: "dict[str, str]" = service) -> "set[str]":
            found = stale_units(heartbeat_ages(service["ages"]), host, threshold)
            return {unit for unit in found & {*service["units"]} if uptime(unit) >= threshold}

        if not (found := hung_units()):
            continue
        time.sleep(pause)
        for unit in sorted(found & hung_units()):
            # <5> is syslog's notice level. The unit suppresses lower levels, which would log every minute.
            print(f"<5>{name}: no heartbeat from {unit} for {threshold:g} s: restarting it", flush=True)
            subprocess.run(["systemctl", "restart", unit], check=False)


if __name__ == "__main__":
    main(float(sys.argv[1]), float(sys.argv[2]))
