"""A cloud's certificate authorities and the certificates that they issue, stored in the vault's folder.

The node CA issues the certificates that compute, network and storage hosts hold. etcd and Galera do not trust it, since
they accept every certificate of a trusted CA.

This is a separate module so that commands without certificates (check, predict) skip the slow import of `cryptography`.
"""

from __future__ import annotations

import datetime as dt
import ipaddress
import json
import secrets
import time
from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path
from typing import cast

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from fournines.state import series
from fournines.state.files import write_private
from fournines.state.rotation import Phase

RENEWED_WITH = 1 / 3
"""The share of its life that a certificate has left when its successor is due."""
_DAY = dt.timedelta(days=1)
_USAGE = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])


def _name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _subject_names(addresses: Iterable[str]) -> x509.SubjectAlternativeName:
    names: list[x509.GeneralName] = []
    for address in addresses:
        try:
            names.append(x509.IPAddress(ipaddress.ip_address(address)))
        except ValueError:
            names.append(x509.DNSName(address))
    return x509.SubjectAlternativeName(names)


def certificate(
    folder: Path, name: str, addresses: Iterable[str], days: float | None, *, node: bool = False
) -> tuple[str, str]:
    """Implements `Vault.certificate`. Not thread-safe."""
    wanted = _subject_names(sorted(set(addresses)))
    issuer, _ = authority(folder, node=node)
    ca_expiry = _ca_expiry(folder)
    path, key_path = folder / f"{name}.pem", folder / f"{name}.key"
    if path.exists() and key_path.exists():
        old = x509.load_pem_x509_certificate(path.read_bytes())
        names = old.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        expiry = old.not_valid_after_utc
        usage = old.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
        if expiry <= ca_expiry and (names, usage) == (wanted, _USAGE) and old.issuer == issuer.subject:
            if days is None and expiry < ca_expiry:
                key = cast(ec.EllipticCurvePublicKey, old.public_key())
                longer = _builder(old.subject, key, old.not_valid_before_utc, ca_expiry)
                write_private(path, _sign(folder, longer, names, node))
            return path.read_text(), key_path.read_text()
        # Delete the certificate before replacing its key, so that a crash leaves no mismatched pair.
        path.unlink()
    now = dt.datetime.now(dt.UTC)
    end = ca_expiry if days is None else min(now + days * _DAY, ca_expiry)
    chain, private = _issue(folder, name, wanted, now - _DAY, end, node)
    # The key first: an existing certificate marks the pair as complete.
    write_private(key_path, private)
    write_private(path, chain)
    return chain.decode(), private.decode()


def issue_ahead(folder: Path, name: str, days: Iterable[float], *, node: bool = False) -> list[series.Entry]:
    """Implements `Vault.series`. `days`: the life of each successor. Not thread-safe."""
    if found := series.read(folder, name):
        return found
    text = (folder / f"{name}.pem").read_text()
    first = x509.load_pem_x509_certificate(text.encode())
    key = cast(ec.EllipticCurvePublicKey, first.public_key())
    names = first.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    ca_expiry = _ca_expiry(folder)
    # Every certificate is valid from a day before it is due, for clocks that are behind.
    due = first.not_valid_before_utc + _DAY
    end = first.not_valid_after_utc
    found = [_entry(due, end, text)]
    for life in days:
        if end >= ca_expiry:
            break
        due = end - (end - due) * RENEWED_WITH
        end = min(due + life * _DAY, ca_expiry)
        shared = first.serial_number >> series.OWN_SERIAL_BITS << series.OWN_SERIAL_BITS
        serial = shared | secrets.randbits(series.OWN_SERIAL_BITS)
        signed = _sign(folder, _builder(first.subject, key, due - _DAY, end, serial), names, node)
        found.append(_entry(due, end, signed.decode()))
    write_private(series.file_of(folder, name), json.dumps(found))
    return found


def _entry(due: dt.datetime, end: dt.datetime, pem: str) -> series.Entry:
    return {"from": int(due.timestamp()), "until": int(end.timestamp()), "pem": pem}


def _ca_expiry(folder: Path) -> dt.datetime:
    """A certificate that outlived the CA would look valid but fail verification. The node CA is never the older one."""
    return authority(folder)[0].not_valid_after_utc


def expired(folder: Path, name: str, addresses: Iterable[str]) -> tuple[str, str]:
    """Implements `Vault.expired`."""
    now = dt.datetime.now(dt.UTC)
    chain, private = _issue(folder, name, _subject_names(sorted(set(addresses))), now - 30 * _DAY, now - _DAY)
    return chain.decode(), private.decode()


