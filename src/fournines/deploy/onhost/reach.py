"""Tests that this host reaches its peers on each shared network, with packets of the full MTU.

    reach.py < {NETWORK: {"mtu": bytes, "peers": {HOST: [ADDRESS, PORT]}}}

Each routed subnet is a NETWORK of its own, with "routed": {"router": this host's gateway, "back": the peers' route}.
PORT is a port that the cloud's firewall opens to this host, with or without a listener; null if there is none. The test
fails if most peers of a network are unreachable; a single bad peer fails its own test. It runs until it has passed
once: daemons notice later breakage.
"""

import json
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

REACHED = "/var/lib/fournines/reached"
_HEADERS = 28
_SMALL = 576


def pings(address: str, size: int) -> bool:
    """Whether the address answers a ping of that size with the don't-fragment bit."""
    argv = ["ping", "-n", "-q", "-c", "3", "-i", "0.3", "-W", "2", "-M", "do", "-s", str(size - _HEADERS), address]
    return subprocess.run(argv, capture_output=True, check=False).returncode == 0


def port_reachable(address: str, port: int) -> bool:
    """Whether a TCP connection is accepted or refused, as opposed to dropped."""
    try:
        socket.create_connection((address, port), 3).close()
    except ConnectionRefusedError:
        return True
    except OSError:
        return False
    return True


def path_problem(address: str, mtu: int, routed: "dict[str, str] | None" = None) -> str:
    if pings(address, mtu):
        return ""
    if pings(address, _SMALL):
        path = f"the switches and of the router {routed['router']}" if routed else "the switches"
        return f"packets of {mtu} bytes are lost, small ones are not: check the MTU of {path}"
    if port_reachable(address, 22):
        return ""
    if routed:
        return f"unreachable: check that {routed['router']} routes there, and that host's route {routed['back']}"
    return "unreachable"


def firewall_problem(address: str, port: "int | None") -> str:
    if port is None or port_reachable(address, port):
        return ""
    return f"another firewall on that host drops traffic that the cloud needs, such as port {port}"


def main() -> int:
    problems: list[str] = []
    with ThreadPoolExecutor(32) as pool:
        for name, network in json.load(sys.stdin).items():
            peers, mtu, routed = network["peers"], network["mtu"], network.get("routed")
            missed = {host: pool.submit(path_problem, address, mtu, routed) for host, (address, _) in peers.items()}
            wrong = {host: why.result() for host, why in missed.items() if why.result()}
            if 2 * len(wrong) <= len(peers):
                closed = {
                    host: pool.submit(firewall_problem, *peer) for host, peer in peers.items() if host not in wrong
                }
                wrong = {host: why.result() for host, why in closed.items() if why.result()}
            problems += [f"{name}: {host}: {why}" for host, why in wrong.items()]
    if problems:
        print("\n".join(problems), file=sys.stderr)
        return 1
    with open(REACHED, "w"):
        return 0


if __name__ == "__main__":
    sys.exit(main())
