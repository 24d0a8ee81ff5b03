"""Exits 0 if this host can connect to none of these monitors. Needs no Ceph package, so it works on a bare host.

ceph_unreachable.py ADDRESS[:PORT]...
"""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor


def answers(address: "tuple[str, int]") -> bool:
    try:
        socket.create_connection(address, timeout=3).close()
    except OSError:
        return False
    return True


def main(*monitors: str) -> int:
    split = [monitor.partition(":") for monitor in monitors]
    addresses = [(host, int(each)) for host, _, port in split for each in ([port] if port else ["3300", "6789"])]
    with ThreadPoolExecutor(len(addresses)) as threads:
        if any(threads.map(answers, addresses)):
            return 1
    print(f"no monitor of the external Ceph is reachable: {', '.join(monitors)}")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