def _builder(
    subject: x509.Name, key: ec.EllipticCurvePublicKey, start: dt.datetime, end: dt.datetime, serial: int = 0
) -> x509.CertificateBuilder:
    builder = x509.CertificateBuilder(None, subject, key, serial or x509.random_serial_number())
    identifier = x509.SubjectKeyIdentifier.from_public_key(key)
    return builder.not_valid_before(start).not_valid_after(end).add_extension(identifier, critical=False)


def _issue(
    folder: Path,
    name: str,
    addresses: x509.SubjectAlternativeName,
    not_before: dt.datetime,
    not_after: dt.datetime,
    node: bool = False,
) -> tuple[bytes, bytes]:
    """A new certificate and its new key, as PEM."""
    key = ec.generate_private_key(ec.SECP256R1())
    return _sign(folder, _builder(_name(name), key.public_key(), not_before, not_after), addresses, node), _pem(key)


def _sign(folder: Path, builder: x509.CertificateBuilder, addresses: x509.SubjectAlternativeName, node: bool) -> bytes:
    issuer, issuer_key = authority(folder, node=node)
    signed = (
        builder.issuer_name(issuer.subject)
        .add_extension(addresses, critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_USAGE, critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
        .sign(issuer_key, hashes.SHA256())
    )
    return signed.public_bytes(serialization.Encoding.PEM)


def _files(folder: Path, node: bool) -> tuple[Path, Path, Path]:
    """A CA's trusted certificates, its key, and its next key."""
    stem, suffix = ("node-ca", "crt") if node else ("ca", "pem")
    return folder / f"{stem}.{suffix}", folder / f"{stem}.key", folder / f"{stem}-next.key"


def trusted(folder: Path, *, node: bool = False) -> str:
    """A CA's certificate as PEM; two during a rotation."""
    authority(folder, node=node)
    return _files(folder, node)[0].read_text()


def authority(folder: Path, *, node: bool = False) -> tuple[x509.Certificate, ec.EllipticCurvePrivateKey]:
    """The certificate and key of the CA that issues certificates, created on first use."""
    path, key_path, _ = _files(folder, node)
    if not path.exists():
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        if node:
            authority(folder)
        write_private(path, _self_signed(_new_key(key_path), node))
    return _issuer(path.read_bytes(), key_path.read_bytes())


@lru_cache(maxsize=4)
def _issuer(certificates_pem: bytes, key_pem: bytes) -> tuple[x509.Certificate, ec.EllipticCurvePrivateKey]:
    key = serialization.load_pem_private_key(key_pem, password=None)
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise TypeError("ca.key is not an elliptic-curve key")
    known = x509.load_pem_x509_certificates(certificates_pem)
    return next((each for each in known if each.public_key() == key.public_key()), known[0]), key


def rotate(folder: Path, phase: Phase) -> None:
    """Bring both CAs' files into that phase. Idempotent, and each write leaves a usable vault."""
    for node in (False, True):
        current, _ = authority(folder, node=node)
        path, key, next_key = _files(folder, node)
        if phase == "add" and len(x509.load_pem_x509_certificates(path.read_bytes())) == 1:
            write_private(path, path.read_bytes() + _self_signed(_new_key(next_key), node))
        elif phase == "switch" and next_key.exists():
            next_key.replace(key)
        elif phase == "retire":
            write_private(path, current.public_bytes(serialization.Encoding.PEM))


def _new_key(path: Path) -> ec.EllipticCurvePrivateKey:
    key = ec.generate_private_key(ec.SECP256R1())
    write_private(path, _pem(key))
    return key


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def _self_signed(key: ec.EllipticCurvePrivateKey, node: bool) -> bytes:
    now = dt.datetime.now(dt.UTC)
    subject = _name(f"fournines {'node CA' if node else 'CA'} {secrets.token_hex(4)}")
    certificate = (
        _builder(subject, key.public_key(), now - _DAY, now + 3650 * _DAY)
        .issuer_name(subject)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(
            x509.KeyUsage(
                digital_signature=True,
                key_cert_sign=True,
                crl_sign=True,
                content_commitment=False,
                key_encipherment=False,
                data_encipherment=False,
                key_agreement=False,
                encipher_only=False,
                decipher_only=False,
            ),
            critical=True,
        )
        .sign(key, hashes.SHA256())
    )
    return certificate.public_bytes(serialization.Encoding.PEM)


def certificates(folder: Path) -> dict[str, x509.Certificate]:
    """Implements `Vault.certificates`."""
    found: dict[str, x509.Certificate] = {}
    now = time.time()
    for name in sorted(path.stem for path in folder.glob("*.pem")):
        due = [each["pem"] for each in series.read(folder, name) if each["from"] <= now]
        pem = due[-1].encode() if due else (folder / f"{name}.pem").read_bytes()
        # Of two CAs the older one, which must stay valid until the rotation ends.
        found[name] = x509.load_pem_x509_certificates(pem)[0]
    return found
