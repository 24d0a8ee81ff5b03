"""Debian's Glewlwyd as an OpenID Connect provider, over TLS, with two issuers that share its users."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import requests
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from image_sandbox import Sandbox
from playwright.sync_api import Page

from fournines.state import Vault

PORT = 14593
ISSUERS = ("corp", "partner")
CLIENT, OTHER_CLIENT = "openstack", "wiki"
CLIENT_SECRET = "difference-engine"
SCOPE = "openid cloud"
"""Glewlwyd makes the scope the audience of an access token."""
PASSWORD = "analytical engine"
USERS = {"ada": ["engineers"], "zoë": ["auditors", "R&D {0}"], "eve": ["visitors"]}
_FIRST_LOGIN = {"username": "admin", "password": "password"}
"""The account that Glewlwyd's schema creates."""
_MIME_TYPES = {".html": "text/html", ".css": "text/css", ".js": "application/javascript", ".json": "application/json"}


@dataclass(frozen=True)
class Glewlwyd:
    box: Sandbox
    address: str
    folder: Path
    """Has `ca.pem` and `secret`, which the cloud file names."""

    @property
    def url(self) -> str:
        return f"https://{self.address}:{PORT}"

    @property
    def ca_file(self) -> Path:
        return self.folder / "ca.pem"

    def issuer(self, name: str) -> str:
        return f"{self.url}/api/{name}"

    def keys(self, name: str) -> str:
        """The keys of that provider in a cloud file, as entries of a flow mapping."""
        return (
            f"issuer: '{self.issuer(name)}', jwks_uri: '{self.issuer(name)}/jwks', client_id: {CLIENT},"
            f" client_secret: {{file: {self.folder}/secret}}, ca_file: {self.ca_file},"
            f" scopes: [cloud], audiences: [{SCOPE}]"
        )

    def tokens(self, issuer: str, user: str, client: str = CLIENT, scope: str = SCOPE) -> dict[str, str]:
        form = {"grant_type": "password", "username": user, "password": PASSWORD, "scope": scope}
        url = f"{self.issuer(issuer)}/token"
        response = requests.post(url, form, auth=(client, CLIENT_SECRET), verify=str(self.ca_file), timeout=60)
        response.raise_for_status()
        return response.json()

    def signal(self, name: str) -> None:
        self.box.run("sh", "-c", f"kill -{name} $(cat /srv/glewlwyd.pid)")


def start(box: Sandbox, image: Path, folder: Path, address: str, redirect_uris: list[str]) -> Glewlwyd:
    """`folder` also caches the packages, which the image lacks."""
    server = Glewlwyd(box, address, folder)
    chain, key = Vault(folder).certificate("glewlwyd", (address,))
    (folder / "secret").write_text(CLIENT_SECRET + "\n")
    box.unpack(image, folder / "packages", "glewlwyd")
    box.run("sh", "-ec", "sqlite3 /srv/db </usr/share/dbconfig-common/data/glewlwyd/install/sqlite3")
    # Glewlwyd serves no file through a symbolic link.
    box.run("sh", "-c", "cp -rL /usr/share/glewlwyd/webapp /srv; rm -r /srv/webapp/config.json")
    box.run("cp", "/usr/share/glewlwyd/templates/config.json", "/srv/webapp")
    box.write("/srv/server.crt", chain)
    box.write("/srv/server.key", key)
    box.write("/srv/glewlwyd.conf", _configuration(server))
    command = "sh -c 'echo $$ >/srv/glewlwyd.pid; exec stdbuf -oL glewlwyd --config-file=/srv/glewlwyd.conf'"
    box.start("glewlwyd", command, "Glewlwyd started")
    _populate(server, redirect_uris)
    return server


def log_in(page: Page, user: str) -> None:
    """Fills in Glewlwyd's form, up to the button that returns to the cloud."""
    page.fill("#username", user)
    page.fill("#password", PASSWORD)
    page.click("#loginbut")
    page.get_by_role("button", name="Continue").wait_for()


