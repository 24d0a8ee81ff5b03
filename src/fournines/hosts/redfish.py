"""The operator's side of a BMC: power of one host over Redfish."""

from __future__ import annotations

import base64
import http.client
import json
import ssl
import time
import urllib.error
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

from fournines.errors import HostError
from fournines.hosts import PowerState
from fournines.hosts.onhost.redfish_protocol import BUSY, error_text, reset_denied, reset_target
from fournines.model.cloud import Bmc

_POLL_S = 0.2
_RETRY_S = 1.0
"""Before a request is repeated that the BMC was too busy for."""
_READS = 3
_RESETS = 20
"""Attempts at a read, and at a Reset, while the BMC is busy. Some refuse On for 15 s after a power-off."""
_REMEDIES = {
    401: "check bmc.username and bmc.password_file",
    403: "give the BMC account the role Operator or Administrator",
    404: "check bmc.system",
}


class BmcError(HostError):
    """The BMC answered with an HTTP error, or (`status` 0) not at all."""

    def __init__(self, host: str, message: str, remedy: str, status: int = 0, body: object = None) -> None:
        super().__init__(host, message, remedy)
        self.status = status
        self.body = body


@dataclass(frozen=True, slots=True)
class Redfish:
    """The BMC of a host. Every call raises HostError when it does not answer as Redfish does."""

    host: str
    bmc: Bmc
    password: str | Path = field(repr=False)
    """Or the file that holds it, read when it is needed: without it a host's power alone is unknown."""
    ca_file: Path | None = None
    """Trusted besides this machine's own authorities."""
    timeout: float = 30
    """Seconds for one request."""

    def power(self) -> PowerState:
        """`off` only when the BMC says Off: a host that is powering off is still on. An unknown state is an error."""
        if not (state := _state(self._system())):
            remedy = "check bmc.system; a BMC that is starting reports none for a while"
            raise HostError(self.host, f"its BMC reports no PowerState at {self.bmc.system}", remedy)
        return "off" if state == "Off" else "on"

    def power_on(self, bound: float = 120) -> None:
        """Switch on, and return when the BMC says that it is; the boot takes longer. A power-off that is under way is
        awaited first."""
        self._reset("On", ("On", "Paused"), ("PoweringOn", "PoweringOff"), bound)

    def power_off(self, bound: float = 60) -> None:
        """Cut the power at once, and return when the BMC says that it is off."""
        self._reset("ForceOff", ("Off",), (), bound)

    def check_rights(self) -> None:
        """Raises HostError when the BMC is unreachable, rejects the password, or does not let the account reset the
        system. Never changes power, and does not raise where the BMC does not reveal the account's privileges."""
        system = self._system()
        self._target(system)
        if denied := reset_denied(self._send, self.bmc.username, system):
            problem = f"its BMC account {self.bmc.username} may not reset the system, so fencing fails: {denied}"
            raise HostError(self.host, problem, _REMEDIES[403])

    def _reset(self, kind: str, wanted: tuple[str, ...], awaited: tuple[str, ...], bound: float) -> None:
        """Send that ResetType, but not in an `awaited` PowerState, and poll until the state is one of `wanted`."""
        end = time.monotonic() + bound
        system = self._system()
        accepted, attempts, trouble = False, 0, ""
        while (state := _state(system)) not in wanted:
            if not accepted and state not in awaited:
                attempts += 1
                try:
                    self._call("POST", self._target(system), {"ResetType": kind})
                    accepted, trouble = True, ""
                except BmcError as error:
                    # A fence agent may have switched it meanwhile, and some BMCs refuse what is already so.
                    if error.status and _state(self._system()) in wanted:
                        return
                    if error.status not in BUSY or attempts >= _RESETS or time.monotonic() > end:
                        raise
                    time.sleep(_RETRY_S)
            if time.monotonic() > end:
                what = f"timed out after {bound:g} s: its power is not {wanted[0].lower()}"
                raise HostError(self.host, f"{what} (PowerState {state or 'unknown'}){trouble}", "see its BMC's log")
            time.sleep(_POLL_S)
            try:
                system, trouble = self._call("GET", self.bmc.system), ""
            except BmcError as error:
                if error.status and error.status not in BUSY:
                    raise
                trouble = f"; {error.message.removeprefix(f'{self.host}: ')}"

    def _target(self, system: object) -> str:
        if not (target := reset_target(system)):
            raise HostError(self.host, f"its BMC offers no Reset at {self.bmc.system}", "check bmc.system")
        return target

    def _system(self) -> dict[str, Any]:
        for _ in range(_READS - 1):
            try:
                return self._call("GET", self.bmc.system)
            except BmcError as error:
                if error.status not in BUSY:
                    raise
            time.sleep(_RETRY_S)
        return self._call("GET", self.bmc.system)

    def _send(self, method: str, path: str, body: object) -> tuple[int, object]:
        """As `redfish_protocol.Send`."""
        try:
            return 200, self._call(method, path, body)
        except BmcError as error:
            return error.status, error.body
        except HostError:
            return 0, None

    def _password(self) -> str:
        if isinstance(self.password, str):
            return self.password
        try:
            return self.password.read_text(encoding="utf-8").strip()
        except (OSError, UnicodeDecodeError) as error:
            raise HostError(self.host, f"cannot read its BMC's password: {error}", "check bmc.password_file") from None

    def _call(self, method: str, path: str, body: object = None) -> dict[str, Any]:
        context = ssl.create_default_context()
        if self.ca_file:
            context.load_verify_locations(self.ca_file)
        if not self.bmc.verify:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        credentials = base64.b64encode(f"{self.bmc.username}:{self._password()}".encode()).decode()
        address = f"{self.bmc.address}:{self.bmc.port}"
        request = urllib.request.Request(
            f"https://{address}{path}",
            data=None if body is None else json.dumps(body).encode(),
            method=method,
            headers={
                "Authorization": f"Basic {credentials}",
                "Content-Type": "application/json",
                "Accept": "application/json",
                "OData-Version": "4.0",
            },
        )
        # A BMC is on a network of ours, never behind a proxy.
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        try:
            with opener.open(request, timeout=self.timeout) as response:
                text = response.read()
        except urllib.error.HTTPError as error:
            said = _body(error)
            problem = f"its BMC {address} answers {error.code} to {method} {path}: {error_text(said) or error.reason}"
            raise BmcError(self.host, problem, _REMEDIES.get(error.code, ""), error.code, said) from None
        except (OSError, ValueError, http.client.HTTPException) as error:
            remedy = "check bmc.address and its port"
            if isinstance(getattr(error, "reason", None), ssl.SSLCertVerificationError):
                remedy = "give it a certificate that is trusted here and on the hosts, or say bmc.verify: false"
            raise BmcError(self.host, f"its BMC {address} does not answer: {error}", remedy) from None
        try:
            answer: Any = json.loads(text) if text.strip() else {}
        except ValueError:
            raise HostError(self.host, f"its BMC {address} does not speak Redfish at {path}") from None
        return cast(dict[str, Any], answer) if isinstance(answer, dict) else {}


def _state(system: dict[str, Any]) -> str:
    """Its PowerState; empty where that is null or missing."""
    state = system.get("PowerState")
    return state.strip() if isinstance(state, str) else ""


def _body(error: urllib.error.HTTPError) -> object:
    try:
        return json.loads(error.read())
    except (OSError, ValueError, http.client.HTTPException):
        return None
