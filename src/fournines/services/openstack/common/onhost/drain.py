"""Takes an API's server out of service without losing a request, and back into it when it really answers.

    drain.py close WHERE...  no new connections
    drain.py wait WHERE      until the old ones have ended, for LAST seconds at most
    drain.py drain WHERE     both
    drain.py open WHERE...   waits until the application answers, for FIRST seconds at most, on a host that boots for
                             longer and for its other servers, and takes connections; none, once the server has ended
                             ($MAINPID, where systemd says it)

WHERE is ADDRESS:PORT, or the path of uWSGI's INI, whose `http-socket` says them. Run as root by the server's unit.
On the host it is one file with host_starts.py.

New connections are refused by a TCP reset before they reach the server, so the load balancer, which has sent
nothing yet, gives the request to another controller whatever its method. Only then does the server end: nobody waits in
its listen queue. uWSGI listens before its application is loaded; what came then would wait for the whole load.
The rule is in an nftables table of its own, which a reboot clears. Connections from 127.0.0.0/8 always pass: our own.

A controller that boots loads a dozen applications at once, for a minute and more. One that took connections as soon as
it could let each client wait for a share of what cores the rest left it: a token took 8 s. So all wait for the last,
for BOOT seconds at most, but only while no other controller is missed: where all boot, one Keystone would have to
answer alone what all their applications ask as they load.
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

from fournines.services.onhost.host_starts import host_starts

LAST = 30.0
FIRST = 100.0
BOOT = 540.0
"""Less than a unit's start may take. On full cores applications took 170 s and more to load."""
QUIET = 8
"""Looks on end, 0.05 s apart, that find no connection."""
NOTICE = 1.5
"""Seconds within which load balancers notice that a member which was closed before this one is back."""
TABLE = "inet fournines_drain"
LOADS = "/run/fournines-loads.lock"
"""Shared by those whose application loads. It ends with them, however they end."""
HAPROXY = "/run/haproxy.sock"

# States of /proc/net/tcp in which somebody still waits for an answer, or may yet ask:
# ESTABLISHED (also in the listen queue), SYN_RECV, CLOSE_WAIT, NEW_SYN_RECV.
_OPEN = {"01", "03", "08", "0C"}


def rules(address: str, port: int, *, refuse: bool) -> str:
    """An nftables script by which new connections to that server are refused, or taken again. One transaction."""
    element = f"element {TABLE} closed {{ {address} . {port} }}\n"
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
    """How many connections to that local address and port are open, in the lines of /proc/net/tcp."""
    local = f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{port:04X}"
    found = 0
    for line in lines:
        fields = line.split()
        if len(fields) > 3 and fields[1] == local and fields[3] in _OPEN:
            found += 1
    return found


def listens(where: str) -> tuple[str, int]:
    """Address and port of the server."""
    if where.startswith("/"):
        parser = configparser.RawConfigParser(strict=False)
        with open(where, encoding="utf-8") as file:
            parser.read_file(file)
        where = parser["uwsgi"]["http-socket"]
    address, port = where.rsplit(":", 1)
    return address, int(port)


def answers(address: str, port: int) -> bool:
    """Whether the application answers anything but a failure."""
    connection = http.client.HTTPConnection(address, port, timeout=5, source_address=("127.0.0.1", 0))
    try:
        connection.request("GET", "/")
        return connection.getresponse().status < 500
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()


def wait_for_the_last(address: str, port: int) -> None:
    end = time.monotonic() + LAST
    quiet = 0
    while time.monotonic() < end:
        with open("/proc/net/tcp", encoding="ascii") as file:
            left = still_open(file, address, port)
        # Several times: a connection that came just before the rule is in no table for a while, on a busy host.
        quiet = 0 if left else quiet + 1
        if quiet == QUIET:
            return
        time.sleep(0.05)
    print(f"connections to {address}:{port} are still open after {LAST:g} s", flush=True)


def has_ended(server: "str | None") -> bool:
    """systemd starts it again only when nobody waits for it any more."""
    return server is not None and not os.path.exists(f"/proc/{server}")


def wait_for_the_first(address: str, port: int, server: "str | None", spared_until: float = 0.0) -> bool:
    """False once the process `server` has ended. Longer than FIRST, until `spared_until` (monotonic seconds), while
    no other server of this API is missed."""
    began = time.monotonic()
    while (now := time.monotonic()) < began + FIRST or (now < spared_until and all_others_serve(address, port)):
        if answers(address, port):
            return True
        if has_ended(server):
            print(f"the server of {address}:{port} has ended", flush=True)
            return False
        time.sleep(0.1)
    print(f"{address}:{port} gives no answer after {now - began:.0f} s", flush=True)
    return True


def all_others_serve(address: str, port: int) -> bool:
    """Whether this host's HAProxy finds each other server of the same API up; False where it knows of none."""
    try:
        with socket.socket(socket.AF_UNIX) as asked:
            asked.settimeout(5)
            asked.connect(HAPROXY)
            asked.sendall(b"show stat\n")
            said = b"".join(iter(lambda: asked.recv(65536), b"")).decode()
    except OSError:
        return False
    rows = [row for row in csv.DictReader(io.StringIO(said.removeprefix("# "))) if row["addr"]]
    own = f"{address}:{port}"
    # One that is only slow still serves.
    apis = {row["pxname"] for row in rows if row["addr"] == own and not row["pxname"].endswith("-prompt")}
    others = [row["status"] for row in rows if row["pxname"] in apis and row["addr"] != own]
    return bool(others) and all(status.startswith("UP") for status in others)


def wait_for_the_rest(loads: io.TextIOBase, address: str, port: int, server: "str | None", spared_until: float) -> None:
    """Until no application of this host loads, another server of this API is missed, the server has ended, or
    `spared_until` (monotonic seconds)."""
    while time.monotonic() < spared_until and not has_ended(server):
        try:
            fcntl.flock(loads, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if not all_others_serve(address, port):
                return
            time.sleep(1)
        else:
            fcntl.flock(loads, fcntl.LOCK_UN)
            return


def open_when_ready(address: str, port: int) -> None:
    server = os.environ.get("MAINPID")
    with open(LOADS, "w", encoding="ascii") as loads:
        fcntl.flock(loads, fcntl.LOCK_SH)
        # Who opens by hand, as after maintenance, waits for no more than the application.
        spared_until = time.monotonic() + BOOT if server and host_starts() else 0.0
        answered = wait_for_the_first(address, port, server, spared_until)
        fcntl.flock(loads, fcntl.LOCK_UN)
        if answered:
            wait_for_the_rest(loads, address, port, server, spared_until)
    if answered and not has_ended(server):
        nft(rules(address, port, refuse=False))


def main(verb: str, where: str, *more: str) -> None:
    address, port = listens(where)
    if verb == "wait":
        wait_for_the_last(address, port)
        return
    if verb == "open":
        for each in (where, *more):
            open_when_ready(*listens(each))
        return
    # systemd runs a unit's ExecStop also when the server has died: nobody is being served then.
    serving = verb == "drain" and "MAINPID" in os.environ
    if serving:
        time.sleep(NOTICE)
    nft("".join(rules(*listens(each), refuse=True) for each in (where, *more)))
    if serving:
        wait_for_the_last(address, port)


if __name__ == "__main__":
    main(*sys.argv[1:])
