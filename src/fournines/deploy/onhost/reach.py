"""Whether this host reaches the others on each network that they share, with packets as large as they may be there.

    reach.py < {NETWORK: {"mtu": bytes, "peers": {HOST: [ADDRESS, PORT]}}}

PORT is one that the cloud's firewall opens to this host, whether anybody listens there or not; null: none. Where most
of a network's hosts are not reached, this one is not on it as it should be; of a single one, that one tells. Asked once
in a host's life: what breaks later, daemons notice.
"""

import json
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

REACHED = "/var/lib/fournines/reached"
_HEADERS = 28
_SMALL = 576


def answers(address: str, size: int) -> bool:
    """To a packet of so many bytes that nobody on the way may split."""
    asked = ["ping", "-n", "-q", "-c", "3", "-i", "0.3", "-W", "2", "-M", "do", "-s", str(size - _HEADERS), address]
    return subprocess.run(asked, capture_output=True, check=False).returncode == 0


def let_in(address: str, port: int) -> bool:
    """Also where nobody listens: then that is said at once."""
    try:
        socket.create_connection((address, port), 3).close()
    except ConnectionRefusedError:
        return True
    except OSError:
        return False
    return True


def lost(address: str, mtu: int) -> str:
    if answers(address, mtu):
        return ""
    if answers(address, _SMALL):
        return f"packets of {mtu} bytes are lost on the way, small ones are not: see the MTU of its switches"
    return "" if let_in(address, 22) else "no answer"


def shut(address: str, port: "int | None") -> str:
    if port is None or let_in(address, port):
        return ""
    return f"another firewall there drops what the cloud's own accepts, such as port {port}"


def main() -> int:
    told: list[str] = []
    with ThreadPoolExecutor(32) as pool:
        for name, network in json.load(sys.stdin).items():
            peers, mtu = network["peers"], network["mtu"]
            missed = {host: pool.submit(lost, address, mtu) for host, (address, _) in peers.items()}
            wrong = {host: why.result() for host, why in missed.items() if why.result()}
            if 2 * len(wrong) <= len(peers):
                closed = {host: pool.submit(shut, *peer) for host, peer in peers.items() if host not in wrong}
                wrong = {host: why.result() for host, why in closed.items() if why.result()}
            told += [f"{name}: {host}: {why}" for host, why in wrong.items()]
    if told:
        print("\n".join(told), file=sys.stderr)
        return 1
    with open(REACHED, "w"):
        return 0


if __name__ == "__main__":
    sys.exit(main())
