"""Access that was taken away ends within a minute, and a storage host gets no administrator's login from an S3 key."""

import hashlib
import hmac
import json
import secrets
import time
from base64 import b64encode
from contextlib import ExitStack, closing
from urllib.parse import quote, urlsplit

import pytest
from botocore.exceptions import ClientError
from running_lab import wait_until

from fournines.clients.verify.client import clients
from fournines.clients.verify.s3 import s3

pytestmark = pytest.mark.lab

LIMIT_S = 60
TRIES = 4
"""Requests that reach each of the three servers behind the VIP."""


@pytest.fixture
def admin(built_lab):
    with closing(clients(built_lab.cloud, built_lab.state.vault(), time.monotonic() + 900, 60)()) as client:
        yield client


def log_in(admin, identity, **scope):
    body = {"auth": {"identity": {"methods": [*identity], **identity}, **scope}}
    answer = admin.http.post(f"{admin.cloud.url('keystone')}/auth/tokens", json=body)
    assert answer.status_code == 201, answer.text
    return answer.headers["X-Subject-Token"]


def radosgw_admin(lab, *words):
    gateway = 'c=/etc/ceph/radosgw.conf; n=$(sed -n "s/^\\[\\(client.rgw.*\\)\\]/\\1/p" $c)'
    return lab.on("s1", "sh", "-c", f'{gateway}; radosgw-admin -c $c -n $n --admin_socket= "$@"', "-", *words)


class Customer:
    """A user with a project in a domain of their own, a token and an S3 key."""

    def __init__(self, lab, admin, cleanups, role="member"):
        self.admin = admin
        identity = admin.sdk.identity
        name = f"revoked-{secrets.token_hex(4)}"
        self.domain = identity.create_domain(name=name).id
        cleanups.callback(identity.delete_domain, self.domain)
        cleanups.callback(identity.update_domain, self.domain, is_enabled=False)
        self.project = identity.create_project(name=name, domain_id=self.domain).id
        self.user = identity.create_user(name=name, domain_id=self.domain, password=name).id
        self.role = identity.find_role(role).id
        identity.assign_project_role_to_user(self.project, self.user, self.role)
        password = {"password": {"user": {"id": self.user, "password": name}}}
        self.token = log_in(admin, password, scope={"project": {"id": self.project}})
        self.key = {"access": name, "secret": secrets.token_hex()}
        owner = {"user_id": self.user, "project_id": self.project}
        self.credential = identity.create_credential(type="ec2", blob=json.dumps(self.key), **owner).id
        self.s3 = s3(admin, "radosgw", name, self.key["secret"])
        self.swift = admin.cloud.url("radosgw") % {"project_id": self.project}
        self.uid = f"--uid={self.project}${self.project}"
        self.s3.list_buckets()
        cleanups.callback(radosgw_admin, lab, "user", "rm", self.uid, "--purge-data")

    def call(self, method, url, headers=(), **more):
        return self.admin.http.request(method, url, headers={"X-Auth-Token": self.token, **dict(headers)}, **more)

    def _status(self, api):
        if api != "s3":
            url = self.swift if api == "swift" else f"{self.admin.cloud.url('nova')}/servers"
            return self.call("GET", url).status_code
        try:
            return self.s3.list_buckets()["ResponseMetadata"]["HTTPStatusCode"]
        except ClientError as error:
            return error.response["ResponseMetadata"]["HTTPStatusCode"]

    def served_by(self):
        statuses = {(api, self._status(api)) for api in ("nova", "swift", "s3") for _ in range(TRIES)}
        assert {status for _, status in statuses} <= {200, 204, 401, 403}, statuses
        return {api for api, status in statuses if status < 300}

    def publish(self):
        """URLs of an object that need no login: by an ACL, a bucket policy, a TempURL and a presigned URL."""
        self.s3.create_bucket(Bucket="shop")
        for key in ("acl", "policy", "private"):
            self.s3.put_object(Bucket="shop", Key=key, Body=b"x", ACL="public-read" if key == "acl" else "private")
        allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::shop/policy"}
        self.s3.put_bucket_policy(Bucket="shop", Policy=json.dumps({"Version": "2012-10-17", "Statement": [allow]}))
        assert self.call("POST", self.swift, {"X-Account-Meta-Temp-URL-Key": "key"}).ok
        private = f"{self.swift}/shop/private"
        expires = int(time.time()) + 3600
        signature = hmac.new(b"key", f"GET\n{expires}\n{urlsplit(private).path}".encode(), "sha256").hexdigest()
        return [
            *(f"{self.s3.meta.endpoint_url}/{self.project}:shop/{key}" for key in ("acl", "policy")),
            f"{private}?temp_url_sig={signature}&temp_url_expires={expires}",
            self.s3.generate_presigned_url("get_object", {"Bucket": "shop", "Key": "private"}),
        ]


@pytest.fixture
def new_customer(built_lab, admin):
    with ExitStack() as cleanups:
        yield lambda **more: Customer(built_lab, admin, cleanups, **more)


