"""Single sign-on against Debian's Glewlwyd, in a browser and on the command line. The tests run in this order."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import oidc_provider
import pytest
import requests
from horizon_support import browser, loads, log_in
from image_sandbox import sandbox
from oidc_provider import CLIENT, CLIENT_SECRET, ISSUERS, OTHER_CLIENT, PASSWORD, SCOPE, Glewlwyd
from openstack.config import OpenStackConfig
from openstack.connection import Connection
from playwright.sync_api import Page, expect
from running_lab import RunningLab, wait_until

from fournines.hosts.lab.machine import Machine
from fournines.services.openstack.oidc.federation import bearer_path, browser_path

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

LABEL = "Example & Co"
GROUPS = (
    "{engineers: [{project: engines}], auditors: [{project: engines, roles: [reader]}],"
    " 'R&D {0}': [{project: sso-research, domain: Default}]}"
)


@dataclass
class Site:
    """The lab with the providers `corp`, which has groups, and `partner`, which has none."""

    original: RunningLab
    idp: Glewlwyd
    lab: RunningLab

    def apply(self, **providers: str) -> None:
        """`providers`: name -> its further keys. Without any, the service leaves the file."""
        lines = "".join(f"      {name}: {{{self.idp.keys(name)}, {more}}}\n" for name, more in providers.items())
        file = self.original.file
        if providers:
            file = self.original.edited_file(self.idp.folder, services=f"  oidc:\n    providers:\n{lines}")
        self.lab = RunningLab(file)
        self.lab.nines("apply", timeout=1500)

    @property
    def keystone(self) -> str:
        return self.lab.cloud.public_url("keystone").removesuffix("/v3")

    @property
    def horizon(self) -> str:
        return self.lab.cloud.public_url("horizon").removesuffix(":443")

    def identity(self) -> Any:
        """Keystone as the administrator. The fixture `sdk` would repair the lab from its original file."""
        files = OpenStackConfig(config_files=[str(self.lab.state.clouds_yaml)], load_envvars=False)
        return Connection(config=files.get_one(cloud=self.lab.cloud.name)).identity

    def request(self, method: str, path: str, **more: Any) -> requests.Response:
        ca = str(self.lab.state.vault().ca_file)
        return requests.request(method, self.keystone + path, verify=ca, timeout=90, allow_redirects=False, **more)

    def exchange(self, token: str, provider: str = "corp", **headers: str) -> requests.Response:
        """Asks for a Keystone token with the provider's."""
        return self.request("POST", bearer_path(provider), headers={"Authorization": f"Bearer {token}", **headers})

    def unscoped(self, user: str, provider: str = "corp") -> requests.Response:
        return self.exchange(self.idp.tokens(provider, user)["id_token"], provider)

    def scoped(self, user: str, project: str, domain: str = "corp") -> requests.Response:
        identity = {"methods": ["token"], "token": {"id": self.unscoped(user).headers["X-Subject-Token"]}}
        scope = {"project": {"name": project, "domain": {"name": domain}}}
        return self.request("POST", "/v3/auth/tokens", json={"auth": {"identity": identity, "scope": scope}})

    def roles(self, user: str, project: str, domain: str = "corp") -> set[str]:
        response = self.scoped(user, project, domain)
        assert response.status_code in (201, 401), response.text
        return {role["name"] for role in response.json()["token"]["roles"]} if response.ok else set()

    @contextmanager
    def at_the_provider(self, home: Path, user: str) -> Generator[Page]:
        """A browser that has come from Horizon and logged in to the provider, and has not yet returned."""
        with browser(home, self.lab.state.vault().ca_file, self.idp.ca_file) as page:
            assert not loads(page, f"{self.horizon}/auth/login/", timeout=180)
            page.select_option("#id_auth_type", label=LABEL)
            page.click("#loginBtn")
            oidc_provider.log_in(page, user)
            yield page


