"""Connection draining: takes an API server out of service without losing a request, and back in once it responds.

    drain.py close WHERE...  refuse new connections
    drain.py wait WHERE      wait up to DRAIN_TIMEOUT for open connections to end
    drain.py drain WHERE     both
    drain.py open WHERE...   wait up to READY_TIMEOUT for the application to respond (longer during boot, see below),
                             then accept connections, unless the server process ($MAINPID) has exited

WHERE is ADDRESS:PORT, or the path of a uWSGI INI file with `http-socket`. The server's unit runs this as root.

New connections get a TCP reset before they reach the server. The load balancer has sent nothing by then, so it retries
the request on another controller whatever its method. The server stops only once its listen queue is empty. At start
the port stays closed too, because uWSGI listens before the application is loaded and early requests would wait for the
whole load. The rule is in its own nftables table, which a reboot clears. Connections from 127.0.0.0/8 always pass.

A booting controller loads a dozen applications at once, for a minute or more. An API that opens early competes with the
others for CPU: a token took 8 s. So each waits for all of them, up to BOOT_TIMEOUT, but only while the same API is up
on all other controllers. When all controllers boot together, a single Keystone would otherwise have to serve the
warm-up requests of all their applications.
"""

import configparser
import csv
import fcntl
import http.client
import io
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterable

from fournines.services.onhost.boot_state import is_booting

DRAIN_TIMEOUT = 30.0
READY_TIMEOUT = 100.0
BOOT_TIMEOUT = 540.0
"""Below the unit's start timeout. With saturated cores, applications took 170 s and more to load."""
IDLE_POLLS = 8
"""Consecutive polls, 0.05 s apart, that must find no connection."""
BALANCER_DELAY = 1.5
"""Seconds for the load balancers to notice that the previously drained member is back."""
TABLE = "inet fournines_drain"
LOAD_LOCK = "/run/fournines-loads.lock"
"""Each server holds a shared lock while its application loads. The kernel releases it when the holder exits."""
TLS_OFFSET = 10_000
"""From a server's port to that of its TLS proxy, which is closed and drained with it."""
HAPROXY = "/run/haproxy.sock"

# States in /proc/net/tcp in which a client may still send a request or await a response:
# ESTABLISHED (also in the listen queue), SYN_RECV, CLOSE_WAIT, NEW_SYN_RECV.
_OPEN = {"01", "03", "08", "0C"}


def rules(address: str, port: int, *, refuse: bool) -> str:
    """An nftables transaction that refuses new connections to the server, or accepts them again."""
    element = f"element {TABLE} closed {{ {address} . {port}, {address} . {port + TLS_OFFSET} }}\n"
    return (
        f"add table {TABLE}\n"
        f"add set {TABLE} closed {{ type ipv4_addr . inet_service; }}\n"
        f"add chain {TABLE} input {{ type filter hook input priority -10; }}\n"
        f"flush chain {TABLE} input\n"
        f"add rule {TABLE} input ip daddr . tcp dport @closed tcp flags & (syn|ack) == syn"
        " ip saddr != 127.0.0.0/8 reject with tcp reset\n"
        f"add {element}" + ("" if refuse else f"delete {element}")
    )


def nft(script: str) -> None:
    subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True, timeout=60)


def still_open(lines: Iterable[str], address: str, port: int) -> int:
    """Counts the open connections to a local address and port in the lines of /proc/net/tcp."""
    local = f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{port:04X}"
    found = 0
    for line in lines:
        fields = line.split()
        if len(fields) > 3 and fields[1] == local and fields[3] in _OPEN:
            found += 1
    return found


def listen_address(where: str) -> tuple[str, int]:
    if where.startswith("/"):
        parser = configparser.RawConfigParser(strict=False)
        with open(where, encoding="utf-8") as file:
            parser.read_file(file)
        where = parser["uwsgi"]["http-socket"]
    address, port = where.rsplit(":", 1)
    return address, int(port)


def responds(address: str, port: int) -> bool:
    """Whether the application responds with a status below 500."""
    connection = http.client.HTTPConnection(address, port, timeout=5, source_address=("127.0.0.1", 0))
    try:
        connection.request("GET", "/")
        return connection.getresponse().status < 500
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()


