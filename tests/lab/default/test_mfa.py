"""MFA rules, through Keystone's API and Horizon's login."""

from __future__ import annotations

import base64
import json
import re
import secrets
import time
from collections.abc import Generator
from typing import Any

import pytest
import requests
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.twofactor.totp import TOTP
from running_lab import RunningLab

from fournines.services.openstack.keystone import PORT
from fournines.services.openstack.keystone_identity import AUTH_METHODS

pytestmark = pytest.mark.lab

PASSWORD, SECRET = secrets.token_hex(), secrets.token_bytes(20)
POST = """
import http.client, json, sys
address, body, headers = json.load(sys.stdin)
connection = http.client.HTTPConnection(address, timeout=60)
connection.request("POST", "/v3/auth/tokens", json.dumps(body), {"Content-Type": "application/json", **headers})
response = connection.getresponse()
print(json.dumps([response.status, response.getheader("Openstack-Auth-Receipt")]))
"""


def passcode(age_s: int = 0) -> str:
    return TOTP(SECRET, 6, SHA1(), 30).generate(int(time.time()) - age_s).decode()


def log_in(lab: RunningLab, host: str, user: Any, receipt: str = "", **given: str) -> list[Any]:
    """[status, auth receipt] from that controller's own Keystone. `given`: method -> secret."""
    fields = {"password": "password", "totp": "passcode"}
    methods = {name: {"user": {"id": user.id, fields[name]: secret}} for name, secret in given.items()}
    body = {"auth": {"identity": {"methods": list(methods), **methods}}}
    headers = {"Openstack-Auth-Receipt": receipt} if receipt else {}
    request = json.dumps([f"{lab.cloud.host(host).management}:{PORT}", body, headers])
    return json.loads(lab.on(host, "python3", "-c", POST, stdin=request))


@pytest.fixture
def user(sdk: Any) -> Generator[Any]:
    """A member of a new project who needs a password and a code. The other rules can never be met."""
    name, identity = f"mfa-{secrets.token_hex(4)}", sdk.identity
    rules = [["password", each] for each in ("totp", "kerberos", "openid", "saml2", "x509")]
    options = {"multi_factor_auth_enabled": True, "multi_factor_auth_rules": rules}
    project = identity.create_project(name=name, domain_id="default")
    made = identity.create_user(name=name, domain_id="default", password=PASSWORD)
    try:
        assert identity.patch(f"/users/{made.id}", json={"user": {"options": options}}).ok
        identity.assign_project_role_to_user(project, made, identity.find_role("member"))
        identity.create_credential(type="totp", user_id=made.id, blob=base64.b32encode(SECRET).decode())
        yield made
    finally:
        identity.delete_user(made)
        identity.delete_project(project)


def test_every_controller_requires_both_factors_and_accepts_the_receipt_of_another(lab: RunningLab, user: Any) -> None:
    hosts = [host.name for host in lab.cloud.services["keystone"].hosts]
    shipped = lab.on(hosts[0], "sh", "-c", "cat /usr/lib/python3/dist-packages/keystone-*/entry_points.txt")
    assert {*re.findall(r"\[keystone\.auth\.(\w+)\]", shipped)} == {*AUTH_METHODS}
    for first, second in zip(hosts, [*hosts[1:], hosts[0]], strict=True):
        status, receipt = log_in(lab, first, user, password=PASSWORD)
        assert (status, bool(receipt)) == (401, True)
        assert log_in(lab, second, user, receipt, totp=passcode(age_s=600))[0] == 401
        assert log_in(lab, second, user, receipt, totp=passcode())[0] == 201
        assert log_in(lab, first, user, totp=passcode())[0] == 401
        assert log_in(lab, first, user, password=PASSWORD, totp=passcode())[0] == 201


@pytest.mark.parametrize("rules", [[], [["totp"]], [["password", "totp"]]])
def test_a_code_alone_gets_neither_a_token_nor_a_receipt(lab: RunningLab, sdk: Any, user: Any, rules: Any) -> None:
    assert sdk.identity.patch(f"/users/{user.id}", json={"user": {"options": {"multi_factor_auth_rules": rules}}}).ok
    assert log_in(lab, "c1", user, totp=passcode()) == [401, None]
    assert log_in(lab, "c1", user, totp=passcode(), password=PASSWORD)[0] == 201


def test_five_wrong_codes_stop_guessing_at_every_controller(lab: RunningLab, user: Any) -> None:
    for _ in range(6):
        assert log_in(lab, "c1", user, totp=passcode(age_s=600), password="wrong")[0] == 401
    for _ in range(5):
        assert log_in(lab, "c1", user, password=PASSWORD, totp=passcode())[0] == 201
        assert log_in(lab, "c1", user, password=PASSWORD, totp=passcode(age_s=600))[0] == 401
    for host in lab.cloud.services["keystone"].hosts:
        assert log_in(lab, host.name, user, password=PASSWORD, totp=passcode())[0] == 401


def test_horizon_asks_for_the_code_after_the_password(lab: RunningLab, user: Any) -> None:
    base = f"https://{lab.cloud.vip}"
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(lab.state.vault().ca_file)

        def submit(page: requests.Response, **fields: str) -> requests.Response:
            hidden = dict(re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)"', page.text))
            return session.post(page.url, hidden | fields, headers={"Referer": page.url}, timeout=180)

        def logged_in() -> bool:
            return session.get(f"{base}/settings/", allow_redirects=False, timeout=180).status_code == 200

        form = submit(session.get(f"{base}/auth/login/", timeout=180), username=user.name, password=PASSWORD)
        assert (form.status_code, form.url) == (200, f"{base}/auth/totp/{user.name}/")
        form = submit(form, totp=passcode(age_s=600))
        assert not logged_in()
        submit(form, totp=passcode())
        assert logged_in()
