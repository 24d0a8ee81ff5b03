"""Round trips with the real SDK over HTTPS, against a fake Keystone. Lab tests cover the other APIs."""

from __future__ import annotations

import datetime as dt
import http.server
import json
import logging
import ssl
import threading
import time
from collections.abc import Generator
from contextlib import closing
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from fournines.cli.clouds import load
from fournines.clients.verify import NAME, TripError, catalogue
from fournines.clients.verify.client import all_up, clients, failures
from fournines.clients.verify.run import require_verified, verify
from fournines.errors import WaitError
from fournines.events import Event, silent
from fournines.model.cloud import Cloud, Endpoint
from fournines.services import catalogue as services
from fournines.state import State, Vault
from fournines.state.rotation import Rotation

# The SDK's warnings about its own deprecated calls.
pytestmark = pytest.mark.filterwarnings("ignore::Warning:openstack.*")


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> State:
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    # The client must ignore this proxy.
    monkeypatch.setenv("HTTPS_PROXY", "http://127.0.0.1:1")
    return State("lab")


class Keystone(http.server.ThreadingHTTPServer):
    """Issues and validates tokens and stores projects. The first `failing` requests get a 503."""

    daemon_threads = True

    def __init__(self, vault: Vault, password: str, names: str = "127.0.0.1") -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        vault.certificate("api", [names])
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(vault.ca_file.with_name("api.pem"), vault.ca_file.with_name("api.key"))
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.password = password
        self.failing = 0
        self.rejects_tokens = False
        self.ignores_deletes = False
        self.hangs = 0.0
        self.projects: dict[str, dict[str, Any]] = {}

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.server_port}/v3"

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore clients that reject our certificate and disconnect."""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Keystone  # pyright: ignore[reportIncompatibleVariableOverride]

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/v3/projects":
            made = body["project"] | {"id": f"p{len(self.server.projects)}-{time.monotonic_ns()}"}
            self.server.projects[made["id"]] = made
            self.reply(201, {"project": made})
        elif body["auth"]["identity"]["password"]["user"]["password"] != self.server.password:
            self.reply(401, {"error": {"message": "not you", "code": 401}})
        else:
            endpoints = [{"interface": "internal", "region": "RegionOne", "url": self.server.url}]
            catalog = [{"type": "identity", "name": "keystone", "endpoints": endpoints}]
            token = {"catalog": catalog, "expires_at": "2999-01-01T00:00:00.000000Z", "project": {"id": "p"}}
            self.reply(201, {"token": token}, {"X-Subject-Token": "t1"})

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        if path == "/v3/auth/tokens":
            known = self.headers["X-Subject-Token"] == "t1" and not self.server.rejects_tokens
            self.reply(200 if known else 404, {"token": {}})
        elif path == "/v3/projects":
            name = query.partition("name=")[2]
            self.reply(200, {"projects": [each for each in self.server.projects.values() if each["name"] == name]})
        elif (project := path.rpartition("/")[2]) in self.server.projects:
            self.reply(200, {"project": self.server.projects[project]})
        else:
            links = [{"rel": "self", "href": self.server.url}]
            self.reply(200, {"version": {"id": "v3.14", "status": "stable", "links": links}})

    def do_DELETE(self) -> None:
        if not self.server.ignores_deletes:
            self.server.projects.pop(self.path.rpartition("/")[2])
        self.reply(204)

    def reply(self, status: int, body: dict[str, Any] | None = None, headers: dict[str, str] | None = None) -> None:
        time.sleep(self.server.hangs)
        if self.server.failing > 0:
            self.server.failing -= 1
            status, body, headers = 503, {"error": {"message": "not now", "code": 503}}, {}
        data = json.dumps(body).encode() if body is not None else b""
        self.send_response(status)
        for name, value in (
            {"Content-Length": str(len(data)), "Content-Type": "application/json"} | (headers or {})
        ).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing."""


