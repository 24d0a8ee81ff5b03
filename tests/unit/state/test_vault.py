"""Certificates: valid for server and client, reused, renewed before expiry, and reissued on request."""

from __future__ import annotations

import datetime as dt
import socket
import ssl
import threading
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

from fournines.state import Vault


@pytest.fixture
def vault(tmp_path: Path) -> Vault:
    return Vault(tmp_path / "vault")


def serial(chain: str) -> int:
    return x509.load_pem_x509_certificate(chain.encode()).serial_number


def peers_accept(vault: Vault, folder: Path, authority: str | None = None) -> bool:
    """Whether a mutual TLS handshake succeeds with the certificate `m` on both sides."""
    folder.mkdir()
    (folder / "m.pem").write_text("".join(vault.certificate("m", ["127.0.0.1"])))
    (folder / "ca.pem").write_text(authority or vault.ca())
    server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=str(folder / "ca.pem"))
    server.verify_mode = ssl.CERT_REQUIRED
    client = ssl.create_default_context(cafile=str(vault.ca_file))
    for one in (server, client):
        one.load_cert_chain(folder / "m.pem")
    here, there = socket.socketpair()
    refused: list[Exception] = []

    def serve() -> None:
        try:
            with server.wrap_socket(there, server_side=True) as link:
                link.send(b"x")
        except ssl.SSLError as error:
            refused.append(error)

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        with client.wrap_socket(here, server_hostname="127.0.0.1") as link:
            return link.recv(1) == b"x"
    except ssl.SSLError:
        return False
    finally:
        thread.join(10)


def test_members_authenticate_each_other_with_one_certificate(vault: Vault, tmp_path: Path) -> None:
    assert peers_accept(vault, tmp_path / "own")
    assert not peers_accept(vault, tmp_path / "foreign", authority=Vault(tmp_path / "another").ca())


def test_a_certificate_is_reused_until_addresses_change(vault: Vault) -> None:
    first = vault.certificate("m", ["10.0.0.1", "c1"])
    assert vault.certificate("m", ["c1", "10.0.0.1"]) == first
    series = vault.series("m")
    assert series[0]["pem"] == first[0]
    assert vault.series("m") == series
    changed = vault.certificate("m", ["c1"])
    assert serial(changed[0]) != serial(first[0])
    assert vault.series("m")[0]["pem"] == changed[0]


def test_no_certificate_outlives_the_ca(vault: Vault) -> None:
    vault.ca()
    authority = vault.certificates()["ca"].not_valid_after_utc
    first = vault.certificate("m", ["c1"], days=4000)
    assert vault.certificates()["m"].not_valid_after_utc == authority
    assert vault.certificate("m", ["c1"]) == first
    assert len(vault.series("m")) == 1, "a successor would not expire any later"


def test_a_forgotten_certificate_is_reissued_by_the_same_ca(vault: Vault, tmp_path: Path) -> None:
    authority = vault.ca()
    old = {name: vault.certificate(name, [name]) for name in ("a", "b")}
    vault.forget_certificates(["a", "ca", "never made"])
    assert vault.certificate("b", ["b"]) == old["b"]
    chain, key = vault.certificate("a", ["a"])
    assert (serial(chain) != serial(old["a"][0]), key != old["a"][1]) == (True, True)
    assert vault.ca() == authority
    for path in (tmp_path / "vault").iterdir():
        assert path.stat().st_mode & 0o077 == 0, path


def test_an_interrupted_renewal_leaves_no_mismatched_key(vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    from fournines.state import authority as module

    vault.certificate("m", ["c1"])
    written: list[Path] = []
    real = module.write_private

    def killed(path: Path, data: bytes) -> None:
        if path.suffix == ".pem":
            raise KeyboardInterrupt
        written.append(path)
        real(path, data)

    monkeypatch.setattr(module, "write_private", killed)
    with pytest.raises(KeyboardInterrupt):
        vault.certificate("m", ["c1", "c2"])
    assert [path.name for path in written] == ["m.key"]
    monkeypatch.undo()
    chain, key = vault.certificate("m", ["c1"])
    shape = Encoding.PEM, PublicFormat.SubjectPublicKeyInfo
    private = load_pem_private_key(key.encode(), password=None)
    certificate = x509.load_pem_x509_certificate(chain.encode())
    assert private.public_key().public_bytes(*shape) == certificate.public_key().public_bytes(*shape)


def test_listing_returns_all_certificates_and_creates_none(vault: Vault, tmp_path: Path) -> None:
    assert vault.certificates() == {}
    assert not (tmp_path / "vault").exists()
    vault.certificate("b", ["b"])
    vault.certificate("a", ["a"])
    listed = vault.certificates()
    assert list(listed) == ["a", "b", "ca"]
    assert listed["ca"].not_valid_after_utc - dt.datetime.now(dt.UTC) > dt.timedelta(days=3600)
