"""Keystone's side of single sign-on: its configuration, the paths that go through Apache, and its objects."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace

from fournines.model.cloud import Cloud
from fournines.model.resources import Directory, Resource
from fournines.model.steps import Check, Step
from fournines.services.openstack.common import admin_steps
from fournines.services.openstack.horizon.uploads import public_names
from fournines.services.openstack.oidc.options import NAME, PROTOCOL, Provider, providers
from fournines.state import Vault

CLAIM_PREFIX = "OIDC-"
"""Of the WSGI variables that hold claims. Those of request headers start with `HTTP_`, so no client can set one."""
APACHE_USER = "www-data"
_SOCKETS = "/var/lib/keystone-oidc"
SOCKET = f"{_SOCKETS}/uwsgi.sock"
"""Whoever can connect to it can log in as anyone. Its folder admits only Keystone and Apache."""
_MAPPING_PREFIX = "fournines-"
"""Marks the identity providers that came from the cloud file."""


def browser_path(provider: str) -> str:
    """Below it are `websso` and `redirect_uri`."""
    return f"/v3/auth/OS-FEDERATION/identity_providers/{provider}/protocols/{PROTOCOL}/"


def bearer_path(provider: str) -> str:
    return f"/v3/OS-FEDERATION/identity_providers/{provider}/protocols/{PROTOCOL}/auth"


def routes(cloud: Cloud) -> Iterable[str]:
    """The rules of Keystone's listener in HAProxy. The Host header selects the provider's virtual host."""
    names = providers(cloud)
    for name in names:
        yield f"acl {NAME}-{name} path_beg {browser_path(name)}"
        yield f"acl {NAME}-{name} path {bearer_path(name)}"
        yield f"http-request set-header Host {name}.{NAME} if {NAME}-{name}"
    yield from (f"use_backend {NAME} if {NAME}-{name}" for name in names)


def logins(cloud: Cloud) -> tuple[str, ...]:
    """The ACLs of `routes`. A login may be repeated on another controller, whatever its method."""
    return tuple(f"{NAME}-{name}" for name in providers(cloud))


def keystone_section(cloud: Cloud) -> str:
    """The end of keystone.conf. As text, because an option repeats.

    Without the prefix, a mapping that was made by hand could take any client's headers for claims."""
    names = (*cloud.vip_names, *public_names(cloud)) if providers(cloud) and "horizon" in cloud.services else ()
    dashboards = "".join(f"trusted_dashboard = https://{name}/auth/websso/\n" for name in dict.fromkeys(names))
    return f"\n[federation]\nassertion_prefix = {CLAIM_PREFIX}\n{dashboards}"


def uwsgi_options(cloud: Cloud) -> Mapping[str, str | int]:
    return {"uwsgi-socket": SOCKET, "chmod-socket": 666} if NAME in cloud.services else {}


def keystone_resources(cloud: Cloud) -> Iterable[Resource]:
    if NAME in cloud.services:
        yield Directory(path=_SOCKETS, owner="keystone", group=APACHE_USER, mode=0o750)


def register(cloud: Cloud, vault: Vault) -> Step:
    """Its check is a dry run. It follows all services, since they create roles."""
    step = admin_steps.step(
        cloud,
        vault,
        name="register the identity providers",
        done=Check(awaits="the identity providers to be registered"),
        program="keystone_federation.py",
        timeout=900,
        protocol=PROTOCOL,
        providers=[_described(name, each) for name, each in providers(cloud).items()],
    )
    request = json.dumps({**json.loads(step.run.stdin), "dry_run": True})
    done = replace(step.run, awaits=step.done.awaits, stdin=request, timeout=300)
    return replace(step, done=done, remedy=f"correct services.{NAME}.providers, or see nines logs {step.host} keystone")


def retire(cloud: Cloud, vault: Vault) -> Step:
    """Also in a cloud without the service, which may just have left the file."""
    declared = ", ".join(f"'{name}'" for name in ("", *providers(cloud)))
    query = (
        "SELECT i.id FROM keystone.identity_provider i JOIN keystone.federation_protocol p ON p.idp_id = i.id"
        f" WHERE i.enabled AND p.mapping_id = CONCAT('{_MAPPING_PREFIX}', i.id) AND i.id NOT IN ({declared})"
    )
    return admin_steps.step(
        cloud,
        vault,
        name="disable the undeclared identity providers",
        done=admin_steps.no_differences("the undeclared identity providers to be disabled", [query]),
        program="keystone_retire_providers.py",
        declared=list(providers(cloud)),
        mapping_prefix=_MAPPING_PREFIX,
    )


def _variable(claim: str) -> str:
    """mod_auth_openidc replaces HTTP's separators."""
    return CLAIM_PREFIX + re.sub(r"[()<>@,;:/\[\]?=]", "-", claim)


def _described(name: str, provider: Provider) -> Mapping[str, object]:
    return {
        "name": name,
        "mapping": _MAPPING_PREFIX + name,
        "issuer": provider.issuer,
        "minutes": provider.membership_minutes,
        "claims": {key: _variable(claim) for key, claim in {**provider.claims.model_dump(), "issuer": "iss"}.items()},
        "groups": {
            group: [(grant.domain or name, grant.project, role) for grant in grants for role in grant.roles]
            for group, grants in provider.groups.items()
        },
    }