def wait_until_drained(address: str, port: int) -> None:
    end = time.monotonic() + DRAIN_TIMEOUT
    idle_polls = 0
    while time.monotonic() < end:
        with open("/proc/net/tcp", encoding="ascii") as file:
            lines = file.readlines()
        left = still_open(lines, address, port) + still_open(lines, address, port + TLS_OFFSET)
        # On a busy host, a connection accepted just before the rule may take a while to appear in the table.
        idle_polls = 0 if left else idle_polls + 1
        if idle_polls == IDLE_POLLS:
            return
        time.sleep(0.05)
    print(f"connections to {address}:{port} are still open after {DRAIN_TIMEOUT:g} s", flush=True)


def has_exited(server: "str | None") -> bool:
    """Whether that PID is gone. systemd restarts the server only after this program has returned."""
    return server is not None and not os.path.exists(f"/proc/{server}")


def wait_until_ready(address: str, port: int, server: "str | None", boot_deadline: float = 0.0) -> bool:
    """Waits for the first response, or the timeout. Returns False if the process `server` has exited.

    The wait extends past READY_TIMEOUT, until `boot_deadline` (monotonic seconds), while all peers are up.
    """
    began = time.monotonic()
    while (now := time.monotonic()) < began + READY_TIMEOUT or (now < boot_deadline and all_peers_up(address, port)):
        if responds(address, port):
            return True
        if has_exited(server):
            print(f"the server on {address}:{port} has exited", flush=True)
            return False
        time.sleep(0.1)
    print(f"no response from {address}:{port} after {now - began:.0f} s", flush=True)
    return True


def all_peers_up(address: str, port: int) -> bool:
    """Whether the local HAProxy has all other servers of the same API up. False if it knows of none."""
    try:
        with socket.socket(socket.AF_UNIX) as haproxy:
            haproxy.settimeout(5)
            haproxy.connect(HAPROXY)
            haproxy.sendall(b"show stat\n")
            stats = b"".join(iter(lambda: haproxy.recv(65536), b"")).decode()
    except OSError:
        return False
    rows = [row for row in csv.DictReader(io.StringIO(stats.removeprefix("# "))) if row["addr"]]
    own = f"{address}:{port}"
    # The `-prompt` backends mark slow servers down, but those still serve.
    apis = {row["pxname"] for row in rows if row["addr"] == own and not row["pxname"].endswith("-prompt")}
    others = [row["status"] for row in rows if row["pxname"] in apis and row["addr"] != own]
    return bool(others) and all(status.startswith("UP") for status in others)


def wait_for_other_applications(
    load_lock: io.TextIOBase, address: str, port: int, server: "str | None", boot_deadline: float
) -> None:
    """Waits until no application on this host is loading, a peer is down, the server has exited, or `boot_deadline`
    (monotonic seconds) has passed."""
    while time.monotonic() < boot_deadline and not has_exited(server):
        try:
            fcntl.flock(load_lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if not all_peers_up(address, port):
                return
            time.sleep(1)
        else:
            fcntl.flock(load_lock, fcntl.LOCK_UN)
            return


def open_when_ready(address: str, port: int) -> None:
    server = os.environ.get("MAINPID")
    with open(LOAD_LOCK, "w", encoding="ascii") as load_lock:
        fcntl.flock(load_lock, fcntl.LOCK_SH)
        # Outside the unit (no MAINPID), as after maintenance, wait only for this application.
        boot_deadline = time.monotonic() + BOOT_TIMEOUT if server and is_booting() else 0.0
        responded = wait_until_ready(address, port, server, boot_deadline)
        fcntl.flock(load_lock, fcntl.LOCK_UN)
        if responded:
            wait_for_other_applications(load_lock, address, port, server, boot_deadline)
    if responded and not has_exited(server):
        nft(rules(address, port, refuse=False))


def main(verb: str, where: str, *more: str) -> None:
    address, port = listen_address(where)
    if verb == "wait":
        wait_until_drained(address, port)
        return
    if verb == "open":
        for each in (where, *more):
            open_when_ready(*listen_address(each))
        return
    # systemd also runs ExecStop after a crash, without MAINPID: there is nothing to drain then.
    serving = verb == "drain" and "MAINPID" in os.environ
    if serving:
        time.sleep(BALANCER_DELAY)
    nft("".join(rules(*listen_address(each), refuse=True) for each in (where, *more)))
    if serving:
        wait_until_drained(address, port)


if __name__ == "__main__":
    main(*sys.argv[1:])
