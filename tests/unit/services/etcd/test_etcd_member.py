"""An etcd member without a data directory bootstraps a new cluster, or rejoins the existing one."""

from __future__ import annotations

import http.server
import json
import socket
import ssl
import threading
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from fournines.services.etcd.onhost.etcd_member import Cluster, reconcile, start
from fournines.state import Vault

Data = dict[str, Any]
C1, C2, C3 = "127.0.0.11", "127.0.0.12", "127.0.0.13"


def member(number: int, name: str, address: str, *, served: bool = True) -> Data:
    return {
        "id": number,
        "name": name,
        "peerURLs": [f"https://{address}:2380"],
        "clientURLs": [f"https://{address}:2379"] if served else [],
    }


class FakePeer:
    """A fake c2 that answers for the cluster, with client and peer API on one port."""

    def __init__(self, config: Data) -> None:
        self.config = config
        self.members: list[Data] = []
        self.majority = True
        self.refused = threading.Event()
        self.calls: list[str] = []

    def answer(self, path: str, body: Data) -> tuple[int, object]:
        if path == "/members":
            return 200, self.members
        action = path.rpartition("/")[2]
        if not self.majority:
            self.refused.set()
            return 503, {}
        self.calls.append(action)
        if action == "remove":
            self.members = [each for each in self.members if str(each["id"]) != body["ID"]]
        if action == "update":
            self.members = [
                {**each, "peerURLs": body["peerURLs"]} if str(each["id"]) == body["ID"] else each
                for each in self.members
            ]
        if action == "add":
            self.members = [*self.members, {"id": 99, "name": "", **body, "clientURLs": []}]
        return 200, {"members": [{**each, "ID": str(each["id"])} for each in self.members]}

    def serve(self) -> http.server.ThreadingHTTPServer:
        peer = self

        class Member(http.server.BaseHTTPRequestHandler):
            def do_GET(self, body: Data | None = None) -> None:
                status, response = peer.answer(self.path, body or {})
                self.send_response(status)
                self.end_headers()
                self.wfile.write(json.dumps(response).encode())

            def do_POST(self) -> None:
                self.do_GET(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

            def log_message(self, format: str, *args: object) -> None:
                pass

        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.config["authority"])
        tls.verify_mode = ssl.CERT_REQUIRED
        tls.load_cert_chain(self.config["certificate"])
        server = http.server.ThreadingHTTPServer((C2, self.config["port"]), Member)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return server


@pytest.fixture
def config(tmp_path: Path) -> Data:
    """The configuration of c1, in a cloud of c1 and c2."""
    vault = Vault(tmp_path / "vault")
    (tmp_path / "member.pem").write_text("".join(vault.certificate("etcd", [C1, C2])))
    with socket.create_server((C1, 0)) as free:
        port = free.getsockname()[1]
    return {
        "name": "c1",
        "members": {"c1": C1, "c2": C2},
        "port": port,
        "peer_port": port,
        "authority": str(vault.ca_file),
        "certificate": str(tmp_path / "member.pem"),
        "store": str(tmp_path / "store"),
        "environment": str(tmp_path / "environment"),
    }


@pytest.fixture
def peer(config: Data) -> Generator[FakePeer]:
    peer = FakePeer(config)
    server = peer.serve()
    yield peer
    server.shutdown()
    server.server_close()


def initial_env(config: Data) -> dict[str, str]:
    """The `ETCD_INITIAL_*` variables that `start` wrote."""
    lines = Path(config["environment"]).read_text().splitlines()
    return dict(line.removeprefix("ETCD_INITIAL_").split("=", 1) for line in lines)


def test_bootstraps_when_no_member_has_data(config: Data, peer: FakePeer) -> None:
    start(config)
    port = config["port"]
    assert initial_env(config) == {"CLUSTER": f"c1=https://{C1}:{port},c2=https://{C2}:{port}", "CLUSTER_STATE": "new"}
    # Another member may have started already, and be waiting for the rest.
    peer.members = [member(1, "c1", C1, served=False), member(2, "c2", C2, served=False)]
    start(config)
    assert initial_env(config)["CLUSTER_STATE"] == "new"
    assert peer.calls == []


def test_member_that_lost_its_data_is_removed_and_added_again(config: Data, peer: FakePeer) -> None:
    peer.members = [member(1, "c1", C1), member(2, "c2", C2)]
    (Path(config["store"]) / "member/snap").mkdir(parents=True)
    start(config)
    assert peer.calls == ["remove", "add"]
    new = f"c1=https://{C1}:{config['port']}"
    assert initial_env(config) == {"CLUSTER": f"c2=https://{C2}:2380,{new}", "CLUSTER_STATE": "existing"}
    assert not Path(config["store"]).exists(), "the partial data directory is removed"
    start(config)
    assert peer.calls == ["remove", "add"], "a retry before the first start reuses the registration"
    assert initial_env(config)["CLUSTER_STATE"] == "existing"


def test_member_with_data_contacts_no_peer(config: Data) -> None:
    wal = Path(config["store"]) / "member/wal"
    wal.mkdir(parents=True)
    (wal / "0-0.wal").touch()
    start(config)
    assert not Path(config["environment"]).exists()


def test_waits_while_peers_are_unreachable_or_lack_quorum(config: Data) -> None:
    """As after a blackout, when the other members have data."""
    peer = FakePeer(config)
    peer.members, peer.majority = [member(1, "c1", C1), member(2, "c2", C2)], False
    starting = threading.Thread(target=start, args=(config,), daemon=True)
    starting.start()
    starting.join(0.2)
    assert starting.is_alive()
    server = peer.serve()
    try:
        assert peer.refused.wait(20)
        assert not Path(config["environment"]).exists()
        peer.majority = True
        starting.join(20)
        assert initial_env(config)["CLUSTER_STATE"] == "existing"
    finally:
        server.shutdown()
        server.server_close()


def test_silent_client_does_not_block_others(config: Data) -> None:
    """For example a host that loses power right after connecting."""
    peer = FakePeer(config)
    starting = threading.Thread(target=start, args=(config,), daemon=True)
    starting.start()
    while True:
        try:
            silent = socket.create_connection((C1, config["port"]))
            break
        except ConnectionRefusedError:
            starting.join(0.05)
    assert Cluster(config, {"c1": C1}).member_list() == []
    server = peer.serve()
    try:
        starting.join(20)
        assert initial_env(config)["CLUSTER_STATE"] == "new"
    finally:
        silent.close()
        server.shutdown()
        server.server_close()


def test_undeclared_members_are_removed(config: Data, peer: FakePeer) -> None:
    peer.members = [member(1, "c1", C1), member(2, "", C2, served=False), member(3, "c3", C3)]
    assert reconcile(config, execute=False) == ["c3"]
    assert reconcile(config, execute=True) == ["c3"]
    assert reconcile(config, execute=False) == []
    assert [each["id"] for each in peer.members] == [1, 2]
    peer.majority = False
    assert reconcile(config, execute=False) == [], "unknown without quorum, as in a new cloud"


def test_changed_peer_address_is_updated(config: Data, peer: FakePeer) -> None:
    """Otherwise the member is isolated once the other members' addresses change too."""
    peer.members = [member(1, "c1", C3), member(2, "c2", C2)]
    assert reconcile(config, execute=False) == ["c1"]
    assert reconcile(config, execute=True) == ["c1"]
    assert reconcile(config, execute=False) == []
    assert peer.members[0]["peerURLs"] == [f"https://{C1}:{config['peer_port']}"]
    assert "remove" not in peer.calls