@pytest.fixture(scope="module")
def site(built_lab: RunningLab, tmp_path_factory: pytest.TempPathFactory) -> Generator[Site]:
    cloud = built_lab.cloud
    definition = Machine.of(built_lab.state, cloud.hosts[0].name).definition()
    assert definition
    image, keystone = Path(definition.lower[-1]), cloud.public_url("keystone").removesuffix("/v3")
    this_machine = str(cloud.networks["management"].gateway)
    redirect_uris = [f"{keystone}{browser_path(name)}redirect_uri" for name in ISSUERS]
    with sandbox(tmp_path_factory.mktemp("glewlwyd"), image) as box:
        idp = oidc_provider.start(box, image, tmp_path_factory.mktemp("provider"), this_machine, redirect_uris)
        site = Site(built_lab, idp, built_lab)
        try:
            site.apply(corp=f"label: '{LABEL}', groups: {GROUPS}", partner="")
            yield site
        finally:
            if site.lab.file != built_lab.file:
                site.apply()


def return_to_horizon(page: Page, user: str) -> None:
    page.get_by_role("button", name="Continue").click()
    expect(page.locator(".user-menu .user-name")).to_have_text(user)


def test_a_browser_logs_in_at_the_provider_and_gets_its_groups_project(site: Site, tmp_path: Path) -> None:
    with site.at_the_provider(tmp_path, "ada") as page:
        # The login's state is only in the browser.
        for host in site.lab.cloud.having("control"):
            site.lab.on(host.name, "systemctl", "restart", "keystone-oidc.service")
        wait_until(lambda: site.unscoped("ada").ok, "HAProxy to find Apache again", interval=1)
        return_to_horizon(page, "ada")
        assert loads(page, f"{site.horizon}/project/api_access/", timeout=180)
        expect(page.locator(".context-project")).to_contain_text("engines")
        expect(page.locator(".context-domain")).to_contain_text("corp")
        expect(page.locator("#sidebar a[href^='/admin/']")).to_have_count(0)
        expect(page.locator(".alert-danger")).to_have_count(0)


def test_the_command_line_client_logs_in(site: Site, tmp_path: Path) -> None:
    (tmp_path / "ca.pem").write_text(site.lab.state.vault().ca_file.read_text() + site.idp.ca_file.read_text())
    auth = {
        "auth_url": f"{site.keystone}/v3",
        "identity_provider": "corp",
        "protocol": "openid",
        "project_name": "engines",
        "project_domain_name": "corp",
    }
    password = {
        # Glewlwyd's discovery document omits the password grant.
        "access_token_endpoint": f"{site.idp.issuer('corp')}/token",
        "client_id": CLIENT,
        "client_secret": CLIENT_SECRET,
        "openid_scope": SCOPE,
        "username": "ada",
        "password": PASSWORD,
    }
    token = {"access_token": site.idp.tokens("corp", "ada")["access_token"]}
    clouds = {
        kind: {"auth_type": kind, "auth": auth | more, "cacert": str(tmp_path / "ca.pem")}
        for kind, more in (("v3oidcpassword", password), ("v3oidcaccesstoken", token))
    }
    (tmp_path / "clouds.yaml").write_text(json.dumps({"clouds": clouds}))

    def openstack(kind: str, *words: str) -> Any:
        argv = [Path(sys.executable).with_name("openstack"), "--os-cloud", kind, *words, "-f", "json"]
        return json.loads(subprocess.check_output(argv, cwd=tmp_path, env={"HOME": str(tmp_path)}, timeout=300))

    assert openstack("v3oidcpassword", "volume", "list") == []
    assert [each["Name"] for each in openstack("v3oidcaccesstoken", "federation", "project", "list")] == ["engines"]


def test_groups_decide_who_logs_in_and_with_which_roles(site: Site) -> None:
    assert site.roles("ada", "engines") == {"member", "reader"}
    assert site.roles("ada", "sso-research", "Default") == set()
    assert site.roles("zoë", "engines") == {"reader"}
    assert site.roles("zoë", "sso-research", "Default") == {"member", "reader"}
    assert site.unscoped("zoë").json()["token"]["user"]["name"] == "zoë"
    assert site.unscoped("eve").status_code == 401
    user = site.unscoped("eve", "partner").json()["token"]["user"]
    assert (user["domain"]["name"], user["OS-FEDERATION"]["groups"]) == ("partner", [])