def test_every_kind_of_revocation_reaches_nova_swift_and_s3_within_a_minute(admin, new_customer):
    identity = admin.sdk.identity
    revocations = {
        "user disabled": lambda it: identity.update_user(it.user, is_enabled=False),
        "user deleted": lambda it: identity.delete_user(it.user),
        "project disabled": lambda it: identity.update_project(it.project, is_enabled=False),
        "project deleted": lambda it: identity.delete_project(it.project),
        "domain disabled": lambda it: identity.update_domain(it.domain, is_enabled=False),
        "role removed": lambda it: identity.unassign_project_role_from_user(it.project, it.user, it.role),
        "token revoked": lambda it: identity.delete("/auth/tokens", headers={"X-Subject-Token": it.token}),
        "key deleted": lambda it: identity.delete_credential(it.credential),
        "credential deleted": lambda it: identity.delete_application_credential(it.user, application["id"]),
    }
    customers = {kind: new_customer() for kind in revocations}
    robot = customers["credential deleted"]
    url = f"{admin.cloud.url('keystone')}/users/{robot.user}/application_credentials"
    application = robot.call("POST", url, json={"application_credential": {"name": "a"}}).json()[
        "application_credential"
    ]
    robot.token = log_in(admin, {"application_credential": {key: application[key] for key in ("id", "secret")}})
    due = {}
    for kind, customer in customers.items():
        assert customer.served_by() == {"nova", "swift", "s3"}, kind
        revocations[kind](customer)
        due[kind] = time.monotonic() + LIMIT_S
    served = {}
    for kind, customer in customers.items():
        time.sleep(max(0, due[kind] - 5 - time.monotonic()))
        served[kind] = customer.served_by()
    untouched = {"token revoked": {"s3"}, "key deleted": {"nova", "swift"}, "credential deleted": {"s3"}}
    assert served == {kind: untouched.get(kind, set()) for kind in revocations}


def test_public_objects_follow_their_project_but_an_operators_suspension_stays(built_lab, admin, new_customer):
    def statuses(*customers):
        return {admin.http.get(url).status_code for each in customers for url in urls[each] for _ in range(TRIES)}

    identity = admin.sdk.identity
    disabled, deleted, before, after = everyone = [new_customer() for _ in range(4)]
    urls = {each: each.publish() for each in everyone}
    assert statuses(*everyone) == {200}
    radosgw_admin(built_lab, "user", "suspend", before.uid)
    identity.delete_project(deleted.project)
    for each in (disabled, before, after):
        identity.update_project(each.project, is_enabled=False)
    wait_until(lambda: statuses(*everyone) <= {401, 403}, "the objects to be refused", LIMIT_S, 5)

    radosgw_admin(built_lab, "user", "suspend", after.uid)
    for each in (before, after, disabled):
        identity.update_project(each.project, is_enabled=True)
    wait_until(lambda: statuses(disabled) == {200}, "the objects to be served again", LIMIT_S, 5)
    time.sleep(10)
    assert statuses(deleted, before, after) <= {401, 403}
    kept = json.loads(radosgw_admin(built_lab, "bucket", "list", f"--bucket={deleted.project}/shop"))
    assert sorted(each["name"] for each in kept) == ["acl", "policy", "private"]


def test_an_s3_key_is_no_login_for_a_storage_host_and_no_administrators_login_for_heat(built_lab, admin, new_customer):
    def ec2_login(token, customer):
        """The status of a request that is signed with the customer's key, in AWS's signature version 2."""
        params = {"SignatureMethod": "HmacSHA256", "SignatureVersion": "2"}
        text = "GET\nhost\n/\n" + "&".join(f"{key}={quote(value)}" for key, value in params.items())
        signature = b64encode(hmac.digest(customer.key["secret"].encode(), text.encode(), hashlib.sha256)).decode()
        signed = {"host": "host", "verb": "GET", "path": "/", "params": params, "signature": signature}
        body = {"credentials": {"access": customer.key["access"], **signed}}
        url = f"{admin.cloud.url('keystone')}/ec2tokens"
        return admin.http.post(url, json=body, headers={"X-Auth-Token": token}).status_code

    lines = built_lab.on("s1", "grep", "^rgw_keystone_admin", "/etc/ceph/radosgw.conf").splitlines()
    config = dict(line.removeprefix("rgw_keystone_admin_").split(" = ") for line in lines)
    domain = {"id": "default"}
    user = {"name": config["user"], "domain": domain, "password": built_lab.on("s1", "cat", config["password_path"])}
    gateway = log_in(admin, {"password": {"user": user}}, scope={"project": {"name": "service", "domain": domain}})
    member = new_customer()
    administrator = new_customer(role="admin")
    assert [ec2_login(gateway, each) for each in (member, administrator)] == [403, 403]
    # Heat's service user is an administrator too.
    assert [ec2_login(admin.sdk.auth_token, each) for each in (member, administrator)] == [200, 401]


def test_nines_has_left_the_administrator_no_s3_key(admin):
    keys = admin.sdk.identity.credentials(type="ec2", user_id=admin.sdk.current_user_id)
    assert [access for key in keys if "nines-" in (access := json.loads(key.blob)["access"])] == []
    with admin.as_member() as member:
        assert set(member.sdk.session.auth.get_access(member.sdk.session).role_names) == {"member", "reader"}
