"""`nines secrets rotate fernet admin`, with a kill. The tests run in order."""

from contextlib import closing

import pytest
import requests
from everyday_support import connect
from kills import kill_at_random
from running_lab import wait_until

from fournines.clients.verify.client import clients

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


def ask(lab, method, **more):
    url = f"{lab.cloud.url('keystone')}/auth/tokens"
    return requests.request(method, url, verify=lab.state.vault().ca_file, timeout=60, **more)


def admin_login(lab, password):
    user = {"name": "admin", "domain": {"id": "default"}, "password": password}
    return ask(lab, "POST", json={"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}})


def accepted(lab, token):
    return ask(lab, "GET", headers={"X-Auth-Token": token, "X-Subject-Token": token}).status_code == 200


def empty_caches(lab):
    """So that Keystone has to decrypt a token."""
    for host in lab.cloud.having("control"):
        lab.on(host.name, "systemctl", "restart", "memcached")


@pytest.fixture(scope="module")
def member(built_lab):
    with closing(connect(built_lab.json("project", "add", "tenant")["clouds_yaml"], "tenant")) as sdk:
        yield sdk


@pytest.fixture(scope="module")
def old_token(member):
    return member.auth_token


def test_no_request_fails_and_only_the_administrators_tokens_end(built_lab, old_token):
    lab, old = built_lab, built_lab.state.vault().password("admin")
    admin_token = admin_login(lab, old).headers["X-Subject-Token"]
    kill_at_random(lab, 15, "secrets", "rotate", "fernet", "admin", after=["2/3"])
    assert lab.state.vault().password("admin") != old
    assert admin_login(lab, old).status_code == 201, "killed between the vault's change and Keystone's"
    with closing(clients(lab.cloud, lab.state.vault(), float("inf"))()) as at:
        assert at.sdk.auth_token

    done = lab.json("secrets", "rotate", timeout=1500)
    print(done)
    assert (done["phase"], done["requests"]["error"]) == (None, 0)
    assert done["requests"]["ok"] > 30
    assert all((done["rotated"]["fernet"], done["rotated"]["admin"], done["old_tokens_until"]))
    empty_caches(lab)
    assert (accepted(lab, old_token), accepted(lab, admin_token)) == (True, False)
    assert admin_login(lab, old).status_code == 401
    with closing(connect(lab.state.clouds_yaml, lab.cloud.name)) as admin:
        assert accepted(lab, admin.auth_token)


def test_retiring_ends_only_the_tokens_of_the_old_secret(built_lab, member, old_token):
    lab = built_lab
    member.session.invalidate()
    new_token = member.auth_token
    done = lab.json("secrets", "retire", "fernet", "--yes", timeout=1500)
    print(done)
    assert (done["old_tokens_until"], done["requests"]["error"]) == (None, 0)
    wait_until(lambda: not accepted(lab, old_token), "the old token to leave Keystone's cache", 65, 2)
    empty_caches(lab)
    assert accepted(lab, new_token)
    assert member.object_store.head("/").status_code in (200, 204)


def test_apply_corrects_a_database_with_another_password(built_lab):
    """As after the restore of an older backup."""
    lab = built_lab
    with closing(connect(lab.state.clouds_yaml, lab.cloud.name)) as admin:
        admin.identity.update_user(admin.current_user_id, password="that of a backup")
    assert [each["name"] for each in lab.json("apply", timeout=900)["steps"]] == ["set the admin user's password"]
    assert admin_login(lab, lab.state.vault().password("admin")).status_code == 201
