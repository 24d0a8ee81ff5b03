"""The `site` section of a cloud file."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import AfterValidator, Field, ValidationError, ValidationInfo, field_validator

from fournines.model.spec.base import Model
from fournines.model.spec.fields import (
    DnsDomain,
    Machine,
    unique,
)

_SERVER = r"(?:[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9A-Fa-f:]+\])(?::(?P<port>[0-9]{1,5}))?"
_CREDENTIAL = r"(?:[A-Za-z0-9._~!$&*+,=-]|%[0-9A-Fa-f]{2})+"


def _url(url: str, pattern: str, problem: str) -> str:
    found = re.fullmatch(pattern, url)
    if found and 0 < int(found["port"] or 80) < 65536:
        return url.rstrip("/")
    # A ValueError would be reported with the rejected URL, and so with its password.
    shown = f"***@{url.rpartition('@')[2]}" if "@" in url else url
    raise ValidationError.from_exception_data(
        "URL", [{"type": "value_error", "input": shown, "ctx": {"error": ValueError(problem)}}]
    )


def _proxy(url: str) -> str:
    problem = "must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, with special characters percent-encoded"
    return _url(url, rf"https?://(?:{_CREDENTIAL}:{_CREDENTIAL}@)?{_SERVER}/?", problem)


def _mirror(url: str) -> str:
    problem = "must be an HTTP or HTTPS URL without credentials, such as http://mirror.example.net/debian"
    return _url(url, rf"https?://{_SERVER}(?:/[A-Za-z0-9._~%+/:-]*)?", problem)


class OpenStackSource(Model):
    """An apt suite with a later OpenStack release, for `nines upgrade` and for new hosts."""

    suite: Annotated[str, Field(pattern=r"^[a-z][a-z0-9.-]*$")]
    """Such as forky. Only the services' own packages come from it, and the libraries that they require."""
    services: Annotated[tuple[str, ...], AfterValidator(unique)] = ()
    """The services that take their packages from it. By default all of OpenStack."""
    mirror: Annotated[str, AfterValidator(_mirror)] | None = None
    """URL of the repository. By default the Debian mirror."""
    key_file: str | None = None
    """The repository's ASCII-armored public key, if Debian does not sign it."""


class Site(Model):
    """Site infrastructure that the hosts use."""

    ntp: Annotated[tuple[Machine, ...], AfterValidator(unique)] = ()
    """NTP servers, by name or address, for chrony or systemd-timesyncd on each host. If empty, each host keeps its own
    configuration. Ignored on containers."""
    domain: DnsDomain | None = None
    """DNS domain of the hosts, such as dc1.example.net."""
    proxy: Annotated[str, AfterValidator(_proxy)] | None = Field(default=None, repr=False)
    """HTTP proxy for apt, and for nothing else: http://[USER:PASSWORD@]HOST:PORT."""
    mirror: Annotated[str, AfterValidator(_mirror)] | None = None
    """URL of a Debian mirror, which replaces the hosts' own apt sources."""
    security_mirror: Annotated[str, AfterValidator(_mirror)] | None = None
    """URL of a mirror of debian-security. Requires `mirror`. By default security.debian.org."""
    openstack: OpenStackSource | None = None
    """Where a later OpenStack release comes from. Only for real hosts."""

    @field_validator("security_mirror")
    @classmethod
    def _needs_mirror(cls, url: str | None, info: ValidationInfo) -> str | None:
        # An invalid mirror is missing from `data`, and has been reported.
        if url and info.data.get("mirror", "") is None:
            raise ValueError("requires site.mirror, since the two replace the hosts' apt sources; write both")
        return url