def _configuration(server: Glewlwyd) -> str:
    types = ", ".join(f'{{extension = "{end}"; mime_type = "{kind}"}}' for end, kind in _MIME_TYPES.items())
    return f"""\
port = {PORT}
bind_address = "{server.address}"
external_url = "{server.url}"
login_url = "login.html"
api_prefix = "api"
static_files_path = "/srv/webapp/"
static_files_mime_types = ({types})
log_mode = "console"
log_level = "INFO"
cookie_secure = 1
admin_scope = "g_admin"
profile_scope = "g_profile"
user_module_path = "/usr/lib/glewlwyd/user"
client_module_path = "/usr/lib/glewlwyd/client"
user_auth_scheme_module_path = "/usr/lib/glewlwyd/scheme"
plugin_module_path = "/usr/lib/glewlwyd/plugin"
use_secure_connection = true
secure_connection_key_file = "/srv/server.key"
secure_connection_pem_file = "/srv/server.crt"
hash_algorithm = "SHA512"
database = {{type = "sqlite3"; path = "/srv/db"}}
"""


def _plugin(server: Glewlwyd, name: str) -> dict[str, object]:
    key = rsa.generate_private_key(65537, 2048)
    claims = {"preferred_username": "username", "groups": "groups"}
    parameters = {
        "iss": server.issuer(name),
        "jwt-type": "rsa",
        "jwt-key-size": "256",
        "key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
        "cert": key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode(),
        "jwks-show": True,
        **{f"auth-type-{grant}-enabled": True for grant in ("code", "password", "refresh", "device")},
        "allow-non-oidc": True,
        "pkce-allowed": True,
        "subject-type": "public",
        "allowed-scope": SCOPE.split(),
        "claims": [{"name": claim, "user-property": own, "mandatory": True} for claim, own in claims.items()],
        "additional-parameters": [{"token-parameter": claim, "user-parameter": own} for claim, own in claims.items()],
    }
    return {"module": "oidc", "name": name, "display_name": name, "parameters": parameters}


def _populate(server: Glewlwyd, redirect_uris: list[str]) -> None:
    session = requests.Session()

    def call(method: str, path: str, body: object = None) -> requests.Response:
        response = session.request(
            method, f"{server.url}/api/{path}", json=body, verify=str(server.ca_file), timeout=60
        )
        assert response.ok, (path, response.text, server.box.path("/var/log/glewlwyd.log").read_text())
        return response

    call("POST", "auth/", _FIRST_LOGIN)
    store = call("GET", "mod/user/database").json()
    store["parameters"]["data-format"]["groups"] = {"multiple": True, "read": True, "write": True}
    call("PUT", "mod/user/database", store)
    call("PUT", "mod/user/database/reset")
    call("PUT", "scope/openid", {"password_required": True, "password_max_age": 0, "scheme": {}})
    call("POST", "scope/", {"name": "cloud", "password_required": True})
    for name in ISSUERS:
        call("POST", "mod/plugin/", _plugin(server, name))
    for name in (CLIENT, OTHER_CLIENT):
        client = {
            "client_id": name,
            "confidential": True,
            "client_secret": CLIENT_SECRET,
            "redirect_uri": redirect_uris,
            "authorization_type": ["code", "password", "refresh_token", "device_authorization"],
            "token_endpoint_auth_method": ["client_secret_basic"],
            "scope": [],
        }
        call("POST", "client/", client)
    for name, groups in USERS.items():
        call("POST", "user/", {"username": name, "password": PASSWORD, "groups": groups, "scope": SCOPE.split()})
    for name in USERS:
        session.cookies.clear()
        call("POST", "auth/", {"username": name, "password": PASSWORD})
        call("PUT", f"auth/grant/{CLIENT}", {"scope": SCOPE})
