"""The events of APIs and of operators."""

import json
from io import BytesIO

import pytest
import views

from fournines.deploy.lock import cloud_lock
from fournines.errors import NinesError
from fournines.services.logs.onhost.audit_api import audited
from fournines.state import State

TOKEN = {"token": {"user": {"id": "u1", "name": "ann"}, "project": {"id": "p1"}}}


def events(method, path, request=None, status="200 OK", response=None, token=TOKEN):
    body, answer, logged = json.dumps(request).encode(), json.dumps(response).encode(), []

    def api(environ, start):
        assert environ["wsgi.input"].read() == body
        environ["keystone.token_info"] = token
        start(status, [("X-Subject-Token", "SECRET"), ("X-OpenStack-Request-ID", "req-1")])
        yield answer

    environ = {
        "REQUEST_METHOD": method,
        "PATH_INFO": path,
        "CONTENT_LENGTH": str(len(body)),
        "wsgi.input": BytesIO(body),
    }
    environ |= {"REMOTE_ADDR": "proxy", "HTTP_X_FORWARDED_FOR": "forged, client", "HTTP_X_USER_ID": "forged"}
    environ |= {"QUERY_STRING": "Signature=SECRET", "HTTP_X_AUTH_TOKEN": "SECRET"}
    assert [*audited(api, "nova", logged.append)(environ, lambda *_: None)] == [answer]
    assert not any("SECRET" in line or "forged" in line or len(line) > 8000 for line in logged)
    return [
        (it["initiator"].get("name"), it["action"], it["target"]["id"], it["outcome"]) for it in map(json.loads, logged)
    ]


def test_changes_are_logged_and_ordinary_reads_are_not():
    assert events("GET", "/servers") == []
    assert events("POST", "/servers", response={"server": {"id": "s", "adminPass": "SECRET"}}) == [
        ("ann", "create", "s", "success")
    ]
    assert events("POST", "/s/action", {"changePassword": "SECRET"})[0][1] == "update/changePassword"
    assert events("DELETE", "/s", status="401 No", token=None) == [(None, "delete", "/s", "failure")]
    assert events("GET", "/v1/secrets/1/payload", response={"id": "SECRET"})[0][1] == "read"


@pytest.mark.parametrize("name", ["ann", "\U0001f600" * 9000, ["x"]], ids=range(3))
def test_a_failed_login_names_the_claimed_user(name):
    login = {"auth": {"identity": {"password": {"user": {"name": name, "password": "SECRET"}}}}}
    (event,) = events("POST", "/v3/auth/tokens", login, "401 No")
    assert event == (name[:128] if isinstance(name, str) else None, "authenticate", "/v3/auth/tokens", "failure")


def test_no_path_makes_an_event_too_long():
    assert len(events("DELETE", "/" + "\xff" * 9000)) == 1


def test_an_operators_verb_is_recorded_with_its_result(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    monkeypatch.setenv("SUDO_USER", "ann")
    with pytest.raises(NinesError), cloud_lock(views.cloud(), State("lab"), {}, "maintain c1"):
        raise NinesError("no", code="HOST-UNKNOWN")
    start, end = map(json.loads, (tmp_path / "lab/audit.jsonl").read_text().splitlines())
    assert (start["initiator"]["name"], start["target"]["id"], start["outcome"]) == ("ann", "maintain c1", "pending")
    assert (end["outcome"], end["reason"]["reasonCode"]) == ("failure", "HOST-UNKNOWN")


def test_a_federated_login_is_logged_although_it_is_a_get():
    path = "/v3/OS-FEDERATION/identity_providers/corp/protocols/openid/auth"
    assert events("GET", path, response=TOKEN, token=None) == [("ann", "authenticate", path, "success")]
