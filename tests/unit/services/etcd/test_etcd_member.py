"""How an etcd member without a store begins: in a new cluster, or taken anew by the one that there is."""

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

from fournines.services.etcd.onhost.etcd_member import Cluster, forget, start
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


class Others:
    """c2, which answers for the cluster. Both of its ports are one."""

    def __init__(self, config: Data) -> None:
        self.config = config
        self.members: list[Data] = []
        self.majority = True
        self.refused = threading.Event()
        self.asked: list[str] = []

    def answer(self, path: str, body: Data) -> tuple[int, object]:
        if path == "/members":
            return 200, self.members
        what = path.rpartition("/")[2]
        if not self.majority:
            self.refused.set()
            return 503, {}
        self.asked.append(what)
        if what == "remove":
            self.members = [each for each in self.members if str(each["id"]) != body["ID"]]
        if what == "update":
            self.members = [
                {**each, "peerURLs": body["peerURLs"]} if str(each["id"]) == body["ID"] else each
                for each in self.members
            ]
        if what == "add":
            self.members = [*self.members, {"id": 99, "name": "", **body, "clientURLs": []}]
        return 200, {"members": [{**each, "ID": str(each["id"])} for each in self.members]}

    def serve(self) -> http.server.ThreadingHTTPServer:
        others = self

        class Member(http.server.BaseHTTPRequestHandler):
            def do_GET(self, body: Data | None = None) -> None:
                status, said = others.answer(self.path, body or {})
                self.send_response(status)
                self.end_headers()
                self.wfile.write(json.dumps(said).encode())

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
    """What c1 is told, in a cloud of c1 and c2."""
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
def others(config: Data) -> Generator[Others]:
    others = Others(config)
    server = others.serve()
    yield others
    server.shutdown()
    server.server_close()


def left(config: Data) -> dict[str, str]:
    """What etcd is told for its first start."""
    lines = Path(config["environment"]).read_text().splitlines()
    return dict(line.removeprefix("ETCD_INITIAL_").split("=", 1) for line in lines)


def test_a_new_cloud_begins_when_all_say_that_they_have_no_store(config: Data, others: Others) -> None:
    start(config)
    port = config["port"]
    assert left(config) == {"CLUSTER": f"c1=https://{C1}:{port},c2=https://{C2}:{port}", "CLUSTER_STATE": "new"}
    # One of them may have started by then, and waits for the others.
    others.members = [member(1, "c1", C1, served=False), member(2, "c2", C2, served=False)]
    start(config)
    assert left(config)["CLUSTER_STATE"] == "new"
    assert others.asked == []


def test_a_member_that_lost_its_store_is_forgotten_and_taken_anew(config: Data, others: Others) -> None:
    others.members = [member(1, "c1", C1), member(2, "c2", C2)]
    (Path(config["store"]) / "member/snap").mkdir(parents=True)
    start(config)
    assert others.asked == ["remove", "add"]
    new = f"c1=https://{C1}:{config['port']}"
    assert left(config) == {"CLUSTER": f"c2=https://{C2}:2380,{new}", "CLUSTER_STATE": "existing"}
    assert not Path(config["store"]).exists(), "what a refused start had left"
    start(config)
    assert others.asked == ["remove", "add"], "killed before its first start, it finds its place"
    assert left(config)["CLUSTER_STATE"] == "existing"


def test_a_member_with_a_store_asks_nobody(config: Data) -> None:
    wal = Path(config["store"]) / "member/wal"
    wal.mkdir(parents=True)
    (wal / "0-0.wal").touch()
    start(config)
    assert not Path(config["environment"]).exists()


def test_while_nobody_can_tell_or_agree_it_does_not_start(config: Data) -> None:
    """As after a blackout: the others have stores, and are not there yet, or have no majority."""
    others = Others(config)
    others.members, others.majority = [member(1, "c1", C1), member(2, "c2", C2)], False
    starting = threading.Thread(target=start, args=(config,), daemon=True)
    starting.start()
    starting.join(0.2)
    assert starting.is_alive()
    server = others.serve()
    try:
        assert others.refused.wait(20)
        assert not Path(config["environment"]).exists()
        others.majority = True
        starting.join(20)
        assert left(config)["CLUSTER_STATE"] == "existing"
    finally:
        server.shutdown()
        server.server_close()


def test_who_connects_and_says_nothing_holds_nobody_up(config: Data) -> None:
    """As a host that loses its power in that moment."""
    others = Others(config)
    starting = threading.Thread(target=start, args=(config,), daemon=True)
    starting.start()
    while True:
        try:
            silent = socket.create_connection((C1, config["port"]))
            break
        except ConnectionRefusedError:
            starting.join(0.05)
    assert Cluster(config, {"c1": C1}).known() == []
    server = others.serve()
    try:
        starting.join(20)
        assert left(config)["CLUSTER_STATE"] == "new"
    finally:
        silent.close()
        server.shutdown()
        server.server_close()


def test_members_that_are_no_more_are_forgotten(config: Data, others: Others) -> None:
    others.members = [member(1, "c1", C1), member(2, "", C2, served=False), member(3, "c3", C3)]
    assert forget(config, really=False) == ["c3"]
    assert forget(config, really=True) == ["c3"]
    assert forget(config, really=False) == []
    assert [each["id"] for each in others.members] == [1, 2]
    others.majority = False
    assert forget(config, really=False) == [], "nobody can say, as in a new cloud"


def test_a_member_whose_host_has_another_address_is_looked_for_there(config: Data, others: Others) -> None:
    """Else it is cut off when the others have theirs changed too."""
    others.members = [member(1, "c1", C3), member(2, "c2", C2)]
    assert forget(config, really=False) == ["c1"]
    assert forget(config, really=True) == ["c1"]
    assert forget(config, really=False) == []
    assert others.members[0]["peerURLs"] == [f"https://{C1}:{config['peer_port']}"]
    assert "remove" not in others.asked
