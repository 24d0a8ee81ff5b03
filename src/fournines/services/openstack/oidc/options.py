"""The identity providers in the cloud file."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Annotated

from pydantic import AfterValidator, BeforeValidator, Field

from fournines.model.cloud import Cloud
from fournines.model.spec import fields
from fournines.services import Options
from fournines.services.external import HOST_PATTERN
from fournines.services.openstack.common import admin_steps
from fournines.services.openstack.keystone_identity import Line

NAME = "oidc"
PROTOCOL = "openid"
"""Keystone's name for it, which must also be one of its auth methods."""


def _literal(text: str) -> str:
    """Apache has no way to escape these in every directive."""
    if not re.fullmatch(r"[ -~]{1,255}", text) or re.search(r"""["'\\$%{}]""", text):
        raise ValueError("must be 1 to 255 ASCII characters, without quotes, backslashes, braces, $ and %")
    return text


def _url(text: str) -> str:
    if not re.fullmatch(rf"https://{HOST_PATTERN}(:\d{{1,5}})?(/\S*)?", text):
        raise ValueError("must be an https:// URL")
    return _literal(text)


def _issuer(text: str) -> str:
    if re.search(r"[?#;]|/\.well-known/", text):
        raise ValueError("must be the `issuer` in the provider's discovery document, not that document's URL")
    return _url(text)


def _word(text: str) -> str:
    if " " in text:
        raise ValueError("must not contain a space")
    return _literal(text)


def _provider_name(name: str) -> str:
    if not re.fullmatch(r"[a-z]([a-z0-9-]{0,46}[a-z0-9])?", name):
        raise ValueError("must be at most 48 lower-case letters, digits and hyphens, starting with a letter")
    if name in ("default", admin_steps.STACK_ADMIN[0]):
        raise ValueError("must not name a domain that holds the cloud's service accounts")
    return name


def _object_name(name: str) -> str:
    if not (0 < len(name) <= 64 and name.isprintable() and name == name.strip()):
        raise ValueError("must be 1 to 64 characters, without a space at either end")
    return name


def _group_name(name: str) -> str:
    # Claims reach Keystone in Latin-1, with `?` for other characters and `;` between values.
    if re.search(r"[;?]|[^ -\xff]", name):
        raise ValueError("must have only Latin-1 characters, and neither ; nor ?")
    return _object_name(name)


def _none_as_no_grants(value: object) -> object:
    return () if value is None else value


_Word = Annotated[str, AfterValidator(_word)]
_Name = Annotated[str, AfterValidator(_object_name)]


class Secret(Options):
    file: fields.Path
    """A file on this machine with the secret, on one line."""


class Claims(Options):
    id: _Word = "sub"
    """Identifies a user for ever. Changing it changes all users' IDs."""
    name: _Word = "preferred_username"
    """The user's name. A login without this claim is refused."""
    groups: _Word = "groups"
    """The list of the user's groups."""


class Grant(Options):
    project: _Name
    """Created if it is missing, and never deleted."""
    domain: _Name | None = None
    """The project's domain. Default: the provider's own."""
    roles: tuple[_Name, ...] = Field(default=("member",), min_length=1)
    """The group's roles in that project."""


_Grants = Annotated[tuple[Grant, ...], BeforeValidator(_none_as_no_grants)]


def _distinct_groups(groups: dict[str, _Grants]) -> dict[str, _Grants]:
    # Keystone's database ignores case.
    fields.unique(tuple(name.lower() for name in groups))
    return groups


_Groups = Annotated[dict[Annotated[str, AfterValidator(_group_name)], _Grants], AfterValidator(_distinct_groups)]


class Provider(Options):
    issuer: Annotated[str, AfterValidator(_issuer)]
    """`issuer` in the provider's discovery document, exactly."""
    jwks_uri: Annotated[str, AfterValidator(_url)]
    """`jwks_uri` in that document: the keys that sign the tokens of command-line clients."""
    client_id: _Word
    """The confidential client that is registered for this cloud."""
    client_secret: Secret
    """That client's secret."""
    ca_file: fields.Path | None = None
    """A PEM file on this machine with the provider's CA. Default: Debian's public CAs."""
    label: Line | None = None
    """The choice in Horizon's login form. Default: the provider's name."""
    scopes: tuple[_Word, ...] = ("profile",)
    """The scopes that a browser's login requests, besides `openid`."""
    audiences: tuple[Annotated[str, AfterValidator(_literal)], ...] = ()
    """Values of `aud` that are accepted in a command-line client's token, besides `client_id`."""
    claims: Claims = Claims()
    """The names of the claims."""
    groups: _Groups = Field(default_factory=dict[str, _Grants])
    """The provider's groups whose members may log in, each with its roles. Default: all users may, without a role."""
    membership_minutes: int = Field(default=60, ge=1, le=525_600)
    """How long a group membership outlasts the last login that showed it, also for trusts and application
    credentials."""


def _distinct_issuers(providers: dict[str, Provider]) -> dict[str, Provider]:
    if len({each.issuer.lower() for each in providers.values()}) < len(providers):
        raise ValueError("must each have another `issuer`")
    return providers


class OidcOptions(Options):
    providers: Annotated[
        dict[Annotated[str, AfterValidator(_provider_name)], Provider], AfterValidator(_distinct_issuers)
    ] = Field(default_factory=dict[str, Provider])
    """The identity providers, by name. Each gets a Keystone domain of that name."""


def providers(cloud: Cloud) -> Mapping[str, Provider]:
    return OidcOptions.model_validate(cloud.services[NAME].options).providers if NAME in cloud.services else {}
