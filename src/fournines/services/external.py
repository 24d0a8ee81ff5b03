"""What services share that connect to a server of another operator: key types, the operator's files, and guards."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Annotated

from pydantic import AfterValidator

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.model.protocols import ConfigError
from fournines.model.steps import Command, PreflightCheck

HOST_PATTERN = r"[A-Za-z0-9](?:[A-Za-z0-9.-]{0,251}[A-Za-z0-9])?"
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.DOTALL)


def server(address: str) -> str:
    if not re.fullmatch(HOST_PATTERN, address):
        raise ValueError("must be an IPv4 address or a host name, without a port")
    if address == "localhost" or address.startswith("127."):
        raise ValueError("must be an address at which all hosts reach the same server")
    return address


Server = Annotated[str, AfterValidator(server)]


def is_external(cloud: Cloud, service: str) -> bool:
    return service in cloud.services and cloud.services[service].strategy.supervisor == "elsewhere"


def stray_options(cloud: Cloud, service: str, keys: Iterable[str]) -> Iterable[ConfigError]:
    """Keys of an external server would be ignored without the strategy, and the cloud would run its own."""
    if not is_external(cloud, service):
        for key in (key for key in keys if cloud.services[service].options[key]):
            text = f"services.{service}.{key} describes an external server: add `strategy: external`, or remove the key"
            yield ConfigError(("services", service, key), text)


def read_password(path: str, key: str) -> str:
    """The one line of a password file on this machine. `key`: where the cloud file names it. Raises NinesError."""
    password = read_text(path, key).removesuffix("\n")
    if not password or not password.isprintable():
        raise unusable(path, key, "it must hold the password, on one line")
    return password


def read_authority(path: str, key: str) -> str:
    """Only the certificates of a PEM file on this machine, since hosts get a world-readable copy. Raises NinesError."""
    import ssl

    pem = "".join(f"{each}\n" for each in _CERTIFICATE.findall(read_text(path, key)))
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=pem)
    except (OSError, ValueError, TypeError):
        raise unusable(path, key, "it must hold CA certificates in PEM format") from None
    return pem


def read_text(path: str, key: str) -> str:
    """A file on this machine that the cloud file names at `key`. Raises NinesError."""
    try:
        return Path(path).expanduser().read_text(encoding="utf-8")
    except (OSError, ValueError) as error:
        raise unusable(path, key, (error.strerror or "") if isinstance(error, OSError) else "not UTF-8") from None


def unusable(path: str, key: str, why: str) -> NinesError:
    return NinesError(f"cannot use {path}: {why}", f"correct the file, or {key}", code="SERVICE-FILE-UNUSABLE")


def switch_obstacles(cloud: Cloud, service: str, *, own: str, external: str) -> Iterable[PreflightCheck]:
    """Refuses to switch between the cloud's own servers and external ones. `own`, `external`: a file that each
    strategy leaves on the controllers."""
    path, was = (own, "its own") if is_external(cloud, service) else (external, "an external")
    for host in cloud.having("control"):
        message = f"{host.name} was built with {was} {service}, whose data would not move"
        yield PreflightCheck(
            host=host.name,
            found=Command.shell('test -e "$1" && echo "$2"', "sh", path, message),
            remedy=f"restore the previous services.{service}.strategy. To rebuild the cloud and lose all its data: "
            "reinstall its hosts (a lab: nines down)",
        )
