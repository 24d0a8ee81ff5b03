"""The advisories that Debian has not fixed: bad input is refused at once, and good input still works."""

from __future__ import annotations

import hmac
import secrets
import time
from collections.abc import Generator
from contextlib import ExitStack
from typing import Any

import pytest
import requests
from openstack.config import OpenStackConfig
from openstack.connection import Connection
from running_lab import RunningLab

pytestmark = pytest.mark.lab

JSON_PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
MESSAGES = {"OpenStack-API-Version": "volume 3.5"}


@pytest.fixture(scope="module")
def admin(built_lab: RunningLab) -> Generator[Any]:
    files = OpenStackConfig(config_files=[str(built_lab.state.clouds_yaml)], load_envvars=False)
    with Connection(config=files.get_one(cloud=built_lab.cloud.name)) as connection:
        yield connection


@pytest.fixture(scope="module")
def members(admin: Any) -> Generator[list[Any]]:
    """Clients of two new projects."""
    found = []
    with ExitStack() as cleanup:
        for _ in range(2):
            name = f"advisory-{secrets.token_hex(4)}"
            password = secrets.token_hex()
            project = admin.identity.create_project(name=name, domain_id="default")
            cleanup.callback(admin.identity.delete_project, project)
            user = admin.identity.create_user(name=name, domain_id="default", password=password)
            cleanup.callback(admin.identity.delete_user, user)
            admin.identity.assign_project_role_to_user(project, user, admin.identity.find_role("member"))
            found.append(cleanup.enter_context(admin.connect_as(username=name, password=password, project_name=name)))
        yield found


@pytest.fixture
def http(built_lab: RunningLab) -> Generator[requests.Session]:
    with requests.Session() as session:
        session.trust_env = False
        session.verify = str(built_lab.state.vault().ca_file)
        yield session


@pytest.mark.parametrize(
    ("service", "path"), [("image", "/v2/images"), ("identity", "/v3/regions"), ("compute", "/v2.1/flavors")]
)
def test_an_access_rule_is_no_regular_expression(members: Any, http: requests.Session, service: str, path: str) -> None:
    member = members[0]
    root = "/".join(member.endpoint_for(service).split("/")[:3])

    def status(rule: str, requested: str) -> int:
        rules = [{"service": service, "method": "GET", "path": rule}]
        made = member.identity.create_application_credential(
            member.current_user_id, secrets.token_hex(4), access_rules=rules
        )
        login = {
            "methods": ["application_credential"],
            "application_credential": {"id": made.id, "secret": made.secret},
        }
        keystone = member.endpoint_for("identity").rstrip("/")
        token = http.post(f"{keystone}/auth/tokens", json={"auth": {"identity": login}}, timeout=60)
        headers = {"X-Auth-Token": token.headers["X-Subject-Token"]}
        return http.get(root + requested, headers=headers, timeout=60).status_code

    assert status("/*/{collection}", path) == 200
    # Without the patch this fails, before the next request could hang the API.
    assert status("/.+", path) == 401
    assert status("/" + "**" * 40 + "!", f"{path}/{'a' * 60}") == 401


def test_only_an_administrator_changes_whose_image_it_is(admin: Any, members: Any) -> None:
    member, other = members
    with ExitStack() as cleanup:
        ids = [member.image.post("/images", json={"name": "owned"}).json()["id"] for _ in range(2)]
        for each in ids:
            cleanup.callback(admin.image.delete_image, each)

        def patch(client: Any, operation: str, name: str, value: object) -> int:
            change = {"op": operation, "path": f"/{name}", "value": value}
            return client.image.patch(f"/images/{ids[0]}", json=[change], headers=JSON_PATCH).status_code

        assert patch(member, "add", "purpose", "test") == 200
        assert patch(member, "add", "owner", member.current_project_id) == 200
        for operation in ("add", "replace"):
            assert patch(member, operation, "owner", other.current_project_id) == 403
            assert patch(member, operation, "owner", None) == 403
            assert patch(member, operation, "image_id", ids[1]) == 403
        for owner in (None, other.current_project_id):
            assert member.image.post("/images", json={"owner": owner}).status_code == 403
        assert admin.image.get_image(ids[0]).owner == member.current_project_id
        assert patch(admin, "add", "owner", other.current_project_id) == 200
        assert admin.image.get_image(ids[0]).owner == other.current_project_id


