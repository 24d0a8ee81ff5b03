"""A webhook, a mail server and a syslog server on the lab's gateway."""

import json
import socket
import threading
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler
from socketserver import StreamRequestHandler, ThreadingTCPServer
from types import SimpleNamespace

from running_lab import NUMBER

IP_FREEBIND = 15
"""From linux/in.h: the gateway's address need not exist yet."""
ADDRESS = f"10.{NUMBER}.0.1"
SERVICES = f"""\
  logs: {{syslog: {{server: {ADDRESS}, port: 5514, protocol: tcp}}, journal_megabytes: 16}}
  monitoring:
    dead_mans_switch: {{url: "http://{ADDRESS}:5080/heartbeat"}}
    receivers:
      pager: {{webhook: {{url: "http://{ADDRESS}:5080/"}}}}
      desk: {{mail: {{to: desk@example.org, sender: lab@example.org, server: {ADDRESS}, port: 5025, starttls: false}}}}
"""


class Server(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

    def server_bind(self):
        self.socket.setsockopt(socket.SOL_IP, IP_FREEBIND, 1)
        super().server_bind()


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.received += json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")


class Smtp(StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        for line in self.rfile:
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 go\r\n")
                self.server.received.append(b"".join(iter(self.rfile.__next__, b".\r\n")).decode())
            self.wfile.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")


class Syslog(StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            self.server.received.append(line.decode(errors="replace"))


@contextmanager
def serving(address, port, handler):
    with Server((address, port), handler) as server:
        server.received = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@contextmanager
def receiving():
    with ExitStack() as stack:
        kinds = {"alerts": (5080, Webhook), "mails": (5025, Smtp)}
        yield SimpleNamespace(
            **{name: stack.enter_context(serving(ADDRESS, *it)).received for name, it in kinds.items()}
        )
