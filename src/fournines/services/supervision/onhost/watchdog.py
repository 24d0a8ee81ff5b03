"""Start daemons of this host again that run, and of which their service has heard nothing for too long.

watchdog.py PATIENCE PAUSE, both in seconds. Standard input is {name of a service: {units: those that say that they
live, ages: SQL that gives unit, host and seconds since that}}.

Only while the service hears anybody: else it is the database that was away. Asked twice, for when that is back some
speak before others do.
"""

import json
import socket
import subprocess
import sys
import time


def silent(rows: "list[tuple[str, str, float]]", host: str, patience: float) -> "set[str]":
    """Units of that host that have not been heard for so long, from (unit, host, age). One of several names is enough:
    a volume manager's row stays when its backend leaves."""
    ages: dict[str, float] = {}
    for unit, where, age in rows:
        if where == host:
            ages[unit] = min(age, ages.get(unit, age))
    if all(age >= patience for _, _, age in rows):
        return set()
    return {unit for unit, age in ages.items() if age >= patience}


def asked(query: str) -> "list[tuple[str, str, float]]":
    """None where the database does not answer."""
    ran = subprocess.run(
        ["mariadb", "-N", "-B", "-e", query], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    rows = [line.split("\t") for line in ran.stdout.splitlines()] if ran.returncode == 0 else []
    return [(unit, host, float(age)) for unit, host, age in rows if age != "NULL"]


def running(unit: str) -> float:
    """For how many seconds it has been; 0 where it is not."""
    shown = subprocess.run(
        ["systemctl", "show", "--property=ActiveState,ActiveEnterTimestampMonotonic", unit],
        capture_output=True,
        text=True,
        check=True,
    ).stdout
    told = dict(line.split("=", 1) for line in shown.splitlines())
    if told["ActiveState"] != "active":
        return 0
    return time.clock_gettime(time.CLOCK_MONOTONIC) - int(told["ActiveEnterTimestampMonotonic"]) / 1e6


def main(patience: float, pause: float) -> None:
    host = socket.gethostname()
    for name, service in json.load(sys.stdin).items():

        def hang(service: "dict[str, str]" = service) -> "set[str]":
            found = silent(asked(service["ages"]), host, patience)
            return {unit for unit in found & {*service["units"]} if running(unit) >= patience}

        if not (found := hang()):
            continue
        time.sleep(pause)
        for unit in sorted(found & hang()):
            # Of syslog's levels that of a notice: the rest is not worth a line each minute.
            print(f"<5>{name} has heard nothing of {unit} for {patience:g} s: it is started again", flush=True)
            subprocess.run(["systemctl", "restart", unit], check=False)


if __name__ == "__main__":
    main(float(sys.argv[1]), float(sys.argv[2]))
