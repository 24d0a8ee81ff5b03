"""Prints, as a JSON list, those of the given addresses at which a host responds.

    host_answers.py ADDRESS...

A response is an accepted or refused TCP connection to the SSH port, or an ARP reply, which a firewall does not drop.
"""

import json
import socket
import subprocess
import sys

PORT = 22
TIMEOUT_S = 3


def answers(address: str) -> bool:
    # An entry stays REACHABLE for up to 45 s after its host has died.
    subprocess.run(["ip", "neighbour", "flush", "to", address], capture_output=True, check=False)
    try:
        socket.create_connection((address, PORT), TIMEOUT_S).close()
    except ConnectionRefusedError:
        return True
    except OSError:
        argv = ["ip", "neighbour", "show", "to", address, "nud", "reachable"]
        return bool(subprocess.run(argv, capture_output=True, text=True, check=True).stdout.strip())
    return True


if __name__ == "__main__":
    print(json.dumps([address for address in sys.argv[1:] if answers(address)]))
