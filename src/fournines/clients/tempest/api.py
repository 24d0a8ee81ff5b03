"""Plain REST calls as the administrator. One table can then describe the dozens of resource types to delete."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any
from urllib.parse import urlsplit

from fournines.clients.verify.client import TripError
from fournines.model.cloud import Cloud

_ROOTS = {"neutron": "/v2.0", "glance": "/v2", "barbican": "/v1", "designate": "/v2", "octavia": "/v2"}
"""The version paths that catalogue URLs omit."""
_MICROVERSIONS = {"nova": "compute 2.53", "cinder": "volume 3.58"}
"""The first in which every listing names the owning project, and services have UUIDs."""


class StatusError(TripError):
    """An API responded with an error status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


@dataclass(frozen=True, slots=True)
class Api:
    cloud: Cloud
    session: Any
    """A keystoneauth1 Session."""
    project: str = ""
    token: str = ""
    """A token for `project`. Empty: the administrator's own."""
    microversions: Mapping[str, str] = field(default_factory=_MICROVERSIONS.copy)

    def origin(self, service: str) -> str:
        return "https://" + urlsplit(self.cloud.url(service)).netloc

    def call(self, method: str, service: str, path: str, body: object = None, **more: Any) -> Any:
        """The response's JSON, or {} if it has none. `path` may be a whole URL. Raises StatusError."""
        response = self._send(method, service, path, body, **more)
        return response.json() if response.content and "json" in response.headers.get("Content-Type", "") else {}

    def download(self, service: str, path: str) -> bytes:
        return self._send("GET", service, path, None, accept="application/octet-stream").content

    def all(self, service: str, path: str, key: str) -> list[Any]:
        """Every item of a listing, over all its pages."""
        found: list[Any] = []
        while True:
            page = self.call("GET", service, path)
            found += page[key]
            links = [each["href"] for each in page.get(f"{key}_links", ()) if each["rel"] == "next"]
            if service == "designate":
                links = [page.get("links", {}).get("next")]
            following: str | None = page.get("next") or next(iter(links), None)
            if not following or not page[key]:
                return found
            # Only the query: the link may have the cloud's public name.
            path = f"{path.partition('?')[0]}?{urlsplit(following).query}"

    def grant(self, project: str, user: str, role: str) -> None:
        roles = self.all("keystone", f"/roles?name={role}", "roles")
        if not roles:
            raise TripError(f"Keystone has no role {role}")
        self.call("PUT", "keystone", f"/projects/{project}/users/{user}/roles/{roles[0]['id']}")

    def inside(self, project: str) -> Api:
        """The same calls from within a project, since Swift and Barbican show nothing of other projects."""
        self.grant(project, self.session.get_user_id(), "admin")
        identity = {"methods": ["token"], "token": {"id": self.session.get_token()}}
        login = {"auth": {"identity": identity, "scope": {"project": {"id": project}}}}
        response = self._send("POST", "keystone", "/auth/tokens?nocatalog", login)
        return replace(self, project=project, token=response.headers["X-Subject-Token"])

    def login(self, user: str, password: str, project: str) -> str:
        """A token of that user for the project, both by ID."""
        identity = {"methods": ["password"], "password": {"user": {"id": user, "password": password}}}
        login = {"auth": {"identity": identity, "scope": {"project": {"id": project}}}}
        return self._send("POST", "keystone", "/auth/tokens?nocatalog", login).headers["X-Subject-Token"]

    def _send(
        self,
        method: str,
        service: str,
        path: str,
        body: object,
        content_type: str = "",
        data: object = None,
        accept: str = "application/json",
    ) -> Any:
        root = self.origin(service) + _ROOTS[service] if service in _ROOTS else self.cloud.url(service)
        url = path if path.startswith("https://") else root.replace("%(project_id)s", self.project) + path
        wanted: Mapping[str, str] = {
            "Accept": accept,
            "Content-Type": content_type,
            "OpenStack-API-Version": self.microversions.get(service, ""),
            "X-Auth-Token": self.token,
            "X-Auth-All-Projects": "true" if service == "designate" else "",
            "X-Designate-Delete-Shares": "true" if service == "designate" else "",
        }
        headers = {name: value for name, value in wanted.items() if value}
        response = self.session.request(
            url, method, json=body, data=data, headers=headers, authenticated=not self.token, raise_exc=False, log=False
        )
        if response.status_code >= 400:
            text = " ".join(response.text.split())[:300]
            raise StatusError(response.status_code, f"{method} {url}: {response.status_code} {text}")
        return response