def test_a_member_still_uploads_a_volume_as_an_image(members: Any) -> None:
    member = members[0]
    with ExitStack() as cleanup:
        volume = member.block_storage.create_volume(size=1)
        cleanup.callback(member.block_storage.wait_for_delete, volume, interval=1)
        cleanup.callback(member.block_storage.delete_volume, volume)
        member.block_storage.wait_for_status(volume, "available", interval=1, wait=120)
        action = {"os-volume_upload_image": {"image_name": "uploaded"}}
        started = member.block_storage.post(f"/volumes/{volume.id}/action", json=action).json()
        image = member.image.get_image(started["os-volume_upload_image"]["image_id"])
        cleanup.callback(member.image.delete_image, image)
        assert member.image.wait_for_status(image, "active", interval=2, wait=300).owner == member.current_project_id
        member.block_storage.wait_for_status(member.block_storage.get_volume(volume), "available", interval=1, wait=60)


def test_a_project_lists_only_its_own_volume_messages(admin: Any, members: Any) -> None:
    member, other = members

    def about(client: Any, query: str = "") -> set[str]:
        listed = client.block_storage.get(f"/messages{query}", headers=MESSAGES).json()["messages"]
        return {each["resource_uuid"] for each in listed}

    with ExitStack() as cleanup:
        name = f"advisory-{secrets.token_hex(4)}"
        kind = admin.block_storage.create_type(name=name, extra_specs={"volume_backend_name": name})
        cleanup.callback(admin.block_storage.delete_type, kind)
        volume = member.block_storage.create_volume(size=1, volume_type=name)
        cleanup.callback(member.block_storage.wait_for_delete, volume, interval=1)
        cleanup.callback(member.block_storage.delete_volume, volume)
        member.block_storage.wait_for_status(volume, "error", failures=["available"], interval=1, wait=120)
        assert about(member) == {volume.id}
        assert volume.id in about(admin)
        assert about(other) == set()
        assert about(other, f"?project_id={member.current_project_id}") == set()


@pytest.mark.parametrize(
    ("header", "more", "body"),
    [
        ("X-Copy-From", "", b""),
        ("X-Amz-Copy-Source", "", b""),
        ("X-Other", "multipart-manifest=put", b'[{"path": "/box/private"}]'),
        ("X-Other", "a=%00&multipart%2Dmanifest=put", b'[{"path": "/box/private"}]'),
        ("X-Other", "extract-archive=tar", bytes(1024)),
    ],
    ids=["swift", "s3", "manifest", "encoded", "archive"],
)
def test_a_temporary_url_reaches_only_its_object(
    members: Any, http: requests.Session, header: str, more: str, body: bytes
) -> None:
    swift = members[0].object_store
    key = secrets.token_hex()
    with ExitStack() as cleanup:
        assert swift.put("/box").ok
        for path in ("/box", "/box/private", "/box/upload"):
            cleanup.callback(swift.delete, path)
        assert swift.put("/box/private", data=b"private").ok
        assert swift.post("", headers={"X-Account-Meta-Temp-URL-Key": key}).ok
        url = f"{swift.get_endpoint()}/box/upload"
        expires = int(time.time()) + 600
        signed = f"PUT\n{expires}\n/{url.split('/', 3)[3]}"
        query = {
            "temp_url_sig": hmac.new(key.encode(), signed.encode(), "sha1").hexdigest(),
            "temp_url_expires": expires,
        }
        assert http.put(url, params=query, data=b"upload", timeout=60).status_code == 201
        copied = http.put(f"{url}?{more}", body, params=query, headers={header: "/box/private"}, timeout=60)
        assert (copied.status_code, swift.get("/box/upload").content) == (403, b"upload")
        manifest = [{"path": "/box/private"}]
        assert swift.put("/box/upload?multipart-manifest=put", json=manifest).status_code == 201
        assert swift.put("/box/upload", headers={"X-Copy-From": "/box/private"}).status_code == 201
        assert swift.get("/box/upload").content == b"private"