def serving(server: Keystone) -> Generator[Keystone]:
    thread = threading.Thread(target=server.serve_forever, args=(0.05,))
    thread.start()
    yield server
    server.shutdown()
    thread.join()
    server.server_close()


@pytest.fixture
def keystone(state: State) -> Generator[Keystone]:
    vault = state.vault()
    yield from serving(Keystone(vault, vault.password("admin")))


def cloud_at(port: int, *more: str) -> Cloud:
    """The default cloud with a loopback VIP, and with only Keystone and `more` as APIs."""
    lab = load("lab")
    management = replace(lab.networks["management"], vip=IPv4Address("127.0.0.1"))
    known = replace(lab.services["keystone"], endpoints=(Endpoint("keystone", port, "/v3", "identity"),))
    found = {"keystone": known} | {name: replace(known, name=name) for name in more}
    return replace(lab, networks={**lab.networks, "management": management}, services=found)


def fails(cloud: Cloud, state: State, *words: str) -> None:
    """Keystone's round trip fails with these words in its detail. A busy machine gets longer deadlines to get there."""
    for bound in (1, 4, 16):
        (found,) = verify(cloud, state.vault(), silent, bound)
        assert found.ok is False
        assert state.vault().password("admin") not in found.detail
        with pytest.raises(WaitError, match="keystone") as caught:
            require_verified([found])
        assert caught.value.code == "VERIFY-FAILED"
        if all(word in found.detail for word in words):
            return
    pytest.fail(found.detail)


def test_every_api_has_a_round_trip() -> None:
    """Required for default services. Any other one is reported as not verified."""
    public = {name for name, each in services().items() if any(endpoint.public for endpoint in each.endpoints)}
    apis = {name for name, trip in catalogue().items() if not trip.creates_guest}
    assert {name for name in public if services()[name].by_default} <= apis <= public
    assert catalogue().keys() - apis == {"nova-compute"}


def test_a_successful_round_trip_leaves_nothing_behind(state: State, keystone: Keystone) -> None:
    keystone.projects["other"] = {"id": "other", "name": "yours"}
    keystone.projects["old"] = {"id": "old", "name": NAME}
    events: list[Event] = []
    (found,) = verify(cloud_at(keystone.server_port), state.vault(), events.append)
    assert (found.service, found.ok) == ("keystone", True), found.detail
    assert set(keystone.projects) == {"other"}, "the leftovers of a killed run are deleted too"
    assert [event.kind for event in events if event.kind != "wait"] == ["start", "note", "done"]
    assert events[-2].text.startswith("keystone ")
    require_verified([found])


def test_connections_are_closed_afterwards(state: State, keystone: Keystone, monkeypatch: pytest.MonkeyPatch) -> None:
    """A campaign verifies after each drill in one process, and would run out of file descriptors."""
    monkeypatch.setattr(Handler, "protocol_version", "HTTP/1.1")
    threads = threading.active_count()
    (found,) = verify(cloud_at(keystone.server_port), state.vault())
    assert found.ok
    end = time.monotonic() + 20
    while threading.active_count() > threads:
        assert time.monotonic() < end, "a connection is still open"
        time.sleep(0.05)
    handlers = logging.getLogger("keystoneauth").handlers.copy()
    verify(cloud_at(keystone.server_port), state.vault())
    assert logging.getLogger("keystoneauth").handlers == handlers, "log handlers do not accumulate"


def test_transient_errors_are_retried(state: State, keystone: Keystone) -> None:
    keystone.failing = 3
    (found,) = verify(cloud_at(keystone.server_port), state.vault())
    assert found.ok


def test_a_service_without_a_round_trip_is_not_verified(state: State, keystone: Keystone) -> None:
    found = verify(cloud_at(keystone.server_port, "zaqar"), state.vault())
    assert [(each.service, each.ok) for each in found] == [("keystone", True), ("zaqar", None)]
    require_verified(found)


def test_a_wrong_password(state: State, keystone: Keystone) -> None:
    keystone.password = "another"
    fails(cloud_at(keystone.server_port), state, "401")


