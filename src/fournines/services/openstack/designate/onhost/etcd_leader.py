"""Runs a command on one host at a time: on the one whose lease holds a key in etcd.

    etcd_leader.py URL CA_FILE CLIENT_FILE KEY TTL COMMAND...

The command is killed before the lease can expire, which `etcdctl lock` does not do.
"""

import base64
import contextlib
import http.client
import json
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Sequence
from typing import Any

Call = Callable[[str, object], "dict[str, Any]"]
"""POSTs to a path of etcd's HTTP gateway, and takes at most a tick."""
TICKS = 7
"""In one TTL. The lease is renewed, and a standby tries to take the key, once a tick."""
_FAILURES = (OSError, ValueError, KeyError, http.client.HTTPException)


def gateway(url: str, authority: str, certificate: str, timeout: float) -> Call:
    def call(path: str, body: object) -> "dict[str, Any]":
        # Loaded each time, since both files are rotated.
        tls = ssl.create_default_context(cafile=authority)
        tls.load_cert_chain(certificate)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
        with opener.open(f"{url}/v3/{path}", json.dumps(body).encode(), timeout) as response:
            return json.load(response)

    return call


def acquire(call: Call, key: str, ttl: int) -> "str | None":
    """The ID of the lease that now holds the key; None if another one does."""
    key, host = (base64.b64encode(text.encode()).decode() for text in (key, socket.gethostname()))
    if call("kv/range", {"key": key}).get("kvs"):
        return None
    lease = call("lease/grant", {"TTL": ttl})["ID"]
    absent = {"key": key, "target": "CREATE", "create_revision": 0}
    put = {"request_put": {"key": key, "value": host, "lease": lease}}
    return lease if call("kv/txn", {"compare": [absent], "success": [put]}).get("succeeded") else None


def hold(call: Call, lease: str, ttl: int, renewed: float, running: "Callable[[], bool]") -> None:
    """Renews the lease, which is valid from `renewed`. Returns when the command ends, or before the lease may."""
    tick = ttl / TICKS
    while running() and time.monotonic() + 2 * tick < renewed + ttl:
        began = time.monotonic()
        with contextlib.suppress(*_FAILURES):
            if int(call("lease/keepalive", {"ID": lease})["result"].get("TTL", 0)) <= 0:
                return
            renewed = began
        time.sleep(max(0, began + tick - time.monotonic()))


def lead(call: Call, key: str, ttl: int, command: "Sequence[str]") -> None:
    """One attempt to become the leader, and its term. Exits if the command does."""
    began = time.monotonic()
    try:
        lease = acquire(call, key, ttl)
    except _FAILURES as error:
        print(f"etcd is unavailable: {error!r}", flush=True)
        return
    if lease is None:
        return
    print(f"active: this host holds {key}", flush=True)
    # oslo.messaging reuses its queue names only in a new process group.
    child = subprocess.Popen(command, process_group=0)
    try:
        hold(call, lease, ttl, began, lambda: child.poll() is None)
        if child.poll() is not None:
            sys.exit(f"{command[0]} exited with status {child.returncode}")
        print("standby: the lease was not renewed", flush=True)
    finally:
        child.kill()
        child.wait()
        with contextlib.suppress(*_FAILURES):
            call("lease/revoke", {"ID": lease})


def main(url: str, authority: str, certificate: str, key: str, ttl: str, *command: str) -> None:
    signal.signal(signal.SIGTERM, lambda _number, _frame: sys.exit(0))
    tick = int(ttl) / TICKS
    while True:
        lead(gateway(url, authority, certificate, tick), key, int(ttl), command)
        time.sleep(tick)


if __name__ == "__main__":
    main(*sys.argv[1:])
