"""`--os-cloud`: any OpenStack cloud, from a member's clouds.yaml."""

from __future__ import annotations

import re
from dataclasses import dataclass
from importlib import import_module
from typing import Any

from fournines.clients.prober.run import Beat
from fournines.clients.probes import Api, ApiProbe, api_probe
from fournines.errors import NinesError, one_line

_TYPES = {
    "compute": "compute-read",
    "network": "network-read",
    "block-storage": "volume-read",
    "image": "image-read",
    "orchestration": "stack-read",
    "load-balancer": "balancer-read",
    "dns": "zone-read",
    "key-manager": "secret-read",
}
"""Service type -> a probe that the default policy allows a member."""
_VERSION = re.compile(r"(?<!/)(/swift)?/v\d[\d.]*(/(AUTH_)?[0-9a-f-]{32,})?$")
_LOGIN_EVERY_S = 30.0
"""A login costs the provider a password hash and a line in its audit trail."""


@dataclass(frozen=True, slots=True)
class OsCloud:
    name: str
    """Fit for a label and a file name."""
    sla: float

    @classmethod
    def named(cls, name: str, sla: float) -> OsCloud:
        return cls(re.sub(r"[^A-Za-z0-9_.-]", "_", name)[:100], sla)


def rejected(name: str) -> NinesError:
    message = f"Keystone rejected the credentials of {name}; stopped, to avoid a lockout"
    return NinesError(message, "correct them in clouds.yaml", code="WATCH-CREDENTIALS-REJECTED")


def discover(name: str) -> Api:
    """Log in once, and read the catalog. Raises NinesError."""
    config, sdk, keystoneauth = map(
        import_module, ("openstack.config", "openstack.exceptions", "keystoneauth1.exceptions")
    )
    try:
        region = config.OpenStackConfig().get_one(cloud=name, api_timeout=20)
        if not (region.auth.get("password") or region.auth.get("application_credential_secret")):
            raise _unusable(name, "it has neither a password nor an application credential")
        session = region.get_session()
        access = session.auth.get_access(session)
    except keystoneauth.Unauthorized:
        raise rejected(name) from None
    except (
        sdk.SDKException,
        keystoneauth.ClientException,
        import_module("yaml").YAMLError,
        OSError,
        TypeError,
        AttributeError,
    ) as error:
        # A YAML error quotes the line, which may hold the password.
        mark = getattr(error, "problem_mark", None)
        raise _unusable(name, f"{mark.name}:{mark.line + 1}: not YAML" if mark else one_line(error)) from None
    if not access.project_id:
        raise _unusable(name, "it names no project")
    endpoints = {"keystone": root_of(region.auth["auth_url"])}
    for kind, service in {
        **{it: api_probe(probe).service for it, probe in _TYPES.items()},
        "object-store": "radosgw",
    }.items():
        where = {
            "interface": region.get_interface(kind) or "public",
            "region_name": region.get_region_name(kind) or None,
        }
        if url := region.get_endpoint(kind) or next(iter(access.service_catalog.get_urls(kind, **where)), None):
            endpoints[service] = root_of(url)
    return Api(
        endpoints=endpoints,
        ca_file=session.verify if isinstance(session.verify, str) else "",
        verify=bool(session.verify),
        username=access.username,
        password="",
        project=access.project_name,
        region=region.get_region_name() or "us-east-1",
        auth=_auth(region.auth, access),
    )


def root_of(url: str) -> str:
    """An endpoint without its version and project. A proxy's path prefix stays."""
    return _VERSION.sub("", url.rstrip("/"))


def member_probes(api: Api) -> list[ApiProbe]:
    return [probe for probe in map(api_probe, ("token", "read", *_TYPES.values())) if probe.service in api.endpoints]


def beat_of(probe: ApiProbe, speed: float) -> Beat:
    """With deadlines for a cloud across the Internet."""
    interval_s = max(probe.interval_s / speed, _LOGIN_EVERY_S * (probe.name == "token"))
    return Beat(probe=probe.name, interval_s=interval_s, deadline_s=max(probe.deadline_s, 5))


def _auth(given: Any, access: Any) -> dict[str, Any]:
    if secret := given.get("application_credential_secret"):
        credential = {"id": access.application_credential_id, "secret": str(secret)}
        return {"identity": {"methods": ["application_credential"], "application_credential": credential}}
    user = {"id": access.user_id, "password": str(given["password"])}
    return {
        "identity": {"methods": ["password"], "password": {"user": user}},
        "scope": {"project": {"id": access.project_id}},
    }


def _unusable(name: str, why: str) -> NinesError:
    return NinesError(f"cannot watch {name}: {why}", "check its entry in clouds.yaml", code="WATCH-OS-CLOUD-UNUSABLE")
