"""Forces this host's broker to boot if it is waiting for lost peers.

    rabbitmq_lost.py /etc/fournines/rabbitmq-check.json

After a blackout each broker waits for the one that stopped last, and none knows which that was. A forced boot may lose
a queue or user created in the last moments; clients and the next start recreate them.
"""

import json
import socket
import subprocess
import sys

from fournines.polling import wait_until

TIMEOUT_S = 240.0
"""Seconds for the broker to start, and for rabbitmqctl, which can take over a minute on a booting host."""


def is_listening(member: str, port: int) -> bool:
    """Whether that member's broker has started. One that waits for its peers does not listen."""
    try:
        with socket.create_connection((member, port), timeout=2):
            return True
    except OSError:
        return False


def main(path: str) -> int:
    with open(path, encoding="utf-8") as file:
        config = json.load(file)
    if any(is_listening(member, config["port"]) for member in config["members"]):
        print("another broker is running: no forced boot is needed")
        return 0
    # Fails if the broker has started by itself meanwhile; the loop below covers both cases.
    force = ["rabbitmqctl", "--quiet", "force_boot"]
    result = subprocess.run(force, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    forced = result.returncode == 0
    if forced:
        # The waiting broker has no clients. systemd restarts it.
        subprocess.run(["systemctl", "kill", "--signal=KILL", "rabbitmq-server.service"], check=True)
    if not wait_until(lambda: is_listening(config["name"], config["port"]), TIMEOUT_S, 1):
        output = " ".join((result.stderr or result.stdout).split())[:300]
        detail = "" if forced else f", and force_boot failed: {output}"
        sys.exit(f"the broker did not start within {TIMEOUT_S:.0f} s{detail}")
    print("started without the others" if forced else "started by itself")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
