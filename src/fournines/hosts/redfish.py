"""A Redfish client that controls the power of one host from the operator's machine."""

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
from fournines.hosts import PowerState, read_bmc_password
from fournines.hosts.onhost.redfish_protocol import BUSY, error_text, reset_denied, reset_target
from fournines.model.cloud import Bmc

_POLL_S = 0.2
_RETRY_S = 1.0
"""Delay before retrying a request that the BMC rejected as busy."""
_READS = 3
_RESETS = 20
"""Attempts at a read, and at a Reset, while the BMC is busy. Some BMCs refuse On for 15 s after a power-off."""
_REMEDIES = {
    401: "check bmc.username and bmc.password_file",
    403: "give the BMC account the role Operator or Administrator",
    404: "check bmc.system",
}
_CODES = {401: "BMC-LOGIN-FAILED", 403: "BMC-PERMISSION-DENIED", 404: "BMC-BAD-SYSTEM"}


class BmcError(HostError):
    """The BMC returned an HTTP error, or did not respond (`status` 0)."""

    def __init__(
        self, host: str, message: str, remedy: str, status: int = 0, body: object = None, *, code: str = ""
    ) -> None:
        super().__init__(host, message, remedy, code=code)
        self.status = status
        self.body = body


@dataclass(frozen=True, slots=True)
class Redfish:
    """The BMC of a host. Every call raises HostError unless it gets a valid Redfish response."""

    host: str
    bmc: Bmc
    password: str | Path = field(repr=False)
    """The password, or its file. The file is read on use, so a missing one breaks only power control."""
    ca_file: Path | None = None
    """A CA to trust in addition to this machine's."""
    timeout: float = 30
    """Seconds for one request."""

    def power(self) -> PowerState:
        """`off` only for PowerState Off: a host that is powering off is still on. A missing state is an error."""
        if not (state := _state(self._system())):
            remedy = "check bmc.system; a BMC that is starting reports none for a while"
            message = f"the BMC reports no PowerState at {self.bmc.system}"
            raise HostError(self.host, message, remedy, code="BMC-BAD-SYSTEM")
        return "off" if state == "Off" else "on"

    def power_on(self, bound: float = 120) -> None:
        """Power on and return once the BMC reports On, before the boot is complete. Waits for a pending power-off."""
        self._reset("On", ("On", "Paused"), ("PoweringOn", "PoweringOff"), bound)

    def power_off(self, bound: float = 60) -> None:
        """Force the power off and return once the BMC reports Off."""
        self._reset("ForceOff", ("Off",), (), bound)

    def check_privileges(self) -> None:
        """Raises HostError when the BMC is unreachable, rejects the password, or does not let the account reset the
        system. Never changes power, and does not raise where the BMC does not reveal the account's privileges."""
        system = self._system()
        self._target(system)
        if denied := reset_denied(self._send, self.bmc.username, system):
            problem = f"the BMC account {self.bmc.username} may not reset the system, so fencing fails: {denied}"
            raise HostError(self.host, problem, _REMEDIES[403], code="BMC-PERMISSION-DENIED")

    def _reset(self, kind: str, wanted: tuple[str, ...], awaited: tuple[str, ...], bound: float) -> None:
        """Send the ResetType once the PowerState is not in `awaited`, and poll until it is in `wanted`."""
        end = time.monotonic() + bound
        system = self._system()
        accepted, attempts, last_error = False, 0, ""
        while (state := _state(system)) not in wanted:
            if not accepted and state not in awaited:
                attempts += 1
                try:
                    self._call("POST", self._target(system), {"ResetType": kind})
                    accepted, last_error = True, ""
                except BmcError as error:
                    # A fence agent may have switched the power meanwhile, and some BMCs refuse a no-op Reset.
                    if error.status and _state(self._system()) in wanted:
                        return
                    if error.status not in BUSY or attempts >= _RESETS or time.monotonic() > end:
                        raise
                    time.sleep(_RETRY_S)
            if time.monotonic() > end:
                what = f"timed out after {bound:g} s: the power is not {wanted[0].lower()}"
                message = f"{what} (PowerState {state or 'unknown'}){last_error}"
                raise HostError(self.host, message, "see the BMC's event log", code="BMC-POWER-TIMEOUT")
            time.sleep(_POLL_S)
            try:
                system, last_error = self._call("GET", self.bmc.system), ""
            except BmcError as error:
                if error.status and error.status not in BUSY:
                    raise
                last_error = f"; {error.message.removeprefix(f'{self.host}: ')}"

    def _target(self, system: object) -> str:
        if not (target := reset_target(system)):
            message = f"the BMC has no Reset action at {self.bmc.system}"
            raise HostError(self.host, message, "check bmc.system", code="BMC-BAD-SYSTEM")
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
        """Implements `redfish_protocol.Send`."""
        try:
            return 200, self._call(method, path, body)
        except BmcError as error:
            return error.status, error.body
        except HostError:
            return 0, None

    def _password(self) -> str:
        return self.password if isinstance(self.password, str) else read_bmc_password(self.host, self.password)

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
        # Ignore proxy settings: BMCs are on an internal network.
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        try:
            with opener.open(request, timeout=self.timeout) as response:
                text = response.read()
        except urllib.error.HTTPError as error:
            reply = _body(error)
            problem = f"BMC {address} returned {error.code} to {method} {path}: {error_text(reply) or error.reason}"
            remedy, code = _REMEDIES.get(error.code, ""), _CODES.get(error.code, "BMC-REQUEST-FAILED")
            raise BmcError(self.host, problem, remedy, error.code, reply, code=code) from None
        except (OSError, ValueError, http.client.HTTPException) as error:
            remedy, code = "check bmc.address and bmc.port", "BMC-UNREACHABLE"
            if isinstance(getattr(error, "reason", None), ssl.SSLCertVerificationError):
                remedy = "install a certificate that this machine and the hosts trust, or set bmc.verify: false"
                code = "BMC-CERT-UNTRUSTED"
            raise BmcError(self.host, f"cannot connect to BMC {address}: {error}", remedy, code=code) from None
        try:
            answer: Any = json.loads(text) if text.strip() else {}
        except ValueError:
            message = f"BMC {address} returned no Redfish JSON at {path}"
            raise HostError(self.host, message, code="BMC-BAD-SYSTEM") from None
        return cast(dict[str, Any], answer) if isinstance(answer, dict) else {}


def _state(system: dict[str, Any]) -> str:
    """The system's PowerState; empty if null or missing."""
    state = system.get("PowerState")
    return state.strip() if isinstance(state, str) else ""


def _body(error: urllib.error.HTTPError) -> object:
    try:
        return json.loads(error.read())
    except (OSError, ValueError, http.client.HTTPException):
        return None
