"""Field types and single-value validators of the spec's models.

A validator's message follows the key's path and is followed by the rejected value: `sla: must be ..., not '0.9'`.
"""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv4Network
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, WithJsonSchema

from fournines.model.spec.ranges import RANGE

NetworkName = Literal["management", "tunnel", "storage", "replication", "migration", "external", "public"]
RoleName = Literal["control", "network", "compute", "storage", "cell"]
StrategyName = Literal["active-active", "active-backup", "quorum", "anycast", "external"]

_DISK_NAME = "[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?"
_CLOUD_NAME = "[a-z]([a-z0-9-]{0,14}[a-z0-9])?"


def _host_name(name: str) -> str:
    # A range that survived expansion is invalid and has already been reported.
    if RANGE.search(name):
        return name
    if not re.fullmatch(r"[a-z]([a-z0-9-]{0,61}[a-z0-9])?", name) or name == "localhost":
        raise ValueError("must be a DNS label: a letter, then letters, digits and hyphens, at most 63")
    return name


def _domain_name(name: str) -> str:
    if not RANGE.search(name) and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}", name):
        raise ValueError("must be at most 63 letters, digits, dots, hyphens and underscores")
    return name


def _cloud_name(name: str) -> str:
    if not re.fullmatch(_CLOUD_NAME, name):
        raise ValueError("must be at most 16 lower-case letters, digits and inner hyphens, starting with a letter")
    if name == "images":
        raise ValueError("must differ from the state folder that holds lab images")
    return name


def _path(path: str) -> str:
    if not path.startswith(("/", "~/")) or not path.isprintable():
        raise ValueError("must be a path that starts with / or ~/")
    return path


def _machine(address: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9]([A-Za-z0-9.:-]{0,252}[A-Za-z0-9])?", address):
        raise ValueError("must be an address or a host name")
    return address


def public_name(name: str) -> str:
    name = name.lower()
    labels = name.split(".")
    good = all(re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", label) for label in labels)
    if not good or len(labels) < 2 or len(name) > 253 or labels[-1].isdigit():
        raise ValueError("must be a fully qualified DNS name, such as cloud.example.net")
    return name


def _dns_domain(name: str) -> str:
    name = name.lower()
    labels = name.split(".")
    if len(name) > 189 or not all(re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", label) for label in labels):
        raise ValueError("must be a DNS domain, such as dc1.example.net")
    return name


def url_path(path: str) -> str:
    if not re.fullmatch(r"/[!-~]*", path):
        raise ValueError("must be a Redfish path that starts with / and has no spaces")
    return path


def _user(name: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.@-]{0,62}", name):
        raise ValueError("must be a user name")
    return name


def _disk_name(name: str) -> str:
    if not re.fullmatch(_DISK_NAME, name):
        raise ValueError("a disk name must be at most 20 lower-case letters, digits and inner hyphens")
    return name


def _serial(number: str) -> str:
    if not RANGE.search(number) and not re.fullmatch(r"[!-~]{1,64}", number):
        raise ValueError("must be a serial number of at most 64 characters without spaces")
    return number


def _finding_code(code: str) -> str:
    if not re.fullmatch(r"[A-Z][A-Z0-9-]{2,40}", code):
        raise ValueError("must be a finding code of `nines check`, such as SPOF-HOST")
    return code


def _reason(text: str) -> str:
    if not text.strip() or not text.isprintable() or len(text) > 300:
        raise ValueError("must be a reason of at most 300 characters on one line")
    return text


def percentage(value: float) -> float:
    if value < 1:
        raise ValueError("must be a percentage, such as 99.99")
    return value


def _network(cidr: IPv4Network) -> IPv4Network:
    if not 8 <= cidr.prefixlen <= 29:
        raise ValueError("must have a prefix between /8 and /29")
    return cidr


def address_range(bounds: tuple[IPv4Address, IPv4Address]) -> tuple[IPv4Address, IPv4Address]:
    if bounds[0] > bounds[1]:
        raise ValueError(f"the lower address must come first: [{bounds[1]}, {bounds[0]}]")
    return bounds


def unique(names: tuple[str, ...]) -> tuple[str, ...]:
    if duplicates := [name for name in dict.fromkeys(names) if names.count(name) > 1]:
        raise ValueError(f"{duplicates[0]!r} is listed twice")
    return names


def _not_empty(names: tuple[str, ...]) -> tuple[str, ...]:
    if not names:
        raise ValueError("must not be empty")
    return names


def none_as_empty(value: object) -> object:
    return {} if value is None else value


# The schema's patterns are for editors, which see ranges unexpanded.
_RANGED = r"^(?:[0-9A-Za-z._-]|\[[0-9]+-[0-9]+\])+$"
CloudName = Annotated[str, AfterValidator(_cloud_name), Field(json_schema_extra={"pattern": f"^{_CLOUD_NAME}$"})]
HostName = Annotated[str, AfterValidator(_host_name)]
DomainName = Annotated[str, AfterValidator(_domain_name), WithJsonSchema({"type": "string", "pattern": _RANGED})]
DomainNames = Annotated[tuple[DomainName, ...], AfterValidator(unique)]
Roles = Annotated[
    # Not min_length, which does not count invalid items and would add a misleading error.
    tuple[RoleName, ...],
    AfterValidator(unique),
    AfterValidator(_not_empty),
    Field(json_schema_extra={"minItems": 1}),
]
Path = Annotated[str, AfterValidator(_path)]
DnsDomain = Annotated[str, AfterValidator(_dns_domain)]
Machine = Annotated[str, AfterValidator(_machine)]
User = Annotated[str, AfterValidator(_user)]
DiskName = Annotated[str, AfterValidator(_disk_name), Field(json_schema_extra={"pattern": f"^{_DISK_NAME}$"})]
SerialNumber = Annotated[str, AfterValidator(_serial)]
FindingCode = Annotated[str, AfterValidator(_finding_code)]
Reason = Annotated[str, AfterValidator(_reason)]
Port = Annotated[int, Field(ge=1, le=65535)]
Cidr = Annotated[IPv4Network, AfterValidator(_network)]
HostAddress = Annotated[
    IPv4Address,
    WithJsonSchema({"type": "string", "pattern": r"^[0-9.]*(?:\[[0-9]+-[0-9]+\][0-9.]*)*(?:/[0-9.]+)?$"}),
]
