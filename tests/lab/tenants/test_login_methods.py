"""Each of Keystone's login methods works, or is refused. test_mfa.py has TOTP, test_s3.py S3 keys, test_sso.py OIDC."""

import base64
import hmac
import secrets
import time
from urllib.parse import parse_qsl, quote

import pytest
import requests

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

PASSWORD = secrets.token_hex()


class Member:
    """A member of a new project, at the public endpoint."""

    def __init__(self, lab, user, project):
        self.lab, self.user, self.project, self.url = lab, user, project, lab.cloud.public_url("keystone")
        login = self.log_in(
            "password", {"user": {"id": user.id, "password": PASSWORD}}, {"project": {"id": project.id}}
        )
        self.token = login.headers["X-Subject-Token"]

    def send(self, method, url, headers, **more):
        ca = str(self.lab.state.vault().ca_file)
        return requests.request(method, url, headers=headers, verify=ca, timeout=120, **more)

    def call(self, method, path, body):
        response = self.send(method, self.url + path, {"X-Auth-Token": self.token}, json=body)
        assert response.ok, response.text
        return response.json()

    def log_in(self, method, payload, scope=None, headers=None):
        auth = {"identity": {"methods": [method], method: payload}, **({"scope": scope} if scope else {})}
        return self.send("POST", f"{self.url}/auth/tokens", headers, json={"auth": auth})


@pytest.fixture
def member(lab, sdk):
    name, identity = f"login-{secrets.token_hex(4)}", sdk.identity
    project = identity.create_project(name=name, domain_id="default")
    user = identity.create_user(name=name, domain_id="default", password=PASSWORD)
    try:
        identity.assign_project_role_to_user(project, user, identity.find_role("member"))
        yield Member(lab, user, project)
    finally:
        identity.delete_user(user)
        identity.delete_project(project)


def roles(login):
    assert login.status_code == 201, login.text
    return {role["name"] for role in login.json()["token"]["roles"]}


def oauth1(url, consumer, token_secret="", **more):
    """The signed header of a POST, by RFC 5849."""
    fields = {"consumer_key": consumer["id"], "nonce": secrets.token_hex(12), "timestamp": int(time.time()), **more}
    fields = {f"oauth_{key}": value for key, value in {**fields, "signature_method": "HMAC-SHA1"}.items()}
    query = "&".join(f"{key}={value}" for key, value in sorted(fields.items()))
    text = "&".join(quote(each, safe="") for each in ("POST", url, query))
    signature = hmac.digest(f"{consumer['secret']}&{token_secret}".encode(), text.encode(), "sha1")
    fields["oauth_signature"] = quote(base64.b64encode(signature), safe="")
    return {"Authorization": "OAuth " + ", ".join(f'{key}="{value}"' for key, value in fields.items())}


def delegate_by_oauth1(sdk, member, consumer):
    """Only an administrator may authorize a consumer."""
    url = f"{member.url}/OS-OAUTH1/request_token"
    headers = {**oauth1(url, consumer, callback="oob"), "Requested-Project-Id": sdk.current_project_id}
    first = dict(parse_qsl(member.send("POST", url, headers).text))
    path, body = f"/OS-OAUTH1/authorize/{first['oauth_token']}", {"roles": [{"name": "reader"}]}
    assert member.send("PUT", member.url + path, {"X-Auth-Token": member.token}, json=body).status_code == 403
    granted = sdk.identity.put(path, json=body).json()
    url, verifier = f"{member.url}/OS-OAUTH1/access_token", granted["token"]["oauth_verifier"]
    headers = oauth1(url, consumer, first["oauth_token_secret"], token=first["oauth_token"], verifier=verifier)
    second = dict(parse_qsl(member.send("POST", url, headers).text))
    headers = oauth1(f"{member.url}/auth/tokens", consumer, second["oauth_token_secret"], token=second["oauth_token"])
    return member.log_in("oauth1", {}, headers=headers)


def test_each_way_to_delegate_gives_fewer_rights(lab, sdk, member):
    assert "member" in roles(member.log_in("token", {"id": member.token}, {"project": {"id": member.project.id}}))

    rule = {"service": "compute", "method": "GET", "path": "/v2.1/flavors"}
    body = {"application_credential": {"name": "flavors", "roles": [{"name": "reader"}], "access_rules": [rule]}}
    made = member.call("POST", f"/users/{member.user.id}/application_credentials", body)["application_credential"]
    login = member.log_in("application_credential", {"id": made["id"], "secret": made["secret"]})
    assert roles(login) == {"reader"}
    grant = {"data": {"grant_type": "client_credentials"}, "auth": (made["id"], made["secret"])}
    oauth2 = member.send("POST", f"{member.url}/OS-OAUTH2/token", {}, **grant).json()["access_token"]
    nova = lab.cloud.public_url("nova").removesuffix("/v2.1")
    for token in (login.headers["X-Subject-Token"], oauth2):
        answers = [member.send("GET", f"{nova}/v2.1/{it}", {"X-Auth-Token": token}) for it in ("flavors", "servers")]
        assert [each.status_code for each in answers] == [200, 401]

    users = {"trustor_user_id": member.user.id, "trustee_user_id": sdk.current_user_id, "impersonation": False}
    body = {"trust": {**users, "project_id": member.project.id, "roles": [{"name": "reader"}]}}
    scope = {"OS-TRUST:trust": {"id": member.call("POST", "/OS-TRUST/trusts", body)["trust"]["id"]}}
    assert roles(member.log_in("token", {"id": sdk.auth_token}, scope)) == {"reader"}

    consumer = sdk.identity.post("/OS-OAUTH1/consumers", json={"consumer": {}}).json()["consumer"]
    try:
        assert roles(delegate_by_oauth1(sdk, member, consumer)) == {"reader"}
    finally:
        sdk.identity.delete(f"/OS-OAUTH1/consumers/{consumer['id']}")


def test_methods_that_need_a_web_server_module_are_refused_whatever_the_headers(sdk, member):
    name, identity = member.user.name, sdk.identity
    provider, mapping = f"/OS-FEDERATION/identity_providers/{name}", f"/OS-FEDERATION/mappings/{name}"
    rule = {"remote": [{"type": "HTTP_REMOTE_USER"}], "local": [{"user": {"name": "{0}"}}]}
    try:
        assert identity.put(provider, json={"identity_provider": {"enabled": True, "domain_id": "default"}}).ok
        assert identity.put(mapping, json={"mapping": {"rules": [rule]}}).ok
        for method in ("external", "kerberos", "mapped", "saml2", "x509"):
            assert identity.put(f"{provider}/protocols/{method}", json={"protocol": {"mapping_id": name}}).ok
            payload = {"identity_provider": name, "protocol": method}
            assert member.log_in(method, payload, headers={"Remote-User": name}).status_code == 401
    finally:
        identity.delete(provider)
        identity.delete(mapping)


def test_an_mfa_rule_with_an_unknown_method_is_refused(sdk, member):
    def options(method):
        return {"options": {"multi_factor_auth_rules": [["password", method]]}}

    path = f"/users/{member.user.id}"
    refused = sdk.identity.patch(path, json={"user": options("topt")})
    assert (refused.status_code, "topt" in refused.text) == (400, True)
    assert sdk.identity.post("/users", json={"user": {"name": "misspelt", **options("topt")}}).status_code == 400
    assert sdk.identity.patch(path, json={"user": options("totp")}).ok
