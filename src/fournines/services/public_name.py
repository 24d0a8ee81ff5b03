"""The operator's TLS certificate for the cloud's public name (`public` in the cloud file)."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from fournines.errors import NinesError
from fournines.model.cloud import Public
from fournines.model.steps import Command
from fournines.services import FactsByHost, StatusLine

if TYPE_CHECKING:
    from cryptography import x509

_WARN_DAYS = (14, 30)
"""A sixth of its life, within these bounds: an ACME client renews a certificate when a third is left."""


def certificate(public: Public, also: Iterable[str] = ()) -> str:
    """The chain and key as PEM. Raises NinesError if clients would reject it for its name, or for one of `also`."""
    text, _ = _read(public, also)
    return text


def installed(path: str) -> Command:
    """Facts: the `serial` of a host's copy, in hexadecimal; 0 if it has none."""
    script = 'line=$(openssl x509 -noout -serial -in "$0") || line=0; printf \'{"serial": "%s"}\' "${line#serial=}"'
    return Command.shell(script, path, awaits="the public certificate's serial number")


def problems(public: Public, also: Iterable[str], facts: FactsByHost) -> Iterable[StatusLine]:
    """Status lines if the certificate is invalid or expires soon, or if hosts have another one `installed`."""
    try:
        _, leaf = _read(public, also)
    except NinesError as error:
        yield StatusLine(f"{error.message}: {error.remedy}", trouble=True, code=error.code)
        return
    days = (leaf.not_valid_after_utc - dt.datetime.now(dt.UTC)).days
    life = (leaf.not_valid_after_utc - leaf.not_valid_before_utc).days
    least, most = _WARN_DAYS
    if days < min(max(life // 6, least), most):
        text = f"{_describe(public)} expires in {days} days: replace the file, then run nines apply"
        yield StatusLine(text, trouble=True, code="PUBLIC-CERT-EXPIRING")
    if stale := [host for host, each in facts.items() if each and int(each["serial"], 16) != leaf.serial_number]:
        text = f"{_describe(public)} is not the one on {', '.join(stale)}: nines apply"
        yield StatusLine(text, trouble=True, code="CERT-MISMATCH", subject=public.name)


def _describe(public: Public) -> str:
    return f"the certificate of {public.name} in {public.certificate}"


def _read(public: Public, also: Iterable[str]) -> tuple[str, x509.Certificate]:
    """The file's text, and its first certificate."""
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization

    remedy = "public.certificate must be a PEM file with the chain, leaf first, and the unencrypted private key"
    try:
        data = Path(str(public.certificate)).read_bytes()
        leaf = x509.load_pem_x509_certificates(data)[0]
        key = serialization.load_pem_private_key(data, password=None)
    except (OSError, ValueError, TypeError) as error:
        raise NinesError(f"cannot read {_describe(public)}: {error}", remedy, code="PUBLIC-CERT-UNREADABLE") from None
    if key.public_key() != leaf.public_key():
        raise NinesError(f"{_describe(public)} does not match the private key", remedy, code="PUBLIC-CERT-KEY-MISMATCH")
    names: list[str] = []
    for extension in leaf.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            names = extension.value.get_values_for_type(x509.DNSName)
    needed, valid = dict.fromkeys((public.name, *also)), {name.lower() for name in names}
    if not all({name, f"*.{name.partition('.')[2]}"} & valid for name in needed):
        raise NinesError(
            f"{_describe(public)} is valid for {', '.join(names) or 'no DNS name'}",
            f"get a certificate for {', '.join(needed)}",
            code="PUBLIC-CERT-NAME-MISMATCH",
        )
    expiry = leaf.not_valid_after_utc
    if expiry < dt.datetime.now(dt.UTC):
        raise NinesError(
            f"{_describe(public)} expired on {expiry:%Y-%m-%d}", "replace the file", code="PUBLIC-CERT-EXPIRED"
        )
    return data.decode(), leaf
