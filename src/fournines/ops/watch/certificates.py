"""Expiry metrics for the API certificates and the internal ones. Probes only notice an expiry once all of them fail.

TLS verification is off here, since expired and untrusted certificates must be reported too.
"""

from __future__ import annotations

import contextlib
import socket
import ssl
import threading
from collections.abc import Callable, Generator, Mapping
from urllib.parse import urlsplit

from cryptography import x509
from prometheus_client import CollectorRegistry, Gauge

EVERY_S = 600.0
METRIC = "fournines_certificate_end_timestamp_seconds"
ISSUED_METRIC = "fournines_kept_certificate_end_timestamp_seconds"
Issued = Callable[[], Mapping[str, float]]
"""Returns the expiry (Unix time) of each certificate that was issued for the cloud's hosts, by name."""
_TIMEOUT_S = 5.0
"""The timeout for connecting, and again for the handshake."""


@contextlib.contextmanager
def watched(
    cloud: str, endpoints: Mapping[str, str], issued: Issued, registry: CollectorRegistry, every_s: float = EVERY_S
) -> Generator[None]:
    """Poll each service's https endpoint and the `issued` certificates for the duration of this block.

    An unreachable endpoint keeps its last value, and has no series until it is first reached.
    """
    served_expiry = Gauge(
        METRIC,
        "Expiry of the certificate that the endpoint last served, as Unix time.",
        ("cloud", "service"),
        registry=registry,
    )
    issued_expiry = Gauge(
        ISSUED_METRIC,
        "Expiry of the latest certificate issued for the cloud's hosts, as Unix time.",
        ("cloud", "certificate"),
        registry=registry,
    )
    stopped = threading.Event()

    def poll() -> None:
        while True:
            with contextlib.suppress(OSError, ValueError):
                for name, found in issued().items():
                    issued_expiry.labels(cloud, name).set(found)
            for service, url in endpoints.items():
                if stopped.is_set():
                    return
                with contextlib.suppress(OSError, ValueError):
                    # Fetch before `labels`, which would create the series with a value of 0.
                    found = expiry(url)
                    served_expiry.labels(cloud, service).set(found)
            if stopped.wait(every_s):
                return

    thread = threading.Thread(target=poll, name="certificates", daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join(2 * _TIMEOUT_S + 1)


def expiry(url: str) -> float:
    """The expiry (Unix time) of the certificate at this URL. Raises OSError, or ValueError if there is none."""
    if (at := urlsplit(url)).scheme != "https":
        raise ValueError(f"{url} has no TLS")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with (
        socket.create_connection((at.hostname or "", at.port or 443), timeout=_TIMEOUT_S) as plain,
        context.wrap_socket(plain, server_hostname=at.hostname) as secured,
    ):
        der = secured.getpeercert(binary_form=True)
    return x509.load_der_x509_certificate(der or b"").not_valid_after_utc.timestamp()