def test_a_token_that_another_keystone_does_not_know(state: State, keystone: Keystone) -> None:
    keystone.rejects_tokens = True
    fails(cloud_at(keystone.server_port), state, "404")


def test_a_deleted_project_must_be_gone(state: State, keystone: Keystone) -> None:
    keystone.ignores_deletes = True
    fails(cloud_at(keystone.server_port), state, "still there")


def test_connection_refused(state: State) -> None:
    fails(cloud_at(1), state, "Connection refused", "https://127.0.0.1:1/v3")


def test_a_hanging_api_fails_at_the_deadline(state: State, keystone: Keystone) -> None:
    keystone.hangs = 20
    began = time.monotonic()
    fails(cloud_at(keystone.server_port), state, "timed out")
    assert time.monotonic() - began < 15


def test_the_request_timeout_is_per_client(state: State, keystone: Keystone) -> None:
    keystone.hangs, cloud, until = 0.5, cloud_at(keystone.server_port), time.monotonic() + 120
    with closing(clients(cloud, state.vault(), until, 0.05)()) as hasty, pytest.raises(failures(), match="timed out"):
        hasty.http.get(keystone.url)
    with closing(clients(cloud, state.vault(), until, 60)()) as patient:
        assert patient.http.get(keystone.url).ok


def test_a_certificate_from_another_ca_is_refused(state: State, tmp_path: Path) -> None:
    for server in serving(Keystone(Vault(tmp_path / "other"), state.vault().password("admin"))):
        fails(cloud_at(server.server_port), state, "CERTIFICATE_VERIFY_FAILED")


def test_a_certificate_of_another_name_is_refused(state: State) -> None:
    for server in serving(Keystone(state.vault(), state.vault().password("admin"), names="127.0.0.2")):
        fails(cloud_at(server.server_port), state, "CERTIFICATE_VERIFY_FAILED")


def test_every_daemon_must_be_up() -> None:
    def daemon(host: str, state: str = "up", status: str = "enabled") -> SimpleNamespace:
        return SimpleNamespace(binary="cinder-scheduler", host=host, state=state, status=status)

    wanted = [("cinder-scheduler", "c1"), ("cinder-scheduler", "c2")]
    assert all_up([daemon("c1"), daemon("c2@array"), daemon("c9", "down", "disabled")], wanted) == "3 daemons up"
    with pytest.raises(TripError, match=r"cinder-scheduler on c2$"):
        all_up([daemon("c1"), daemon("c2", "down")], wanted)
    with pytest.raises(TripError, match=r"cinder-scheduler on c2 \(not listed\)"):
        all_up([daemon("c1")], wanted)


def test_hung_apis_delay_a_healthy_one_but_do_not_fail_it(state: State, monkeypatch: pytest.MonkeyPatch) -> None:
    running, released = [], threading.Event()

    def trip(name: str) -> SimpleNamespace:
        def go(_: object) -> str:
            running.append(name)
            if len(running) == 4:
                released.set()
            assert released.wait(60)
            return ""

        return SimpleNamespace(name=name, creates_guest=False, clean=lambda _: None, go=go)

    trips = {name: trip(name) for name in ("keystone", "a", "b", "c")}
    monkeypatch.setattr("fournines.clients.verify.run.catalogue", lambda: trips)
    assert [each.ok for each in verify(cloud_at(1, "a", "b", "c"), state.vault(), silent, 2)] == [True] * 4


def test_the_previous_admin_password_is_tried_only_while_it_is_rotated(keystone: Keystone, state: State) -> None:
    def token() -> str:
        with closing(clients(cloud_at(keystone.server_port), state.vault(), time.monotonic() + 60)()) as at:
            return at.sdk.auth_token

    added = Rotation().added(["admin"], dt.datetime.now(dt.UTC))
    for rotation in (added, added.switched()):
        state.vault().rotate(rotation)
        assert token() == "t1"
    state.vault().rotate(added.switched().retired([]))
    with pytest.raises(failures(), match="401"):
        token()