def test_a_disabled_user_is_locked_out(site: Site) -> None:
    identity, login = site.identity(), site.unscoped("eve", "partner")
    user, headers = login.json()["token"]["user"]["id"], {"X-Auth-Token": login.headers["X-Subject-Token"]}
    identity.update_user(user, is_enabled=False)
    try:
        assert site.unscoped("eve", "partner").status_code == 401
        assert site.request("GET", "/v3/auth/projects", headers=headers).status_code == 401
    finally:
        identity.update_user(user, is_enabled=True)
    assert site.unscoped("eve", "partner").status_code == 201


def test_a_federated_user_creates_an_application_credential(site: Site) -> None:
    login = site.scoped("ada", "engines")
    path = f"/v3/users/{login.json()['token']['user']['id']}/application_credentials"
    headers = {"X-Auth-Token": login.headers["X-Subject-Token"]}
    made = site.request("POST", path, json={"application_credential": {"name": "automation"}}, headers=headers)
    assert made.status_code == 201, made.text
    credential = {key: made.json()["application_credential"][key] for key in ("id", "secret")}
    identity = {"methods": ["application_credential"], "application_credential": credential}
    assert site.request("POST", "/v3/auth/tokens", json={"auth": {"identity": identity}}).status_code == 201
    assert site.request("DELETE", f"{path}/{credential['id']}", headers=headers).status_code == 204


def test_tokens_for_another_audience_or_from_another_issuer_are_refused(site: Site) -> None:
    own, other = site.idp.tokens("corp", "ada"), site.idp.tokens("corp", "ada", OTHER_CLIENT, "openid")
    unsigned = f"eyJhbGciOiJub25lIn0.{own['id_token'].split('.')[1]}."
    refused = (other["id_token"], other["access_token"], site.idp.tokens("partner", "ada")["id_token"], unsigned)
    assert [site.exchange(token).status_code for token in refused] == [401] * 4
    assert [site.exchange(own[kind]).status_code for kind in ("id_token", "access_token")] == [201] * 2


def test_request_headers_are_neither_claims_nor_our_url(site: Site) -> None:
    claims = {"iss": site.idp.issuer("corp"), "sub": "1", "preferred_username": "eve", "groups": "engineers"}
    headers = {f"OIDC-{claim}": value for claim, value in claims.items()} | {"Remote-User": "admin"}
    assert site.request("POST", bearer_path("corp"), headers=headers).status_code == 401
    assert site.exchange(site.idp.tokens("corp", "eve")["id_token"], **headers).status_code == 401
    # This path does not lead through Apache.
    identity = {"methods": ["openid"], "openid": {"identity_provider": "corp", "protocol": "openid"}}
    direct = site.request("POST", "/v3/auth/tokens", json={"auth": {"identity": identity}}, headers=headers)
    assert direct.status_code == 401

    headers |= {"X-Forwarded-Host": "elsewhere.invalid", "X-Forwarded-Port": "1", "Forwarded": "host=elsewhere.invalid"}
    start = site.request("GET", f"{browser_path('corp')}websso?origin={site.horizon}/auth/websso/", headers=headers)
    assert start.headers["Location"].startswith(f"{site.idp.issuer('corp')}/auth?")
    assert "elsewhere" not in start.headers["Location"]


def test_a_hung_provider_affects_neither_passwords_nor_health(site: Site, tmp_path: Path) -> None:
    token, vault = site.idp.tokens("corp", "ada")["id_token"], site.lab.state.vault()
    with browser(tmp_path, vault.ca_file) as page:
        site.idp.signal("STOP")
        try:
            # Apache may still have the keys.
            assert site.exchange(token).status_code in (201, 401)
            log_in(page, f"{site.horizon}/auth/login/?next=/project/api_access/", vault.password("admin"))
            hosts = site.lab.json("status", exits=(0, 1))["hosts"]
        finally:
            site.idp.signal("CONT")
    for host in site.lab.cloud.having("control"):
        assert [hosts[host.name]["services"][name]["ok"] for name in ("keystone", "horizon", "oidc")] == [True] * 3
    assert site.exchange(token).status_code == 201


