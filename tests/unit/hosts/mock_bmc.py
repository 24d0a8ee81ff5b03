"""A Redfish BMC on loopback with the quirks of real ones, for the operator's client and the fence agent."""

from __future__ import annotations

import base64
import http.server
import json
import ssl
import threading
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from fournines.hosts.redfish import Redfish
from fournines.model.cloud import Bmc
from fournines.state.vault import Vault

SYSTEM = "/redfish/v1/Systems/1"
RESET = f"{SYSTEM}/Actions/Reset"
ACCOUNTS = "/redfish/v1/AccountService"
ROLES = {"Operator": ["Login", "ConfigureSelf", "ConfigureComponents"], "ReadOnly": ["Login", "ConfigureSelf"]}
DENIED = "There are insufficient privileges for the account."
NOT_READY = "The server is still powering off."


def error(message: str, message_id: str = "Base.1.8.GeneralError") -> dict[str, Any]:
    details = [{"MessageId": message_id, "Message": message, "Resolution": "None."}]
    general = "A general error has occurred. See ExtendedInfo for more information."
    return {"error": {"code": "Base.1.8.GeneralError", "message": general, "@Message.ExtendedInfo": details}}


class MockBmc(http.server.ThreadingHTTPServer):
    """Tests set its attributes. The account is `admin`, with the password `secret`."""

    def __init__(self, vault: Vault) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.vault = vault
        self.state: str | None = "On"
        self.next_state: str | None = None
        """Becomes the state after `delay` more reads."""
        self.delay = 0
        self.lag = 2
        """Number of reads that still return the old state after an accepted Reset."""
        self.role = "Operator"
        self.oem_privileges: list[str] = []
        self.may_reset: bool | None = None
        """None: decided by the role."""
        self.lists_accounts = True
        self.validates_first = False
        """An invalid ResetType gets 400 whatever the account's privileges."""
        self.failing_reads: list[int] = []
        """HTTP statuses for the next reads of the system; 200: the normal response."""
        self.refusals: dict[str, list[int]] = {}
        """ResetType -> HTTP statuses for its next requests."""
        self.body: str | None = None
        """If set, the response to every GET."""
        self.logins_refused = 0
        self.posts: list[str] = []
        """Every ResetType that was sent."""
        self.resets: list[str] = []
        """The ResetTypes that were accepted."""

    def client(self, password: str = "secret", system: str = SYSTEM) -> Redfish:
        bmc = Bmc("127.0.0.1", self.server_port, system, "admin", None)
        return Redfish("c1", bmc, password, self.vault.ca_file, timeout=20)

    def get(self, path: str) -> tuple[int, Any]:
        if self.body is not None:
            return 200, self.body
        if path == SYSTEM:
            return self._system()
        if path == "/redfish/v1/":
            return 200, {"AccountService": {"@odata.id": ACCOUNTS}}
        if path.startswith(ACCOUNTS) and not self.lists_accounts:
            return 403, error(DENIED, "Base.1.8.InsufficientPrivilege")
        role = {"Id": self.role, "AssignedPrivileges": ROLES[self.role], "OemPrivileges": self.oem_privileges}
        found = {
            "": {"Accounts": {"@odata.id": f"{ACCOUNTS}/Accounts"}},
            "/Accounts": {"Members": [{"@odata.id": f"{ACCOUNTS}/Accounts/{slot}"} for slot in (1, 2)]},
            "/Accounts/1": {"UserName": "root", "Links": {"Role": {"@odata.id": f"{ACCOUNTS}/Roles/root"}}},
            "/Accounts/2": {"UserName": "admin", "Links": {"Role": {"@odata.id": f"{ACCOUNTS}/Roles/admin"}}},
            "/Roles/root": {"Id": "Administrator", "AssignedPrivileges": ROLES["Operator"]},
            "/Roles/admin": role,
        }.get(path.removeprefix(ACCOUNTS))
        return (200, found) if found else (404, {"error": {"message": "no such system"}})

    def _system(self) -> tuple[int, Any]:
        if self.failing_reads and (status := self.failing_reads.pop(0)) != 200:
            return status, error("The service is temporarily unavailable.")
        if self.next_state and self.delay <= 0:
            self.state, self.next_state = self.next_state, None
        self.delay -= 1
        return 200, {"PowerState": self.state, "Actions": {"#ComputerSystem.Reset": {"target": RESET}}}

    def post(self, kind: str) -> tuple[int, Any]:
        self.posts.append(kind)
        valid = kind in ("On", "ForceOff")
        allowed = self.role == "Operator" if self.may_reset is None else self.may_reset
        if not allowed and (valid or not self.validates_first):
            return 403, error(DENIED, "Base.1.8.InsufficientPrivilege")
        if not valid:
            return 400, error(f"The value {kind} is not in the list.", "Base.1.8.PropertyValueNotInList")
        if self.refusals.get(kind):
            return self.refusals[kind].pop(0), error(NOT_READY)
        self.resets.append(kind)
        self.next_state, self.delay = "Off" if kind == "ForceOff" else "On", self.lag
        return 204, ""


class Handler(http.server.BaseHTTPRequestHandler):
    server: MockBmc

    def answer(self, status: int, data: Any) -> None:
        text = (data if isinstance(data, str) else json.dumps(data)).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def allowed(self) -> bool:
        if self.headers["Authorization"] == f"Basic {base64.b64encode(b'admin:secret').decode()}":
            return True
        self.server.logins_refused += 1
        self.answer(401, {"error": {"message": "invalid credentials"}})
        return False

    def do_GET(self) -> None:
        if self.allowed():
            self.answer(*self.server.get(self.path))

    def do_POST(self) -> None:
        kind = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["ResetType"]
        if self.allowed():
            self.answer(*self.server.post(kind))

    def log_message(self, format: str, *args: Any) -> None:
        pass


@contextmanager
def serving(folder: Path) -> Generator[MockBmc]:
    """Serve a mock BMC over TLS, with a certificate from a new CA in that folder."""
    vault = Vault(folder / "vault")
    chain, key = vault.certificate("bmc", ["127.0.0.1"])
    (folder / "pem").write_text(key + chain)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(folder / "pem")
    with MockBmc(vault) as bmc:
        bmc.socket = context.wrap_socket(bmc.socket, server_side=True)
        thread = threading.Thread(target=bmc.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield bmc
        finally:
            bmc.shutdown()
            thread.join(10)
