"""The certificate that the operator has for the cloud's public name (`public` in the cloud file)."""

from __future__ import annotations

import datetime as dt
from pathlib import Path

from fournines.errors import NinesError
from fournines.model.cloud import Public

_WARN_DAYS = 14


def certificate(public: Public) -> str:
    """Chain and key, as the file has them. Raises NinesError where clients would refuse it."""
    text, _ = _read(public)
    return text


def problem(public: Public) -> str:
    """What its operator must soon do about it; empty: nothing."""
    try:
        _, ends = _read(public)
    except NinesError as error:
        return f"{error.message}: {error.remedy}"
    left = (ends - dt.datetime.now(dt.UTC)).days
    return f"{_of(public)} ends in {left} days: put a new one there, then nines apply" if left < _WARN_DAYS else ""


def _of(public: Public) -> str:
    return f"the certificate of {public.name} in {public.certificate}"


def _read(public: Public) -> tuple[str, dt.datetime]:
    """Its text, and when it ends."""
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization

    remedy = "public.certificate: the chain, its own certificate first, and the key without a passphrase, as PEM"
    try:
        data = Path(str(public.certificate)).read_bytes()
        first = x509.load_pem_x509_certificates(data)[0]
        key = serialization.load_pem_private_key(data, password=None)
    except (OSError, ValueError, TypeError) as error:
        raise NinesError(f"{_of(public)} cannot be read: {error}", remedy) from None
    if key.public_key() != first.public_key():
        raise NinesError(f"{_of(public)} has another one's key", remedy)
    names: list[str] = []
    for extension in first.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            names = extension.value.get_values_for_type(x509.DNSName)
    if not {public.name, f"*.{public.name.partition('.')[2]}"} & {name.lower() for name in names}:
        raise NinesError(f"{_of(public)} is made out to {', '.join(names) or 'nobody'}", "get one for that name")
    ends = first.not_valid_after_utc
    if ends < dt.datetime.now(dt.UTC):
        raise NinesError(f"{_of(public)} ended on {ends:%Y-%m-%d}", "put a new one there")
    return data.decode(), ends
