"""Copies Keystone's database to the standby region, and stops a superseded primary.

    keystone_replica.py SETTINGS serve             the daemon
    keystone_replica.py SETTINGS facts             print this member's state
    keystone_replica.py SETTINGS check             fail if it is the primary, and its Keystone may not serve
    keystone_replica.py SETTINGS permit            serve although the standby does not respond
    keystone_replica.py SETTINGS has-copy | pull   on the standby
    keystone_replica.py SETTINGS claim             begin the next term, and tell the primary. Prints
                                                   {fenced: all its controllers stopped, responded: some did}
    keystone_replica.py SETTINGS load URL PUBLIC   load the copy into this region's database

Controllers call each other directly, so that none of this depends on a VIP or on a quorum.
"""

import contextlib
import hmac
import ipaddress
import json
import socket
import socketserver
import ssl
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

from fournines.services.openstack.replica.onhost import keystone_copy
from fournines.services.openstack.replica.onhost.keystone_member import DRAIN_S, FAILURES, REPORT_S, Member
from fournines.services.openstack.replica.onhost.keystone_primary_rule import Report

ROUND_S = 3.0
_REQUEST_BYTES = 200
_REASONS = {
    "waiting": "the standby region does not respond, and may have been promoted. If it was not: nines promote",
    "superseded": "the other region was promoted; nines apply makes this one its standby",
}


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 32

    def __init__(self, member: Member) -> None:
        self.member, settings = member, member.settings
        self._subnets = [ipaddress.ip_network(each) for each in settings["subnets"]]
        super().__init__((settings["address"], settings["port"]), Handler)

    def verify_request(self, request: Any, client_address: Any) -> bool:
        return any(ipaddress.ip_address(client_address[0]) in each for each in self._subnets)

    def finish_request(self, request: Any, client_address: Any) -> None:
        """In the request's thread. Reads the certificate each time, so that a renewal needs no restart."""
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.member.settings["certificate"])
        request.settimeout(60)
        with contextlib.suppress(OSError), tls.wrap_socket(request, server_side=True) as secured:
            Handler(secured, client_address, self)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        assert isinstance(self.server, Server)  # noqa: S101
        member = self.server.member
        try:
            body = self.rfile.read(max(0, min(_REQUEST_BYTES, int(self.headers["Content-Length"]))))
            token = self.headers.get("Authorization", "").removeprefix("Bearer ")
            if not hmac.compare_digest(token.encode(), member.settings["token"].encode()):
                return self._respond(403, b"it rejects this region's token")
            member.hear(Report(*json.loads(body)))
            response = member.give_copy() if self.path == "/copy" else json.dumps(member.report()).encode()
        except (*FAILURES, SystemExit) as error:
            return self._respond(503, str(error).encode())
        return self._respond(200, response)

    def _respond(self, status: int, body: bytes) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        view = memoryview(body)
        for start in range(0, len(body), 1 << 16):  # The timeout is for each write.
            self.wfile.write(view[start : start + (1 << 16)])


def _pull(member: Member) -> str:
    return member.pull([*member.exchange(member.settings["others"])])


def _keep_pulling(member: Member) -> None:
    while True:
        try:
            why = _pull(member)
        except FAILURES as error:
            why = str(error)
        if why:
            print(f"no new copy: {why}", flush=True)
        time.sleep(member.settings["interval"])


def serve(member: Member) -> None:
    member.hear()
    threading.Thread(target=Server(member).serve_forever, daemon=True).start()
    if not member.primary:
        threading.Thread(target=_keep_pulling, args=(member,), daemon=True).start()
    last = None
    while True:
        if (found := member.decide()) != last:
            print(f"term {member.term}: {found}", flush=True)
        last = found
        time.sleep(ROUND_S)


def check(member: Member) -> None:
    if member.primary and not member.report().serving:
        # After a promotion the daemon keeps the standby's settings until its rolling restart, which awaits this check.
        member.decide()
    own = member.report()
    if member.primary and not own.serving:
        sys.exit(_REASONS["superseded" if own.term > member.term else "waiting"])
    try:
        socket.create_connection((member.settings["address"], member.settings["port"]), REPORT_S).close()
    except OSError as error:
        sys.exit(str(error))


def claim(member: Member) -> None:
    member.hear(Report(member.term + 1, -1, serving=False))
    # memcached may still have entries from this region's previous term.
    with contextlib.suppress(OSError), socket.create_connection(member.settings["memcached"], REPORT_S) as cache:
        cache.sendall(b"flush_all\r\n")
        cache.recv(16)
    others = member.settings["others"]
    stopped = member.exchange(others, DRAIN_S + REPORT_S)
    print(json.dumps({"fenced": len(stopped) == len(others), "responded": bool(stopped)}))


def main(settings: str, verb: str, *words: str) -> None:
    member = Member(json.loads(Path(settings).read_text()))
    if verb == "facts":
        print(json.dumps(member.facts()))
    elif verb == "permit":
        sys.exit(None if member.permit() else _REASONS["superseded"])
    elif verb == "has-copy":
        sys.exit(None if keystone_copy.header(member.copy, int(words[0])) else "there is no copy")
    elif member.primary and verb in ("pull", "claim", "load"):
        sys.exit("this region is the primary")
    elif verb == "pull":
        sys.exit(_pull(member) or None)
    elif verb == "load":
        with member.locked("copy.lock"):
            keystone_copy.load(member.copy, member.folder / f"before-term-{member.term + 1}.sql.gz", *words)
    else:
        {"serve": serve, "check": check, "claim": claim}[verb](member)


if __name__ == "__main__":
    main(*sys.argv[1:])
