"""Has this host's broker start without others that are off, if it waits for them.

    rabbitmq_lost.py /etc/fournines/rabbitmq-check.json

When all lost power at once, each waits for the one that was the last to run, and nobody knows which one that was. What
may be missing then is a queue or a user of the last moments, which clients and the next start make anew.
"""

import json
import socket
import subprocess
import sys
import time

PATIENCE = 240.0
"""Seconds for a broker to start; and for its tool, which took more than a minute on a host that was booting."""


def serves(member: str, port: int) -> bool:
    """Whether its broker has started: those that wait for others listen to nobody."""
    try:
        with socket.create_connection((member, port), timeout=2):
            return True
    except OSError:
        return False


def main(path: str) -> int:
    with open(path, encoding="utf-8") as file:
        config = json.load(file)
    if any(serves(member, config["port"]) for member in config["members"]):
        print("there is one to join")
        return 0
    # Refused where the broker has started by itself meanwhile: whether it serves is seen below.
    force = ["rabbitmqctl", "--quiet", "force_boot"]
    asked = subprocess.run(force, capture_output=True, text=True, timeout=PATIENCE, check=False)
    forced = asked.returncode == 0
    if forced:
        # It waits, and serves nobody; systemd starts it again.
        subprocess.run(["systemctl", "kill", "--signal=KILL", "rabbitmq-server.service"], check=True)
    end = time.monotonic() + PATIENCE
    while not serves(config["name"], config["port"]):
        if time.monotonic() > end:
            said = " ".join((asked.stderr or asked.stdout).split())[:300]
            refused = "" if forced else f", and could not be told to do without the others: {said}"
            sys.exit(f"the broker did not start within {PATIENCE:.0f} s{refused}")
        time.sleep(1)
    print("started without the others" if forced else "started by itself")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
