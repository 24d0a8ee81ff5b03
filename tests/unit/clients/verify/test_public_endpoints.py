"""The check of the public VIPs in `nines verify`, against a TLS server on the loopback."""

from __future__ import annotations

import ssl
import threading
import time
from contextlib import closing
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from ipaddress import IPv4Address
from pathlib import Path

import pytest
import views

from fournines.clients.verify._public import on_public_vips
from fournines.clients.verify.client import clients, failures
from fournines.model.networks import PublicVip
from fournines.state import Vault

VIP = "127.0.0.1"


def check(folder: Path, certified: str, status: int) -> str:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(status)
            self.end_headers()

    vault, context = Vault(folder / "vault"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (folder / "api.pem").write_text("".join(vault.certificate("api-public", [certified])))
    context.load_cert_chain(folder / "api.pem")
    with HTTPServer((VIP, 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.handle_request, daemon=True).start()
        public = (PublicVip(IPv4Address(VIP), "public"),)
        cloud = replace(views.cloud("127.0.0.2", server.server_port), public_vips=public)
        with closing(clients(cloud, vault, time.monotonic() + 60)()) as at:
            return on_public_vips(at, "keystone")


def test_a_response_passes(tmp_path: Path) -> None:
    assert VIP in check(tmp_path, VIP, 200)


@pytest.mark.parametrize(("certified", "status", "cause"), [(VIP, 503, "503"), ("127.0.0.2", 200, "VERIFY_FAILED")])
def test_no_backend_or_the_internal_certificate_fails(tmp_path: Path, certified: str, status: int, cause: str) -> None:
    with pytest.raises(failures(), match=cause):
        check(tmp_path, certified, status)