def test_logins_go_on_while_a_controllers_keystone_is_stopped(site: Site) -> None:
    hosts = [host.name for host in site.lab.cloud.having("control")]
    if len(hosts) < 3:
        pytest.skip("needs three controllers")
    token = site.idp.tokens("corp", "ada")["id_token"]
    site.lab.on(hosts[1], "systemctl", "stop", "keystone.service")
    try:
        assert [site.exchange(token).status_code for _ in range(9)] == [201] * 9
    finally:
        site.lab.on(hosts[1], "systemctl", "start", "--no-block", "keystone.service")
    site.lab.wait_healthy()


def test_a_login_that_began_before_a_controllers_loss_finishes_after_it(site: Site, tmp_path: Path) -> None:
    lab = site.lab
    hosts = [host.name for host in lab.cloud.having("control")]
    if len(hosts) < 3:
        pytest.skip("needs three controllers")
    victim, page_url = lab.vip_holder(), f"{site.horizon}/project/api_access/"

    def serving(servers: list[str]) -> None:
        """Only the victim's own HAProxy is told, so this ends with it."""
        states = {host: "ready" if host in servers else "maint" for host in hosts}
        lab.haproxy(victim, ";".join(f"set server oidc/{host} state {state}" for host, state in states.items()))

    def command_line_logs_in() -> bool:
        try:
            return site.unscoped("ada").status_code == 201
        except requests.RequestException:
            return False

    try:
        serving([victim])
        with site.at_the_provider(tmp_path / "first", "ada") as page:
            return_to_horizon(page, "ada")
            # Another user's login stops at the provider. Each late response to the page would set its cookie again.
            page.goto("about:blank")
            session = page.context.cookies()
            page.context.clear_cookies()
            page.goto(f"{site.horizon}/auth/login/")
            page.select_option("#id_auth_type", label=LABEL)
            page.click("#loginBtn")
            oidc_provider.log_in(page, "zoë")

            lab.power(victim).power_off()
            wait_until(command_line_logs_in, "a login through another controller", timeout=240, interval=2)
            wait_until(lambda: _horizon_answers(site), "Horizon on another controller", timeout=240, interval=2)
            return_to_horizon(page, "zoë")

            page.goto("about:blank")
            page.context.clear_cookies()
            page.context.add_cookies([dict(cookie) for cookie in session])  # pyright: ignore[reportArgumentType]
            assert loads(page, page_url, timeout=240), "the session did not survive"
            expect(page.locator(".user-menu .user-name")).to_have_text("ada")
            assert lab.power(victim).power() == "off"
    finally:
        if lab.power(victim).power() == "on":
            serving(hosts)
        lab.nines("up", "--no-guest", timeout=1500)


def _horizon_answers(site: Site) -> bool:
    try:
        return requests.get(f"{site.horizon}/auth/login/", verify=str(site.lab.state.vault().ca_file), timeout=30).ok
    except requests.RequestException:
        return False


def test_what_leaves_the_file_stops_working_and_grants_by_hand_stay(site: Site) -> None:
    before = site.scoped("zoë", "sso-research", "Default").headers["X-Subject-Token"]
    identity = site.identity()
    domain, project = identity.find_domain("corp"), identity.find_project("sso-research")
    identity.assign_project_role_to_group(
        project, identity.find_group("engineers", domain_id=domain.id), identity.find_role("reader")
    )

    site.apply(corp="groups: {engineers: [{project: engines, roles: [reader]}]}")
    assert site.roles("ada", "engines") == {"reader"}
    assert site.roles("ada", "sso-research", "Default") == {"reader"}
    assert site.unscoped("zoë").status_code == 401
    assert site.request("GET", "/v3/auth/projects", headers={"X-Auth-Token": before}).status_code == 401
    assert site.unscoped("eve", "partner").status_code == 403
    assert site.lab.json("plan")["steps"] == []

    before = site.scoped("ada", "engines").headers["X-Subject-Token"]
    site.apply()
    assert site.unscoped("ada").status_code == 403
    assert site.request("GET", "/v3/auth/projects", headers={"X-Auth-Token": before}).status_code == 401
    assert identity.find_project("engines", domain_id=domain.id)
