"""Certificate expiry metrics, against a real TLS server."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography import x509
from fake_cloud import FakeCloud
from prometheus_client import CollectorRegistry

from fournines.ops.watch import certificates
from fournines.state import Vault

_NAME = "fournines_certificate_end_timestamp_seconds"
_LABELS = {"cloud": "lab", "service": "keystone"}


def serve(keystone: FakeCloud, folder: Path, days: int) -> float:
    """Serve a new certificate from now on, and return its expiry."""
    Vault(folder).certificate("short", ["127.0.0.1"], days=days)
    keystone._tls.load_cert_chain(folder / "short.pem", folder / "short.key")  # pyright: ignore[reportPrivateUsage]
    shown = x509.load_pem_x509_certificate((folder / "short.pem").read_bytes())
    return shown.not_valid_after_utc.timestamp()


def until(good: Callable[[], bool]) -> None:
    ends = time.monotonic() + 30
    while not good():
        assert time.monotonic() < ends
        time.sleep(0.02)


def test_the_metric_follows_the_served_certificate(keystone: FakeCloud, tmp_path: Path) -> None:
    registry = CollectorRegistry()
    endpoints = {"keystone": keystone.api().endpoints["keystone"]}

    def exported() -> float | None:
        return registry.get_sample_value(_NAME, _LABELS)

    with certificates.watched("lab", endpoints, dict, registry, 0.05):
        until(lambda: exported() is not None)
        assert (exported() or 0) > time.time() + 300 * 86400
        soon = serve(keystone, tmp_path, 10)
        until(lambda: exported() == soon)
        assert soon < time.time() + 11 * 86400
        keystone.become("refuse")
        time.sleep(0.2)
        assert exported() == soon, "the last value stays"


def test_an_http_endpoint_gets_no_handshake() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        with pytest.raises(ValueError, match="no TLS"):
            certificates.expiry(f"http://127.0.0.1:{server.getsockname()[1]}/")
        with pytest.raises(BlockingIOError):
            server.accept()


def test_an_expired_certificate_is_reported_too(keystone: FakeCloud, tmp_path: Path) -> None:
    expired = serve(keystone, tmp_path, -1)
    assert expired < time.time()
    assert certificates.expiry(keystone.api().endpoints["keystone"]) == expired


def test_an_endpoint_never_reached_has_no_series() -> None:
    registry = CollectorRegistry()
    with socket.create_server(("127.0.0.1", 0)) as closed:
        url = f"https://127.0.0.1:{closed.getsockname()[1]}"
    calls = 0

    def issued() -> dict[str, float]:
        nonlocal calls
        calls += 1
        if calls == 1:
            raise ValueError("being written")
        return {"galera-c1": 1.5e9}

    with pytest.raises(OSError, match="refused"):
        certificates.expiry(url)
    made = {"cloud": "lab", "certificate": "galera-c1"}
    with certificates.watched("lab", {"keystone": url}, issued, registry, 0.01):
        # Internal certificates, which no client sees.
        until(lambda: registry.get_sample_value(certificates.ISSUED_METRIC, made) == 1.5e9)
    assert registry.get_sample_value(_NAME, _LABELS) is None
