"""The OpenStack API client of on-host programs."""

import http.client
import json
import ssl
import urllib.error
import urllib.request
from typing import Any

NO_EFFECT = frozenset({400, 401, 403, 404, 409, 413, 503})
"""HTTP statuses that guarantee that the request had no effect and will have none."""
OTHER_APIS = {"placement": "placement", "network": "neutron", "volume": "cinder"}
"""Service type -> the key of its URL in the configuration."""


class ApiError(Exception):
    """A request failed or got no response."""

    def __init__(self, text: str, status: int = 0, *, maybe_applied: bool | None = None) -> None:
        super().__init__(text)
        self.status = status
        self.maybe_applied = maybe_applied
        """Whether the request may have taken effect, or still may. None: unspecified."""


class OpenStackClient:
    """Re-authenticates when its token is rejected. `config`: keystone (a URL), user, password, ca (a file, or None)."""

    version = ""
    """Default value of the OpenStack-API-Version header."""
    project = "service"
    timeout = 10.0

    def __init__(self, config: dict[str, Any], url: str) -> None:
        self.config = config
        self.url = url
        self.token = ""
        self.headers = {"Content-Type": "application/json"}
        self.tls = ssl.create_default_context(cafile=config["ca"])

    def request(self, method: str, path: str, body: object = None, version: str = "") -> dict[str, Any]:
        """`version`, as `SERVICE-TYPE MICROVERSION`, overrides the default and selects the API. Raises ApiError."""
        other = OTHER_APIS.get(version.partition(" ")[0])
        if other and not self.config.get(other):
            raise ApiError(f"the cloud has no {other}", maybe_applied=False)
        url = f"{self.config[other] if other else self.url}{path}"
        if not self.token:
            self.log_in()
        try:
            return self._send(method, url, body, version)[0]
        except ApiError as error:
            if error.status != 401:
                raise
            self.log_in()
            return self._send(method, url, body, version)[0]

    def log_in(self) -> None:
        domain = {"name": "Default"}
        user = {"name": self.config["user"], "domain": domain, "password": self.config["password"]}
        self.authenticate(user, scope={"project": {"name": self.project, "domain": domain}})

    def authenticate(self, user: object, **scope: object) -> None:
        identity = {"methods": ["password"], "password": {"user": user}}
        self.token = ""
        url = f"{self.config['keystone']}/auth/tokens"
        try:
            self.token = self._send("POST", url, {"auth": {"identity": identity, **scope}})[1]
        except ApiError as error:
            raise ApiError(str(error), error.status, maybe_applied=False) from error

    def _send(self, method: str, url: str, body: object, version: str = "") -> tuple[dict[str, Any], str]:
        headers = dict(self.headers)
        if version or self.version:
            headers["OpenStack-API-Version"] = version or self.version
        if self.token:
            headers["X-Auth-Token"] = self.token
        data = None if body is None else json.dumps(body).encode()
        call = urllib.request.Request(url, data, headers, method=method)  # noqa: S310 - ours
        try:
            with urllib.request.urlopen(call, timeout=self.timeout, context=self.tls) as answer:  # noqa: S310
                return json.loads(answer.read() or b"{}"), answer.headers.get("X-Subject-Token") or ""
        except urllib.error.HTTPError as error:
            text = f"{method} {url}: {error.code} {error.read()[:300]!r}"
            raise ApiError(text, error.code, maybe_applied=error.code not in NO_EFFECT) from error
        except urllib.error.URLError as error:
            # The request was never sent.
            raise ApiError(f"{method} {url}: {error}", maybe_applied=False) from error
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise ApiError(f"{method} {url}: {error}", maybe_applied=True) from error
