"""Keystone's domains, LDAP against Debian's slapd, and lockout."""

from __future__ import annotations

import http.client
import json
import ssl
import time
from collections.abc import Generator
from pathlib import Path
from typing import Any

import ldap_server
import pytest
from image_sandbox import Sandbox, sandbox
from ldap_server import GROUP, USER, USER_PASSWORD
from running_lab import RunningLab, wait_until

from fournines.hosts.lab.machine import Machine
from fournines.services.openstack.common.oslo import account
from fournines.services.openstack.keystone import PORT, KeystoneOptions

pytestmark = pytest.mark.lab


def options(lab: RunningLab) -> KeystoneOptions:
    return KeystoneOptions.model_validate(lab.cloud.services["keystone"].options)


def log_in(lab: RunningLab, domain: str, name: str, password: str, project: str = "") -> tuple[int, Any]:
    user = {"name": name, "domain": {"name": domain}, "password": password}
    auth: dict[str, Any] = {"identity": {"methods": ["password"], "password": {"user": user}}}
    auth |= {"scope": {"project": {"id": project}}} if project else {}
    context = ssl.create_default_context(cafile=lab.state.vault().ca_file)
    connection = http.client.HTTPSConnection(lab.cloud.vip, PORT, timeout=60, context=context)
    try:
        connection.request("POST", "/v3/auth/tokens", json.dumps({"auth": auth}), {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.loads(response.read())["token"] if response.status == 201 else None
    finally:
        connection.close()


@pytest.fixture(scope="module")
def slapd(built_lab: RunningLab, tmp_path_factory: pytest.TempPathFactory) -> Generator[Sandbox]:
    """At the last of the domain's URLs; the others stay down."""
    ldap = options(built_lab).domains["staff"].ldap
    definition = Machine.of(built_lab.state, built_lab.cloud.hosts[0].name).definition()
    assert ldap
    assert definition
    image = Path(definition.lower[-1])
    with sandbox(tmp_path_factory.mktemp("slapd"), image) as box:
        ldap_server.start(box, image, Path(str(ldap.ca_file)).parent, ldap.url.split(",")[-1])
        yield box


@pytest.mark.usefixtures("slapd")
def test_an_ldap_user_logs_in_with_the_role_of_a_group(lab: RunningLab, sdk: Any) -> None:
    domain = sdk.identity.find_domain("staff")
    (group,) = sdk.identity.groups(domain_id=domain.id, name=GROUP)
    project = sdk.identity.create_project(name="engines", domain_id=domain.id)
    try:
        sdk.identity.assign_project_role_to_group(project, group, sdk.identity.find_role("member"))
        status, token = log_in(lab, "staff", USER, USER_PASSWORD, project.id)
        assert status == 201
        assert "member" in {role["name"] for role in token["roles"]}
        assert log_in(lab, "staff", USER, "wrong")[0] == 401
    finally:
        sdk.identity.delete_project(project)


def test_a_hung_ldap_server_holds_a_thread_only_briefly(lab: RunningLab, slapd: Sandbox) -> None:
    ldap_server.signal(slapd, "STOP")
    try:
        for _ in range(4):
            began = time.monotonic()
            assert log_in(lab, "staff", USER, USER_PASSWORD)[0] != 201
            assert time.monotonic() - began < 20
        assert log_in(lab, "Default", "admin", lab.state.vault().password("admin"))[0] == 201
    finally:
        ldap_server.signal(slapd, "CONT")
    wait_until(lambda: log_in(lab, "staff", USER, USER_PASSWORD)[0] == 201, "LDAP logins to work again", timeout=30)


def test_lockout_in_an_sql_domain(lab: RunningLab, sdk: Any) -> None:
    lockout = options(lab).lockout
    assert lockout
    user = sdk.identity.create_user(name="bob", password="right", domain_id=sdk.identity.find_domain("partners").id)
    try:
        assert log_in(lab, "partners", "bob", "right")[0] == 201
        for password in ["wrong"] * lockout.attempts + ["right"]:
            assert log_in(lab, "partners", "bob", password)[0] == 401
        wait_until(
            lambda: log_in(lab, "partners", "bob", "right")[0] == 201, "the lockout to end", lockout.seconds + 30
        )
    finally:
        sdk.identity.delete_user(user)


@pytest.mark.parametrize(("name", "secret"), [("admin", "admin"), ("nova", account("nova"))])
def test_the_clouds_own_users_are_never_locked_out(lab: RunningLab, name: str, secret: str) -> None:
    lockout = options(lab).lockout
    assert lockout
    for _ in range(lockout.attempts + 1):
        assert log_in(lab, "Default", name, "wrong")[0] == 401
    assert log_in(lab, "Default", name, lab.state.vault().password(secret))[0] == 201
