"""Runs Debian's unmodified fence_redfish, and checks the HTTP responses that it ignores.

    fence_checked.py AGENT < options

The agent discards the status of its POST and sets no timeouts, so a refused fence would time out with no reason logged.
Its calls of `requests.get` and `requests.post` are wrapped:

- An HTTP error fails the action at once with the BMC's reason, which the agent logs.
- A request that the BMC is too busy for (409, 503, ...) is repeated for `power_timeout` seconds.
- A reboot whose On is refused still succeeds: the host was confirmed off, and that is what fencing is for.
- `monitor` also fails if the account may not reset the system.
"""

import hashlib
import importlib
import io
import logging
import os
import runpy
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from json import loads
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from fournines.hosts.onhost.redfish_protocol import BUSY, error_text, member, reset_denied

CHECKED = Path("/run/fournines-fence")
CHECKED_S = 900
"""Privileges are checked this often: it takes several requests, and may leave a line in the BMC's log."""
TIMEOUTS = (10, 60)
"""Seconds to connect, and for a response."""


class Checked:
    """Replacements for `requests.get` and `requests.post` during one action of the agent."""

    def __init__(self, options: dict[str, str], request: Callable[..., Any]) -> None:
        self.options = options
        self.request = request
        self.system_url = ""

    def get(self, url: str, **arguments: Any) -> Any:
        """The agent only ever GETs the system resource."""
        self.system_url = url
        response = self._send("GET", url, arguments, lambda: False)
        if self.options.get("action") == "monitor":
            self._check_rights(url, arguments, _decoded(response))
        return response

    def post(self, url: str, **arguments: Any) -> Any:
        wanted = {"On": "On", "ForceOff": "Off"}.get(loads(arguments["data"])["ResetType"])

        def already() -> bool:
            """Some BMCs reject a Reset to the current state, which another client may have just set."""
            system = self.request("GET", self.system_url, timeout=TIMEOUTS, **{**arguments, "data": None})
            return wanted is not None and member(_decoded(system), "PowerState") == wanted

        try:
            return self._send("POST", url, arguments, already)
        except OSError as error:
            # In a reboot the agent sends On only after it has read Off.
            if wanted == "On" and self.options.get("action") == "reboot":
                logging.error("The host is fenced, but stays powered off: %s", error)
                sys.exit(0)
            raise

    def _send(self, method: str, url: str, arguments: dict[str, Any], already_done: Callable[[], bool]) -> Any:
        """Raises OSError, as `requests` does."""
        end = time.monotonic() + int(self.options.get("power_timeout", "20"))
        while True:
            response = self.request(method, url, timeout=TIMEOUTS, **arguments)
            if response.status_code < 400 or already_done():
                return response
            if response.status_code not in BUSY or time.monotonic() >= end:
                reason = error_text(_decoded(response)) or response.reason
                raise OSError(f"HTTP {response.status_code} to {method} {url}: {reason}")
            time.sleep(1)

    def _check_rights(self, url: str, arguments: dict[str, Any], system: object) -> None:
        username = arguments["auth"][0]
        stamp = CHECKED / hashlib.sha256(f"{username} {url}".encode()).hexdigest()
        with suppress(OSError):
            if 0 <= time.time() - stamp.stat().st_mtime < CHECKED_S:
                return

        def send(method: str, path: str, body: object) -> tuple[int, object]:
            try:
                response = self.request(
                    method, f"https://{urlsplit(url).netloc}{path}", json=body, timeout=TIMEOUTS[0], **arguments
                )
            except OSError:
                return 0, None
            return response.status_code, _decoded(response)

        if denied := reset_denied(send, username, system):
            raise PermissionError(f"the BMC account {username} may not reset the system: {denied}")
        with suppress(OSError):
            os.makedirs(CHECKED, mode=0o700, exist_ok=True)
            stamp.touch()


def _decoded(response: Any) -> object:
    try:
        return response.json()
    except ValueError:
        return None


def main(agent: str) -> None:
    given = sys.stdin.read()
    options = {name: value for name, _, value in (line.strip().partition("=") for line in given.splitlines())}
    # Debian's package; only installed on the hosts.
    requests: Any = importlib.import_module("requests")
    checked = Checked(options, requests.request)
    requests.get, requests.post = checked.get, checked.post
    sys.stdin, sys.argv = io.StringIO(given), [agent]
    runpy.run_path(agent, run_name="__main__")


if __name__ == "__main__":
    main(sys.argv[1])
