"""Controls the power of one host over IPMI 2.0 from the operator's machine.

It runs ipmitool with the options that the fence agent uses, so a BMC that passes `check_privileges` can fence.
"""

from __future__ import annotations

import os
import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from fournines.commands import capture
from fournines.errors import HostError
from fournines.hosts import PowerState, read_bmc_password
from fournines.model.cloud import Bmc

_POLL_S = 1.0
_RESEND_S = 5.0
"""Some BMCs acknowledge and then ignore a power-on just after a power-off."""
_PASSWORD_BYTES = 20
_LOGIN = "check bmc.username and bmc.password_file"
_CAUSES = (
    (r"RAKP 2 HMAC is invalid|unauthorized name|invalid integrity check value", _LOGIN, "BMC-LOGIN-FAILED"),
    (
        r"Set Session Privilege .* failed.*|(invalid|unauthorized) role.*|Chassis Power.*: Insufficient privilege.*",
        "give the BMC account the privilege level in bmc.privilege on the LAN channel",
        "BMC-PERMISSION-DENIED",
    ),
    (
        r"invalid \w+ algorithm|no matching cipher suite",
        "set bmc.cipher_suite to one that the BMC offers, usually 3 or 17",
        "BMC-REQUEST-FAILED",
    ),
    (
        r"Address lookup.*|Unable to establish.*|No response.*",
        "check bmc.address and bmc.port (UDP), and that IPMI over LAN is enabled",
        "BMC-UNREACHABLE",
    ),
)
"""(pattern in ipmitool's verbose output, remedy, code). The first match counts."""
_TRANSIENT = ("BMC-UNREACHABLE", "BMC-REQUEST-FAILED")


@dataclass(frozen=True, slots=True)
class Ipmi:
    """The BMC of a host. Every call raises HostError unless the BMC answers it."""

    host: str
    bmc: Bmc
    password: Path
    """The password's file. It is read on use, so a missing one breaks only power control."""
    timeout: float = 30
    """Seconds for one request."""

    def power(self) -> PowerState:
        output = self._chassis_power("status")
        if not (found := re.search(r"^Chassis Power is (on|off)$", output, re.M)):
            raise HostError(self.host, f"the BMC reports no power state: {output[:200]}", code="BMC-REQUEST-FAILED")
        return "off" if found[1] == "off" else "on"

    def power_on(self, bound: float = 120) -> None:
        """Power on and return once the BMC reports on, before the boot is complete."""
        self._switch("on", bound)

    def power_off(self, bound: float = 60) -> None:
        """Force the power off and return once the BMC reports off."""
        self._switch("off", bound)

    def check_privileges(self) -> None:
        """Opens a session at `bmc.privilege`, which a BMC refuses to a lesser account. Never changes power."""
        self.power()

    def _switch(self, wanted: PowerState, bound: float) -> None:
        end, resend, last_error = time.monotonic() + bound, 0.0, ""
        if self.power() == wanted:
            return
        while True:
            try:
                if time.monotonic() >= resend:
                    resend = time.monotonic() + _RESEND_S
                    self._chassis_power(wanted)
                if self.power() == wanted:
                    return
            except HostError as error:
                # A BMC that shares the host's port loses its link for seconds when the power changes.
                if error.code not in _TRANSIENT:
                    raise
                last_error = f"; {error.message.removeprefix(f'{self.host}: ')}"
            if time.monotonic() > end:
                message = f"timed out after {bound:g} s: the power is not {wanted}{last_error}"
                raise HostError(self.host, message, "see the BMC's event log", code="BMC-POWER-TIMEOUT")
            time.sleep(_POLL_S)

    def _chassis_power(self, action: str) -> str:
        bmc, password = self.bmc, read_bmc_password(self.host, self.password)
        if len(password.encode()) > _PASSWORD_BYTES or "\0" in password:
            message = f"{self.password} holds no IPMI password, which is text of at most {_PASSWORD_BYTES} bytes"
            raise HostError(self.host, message, _LOGIN, code="BMC-LOGIN-FAILED")
        # Only with -v does ipmitool say why a session failed. -E takes the password from the environment.
        argv = ["ipmitool", "-v", "-I", "lanplus", "-H", bmc.address, "-p", str(bmc.port), "-U", bmc.username, "-E"]
        argv += ["-C", str(bmc.cipher_suite), "-L", bmc.privilege, "-N", "1", "-R", "2", "chassis", "power", action]
        try:
            done = capture(
                *argv,
                env={**os.environ, "IPMITOOL_PASSWORD": password, "LC_ALL": "C"},
                errors="replace",
                timeout=self.timeout,
            )
        except subprocess.TimeoutExpired:
            raise self._failure(f"No response within {self.timeout:g} s") from None
        except OSError as error:
            message = f"cannot run ipmitool on this machine: {error.strerror}"
            raise HostError(self.host, message, "apt-get install ipmitool", code="BMC-IPMITOOL-MISSING") from None
        if done.returncode:
            raise self._failure(done.stderr)
        return done.stdout

    def _failure(self, output: str) -> HostError:
        for pattern, remedy, code in _CAUSES:
            if found := re.search(pattern, output):
                return HostError(self.host, f"BMC {self.bmc.url}: {found[0]}", remedy, code=code)
        last = output.strip().rpartition("\n")[2]
        return HostError(self.host, f"BMC {self.bmc.url}: {last}", "see the BMC's event log", code="BMC-REQUEST-FAILED")
