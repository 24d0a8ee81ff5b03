"""The lab cloud, and a vault with predictable secrets, so that rendered files are reproducible."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterable, Iterator
from functools import partial
from pathlib import Path

import pytest
from fake_openstack import There
from real_hosts import Metal, metal_cloud, optional_services

from fournines.model import Cloud, load
from fournines.services import catalogue
from fournines.state import Vault

REPOSITORY = Path(__file__).parents[3]


class NamedVault(Vault):
    """Derives each secret from its name."""

    def password(self, name: str) -> str:
        return f"PASSWORD({name})"

    def key(self, name: str, size: int = 32) -> bytes:
        return (name.encode() + b"." * size)[:size]

    def ca(self) -> str:
        return "CA\n"

    def node_cas(self) -> str:
        return "CA\nNODE CA\n"

    def series(self, name: str, first_days: Iterable[float] = (), *, node: bool = False) -> list:
        return [{"from": 0, "until": 1, "pem": f"SERIES({name})\n"}]

    def certificate(
        self, name: str, addresses: Iterable[str], days: float | None = 397, *, node: bool = False
    ) -> tuple[str, str]:
        return f"{'NODE ' * node}CERTIFICATE({name}: {', '.join(addresses)})\n", f"KEY({name})\n"


@pytest.fixture(scope="session")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    """The lab cloud with every service enabled."""
    path = tmp_path_factory.mktemp("cloud") / "lab.yaml"
    services = f"services: {json.dumps(optional_services(path.parent))}\n"
    path.write_text((REPOSITORY / "clouds/lab.yaml").read_text() + services)
    return load(path, catalogue())


@pytest.fixture
def metal(tmp_path: Path) -> Metal:
    return partial(metal_cloud, tmp_path)


@pytest.fixture
def there() -> Iterator[There]:
    with There() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def vault(tmp_path: Path) -> Vault:
    return NamedVault(tmp_path / "vault")
