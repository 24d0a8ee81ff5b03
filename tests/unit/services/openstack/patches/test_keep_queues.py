"""Which queues oslo.messaging may delete. tests/lab/control/test_lost.py tests the real library."""

from __future__ import annotations

import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fournines.services.openstack.patches.startup import startup_source

# Minimal fakes of what the patch uses.
PACKAGES = {
    "kombu/entity.py": "class Queue:\n    there = True\n    def delete(self): self.there = False\n",
    "oslo_config/cfg.py": "CONF = None\n",
    "oslo_messaging/__init__.py": "class Host:\n    hostname = '127.0.0.1'\n"
    "class TransportURL:\n    @classmethod\n    def parse(cls, conf): cls.hosts = [Host()]; return cls\n",
    "oslo_messaging/_drivers/impl_rabbit.py": "from kombu.entity import Queue\n",
}
DELETE = """
import oslo_messaging
oslo_messaging.Host.port = {port}
from oslo_messaging._drivers import impl_rabbit

class Answer(Exception):
    code = {code}

queue = impl_rabbit.Queue()
try:
    raise Answer
except Answer:
    queue.delete()
assert queue.there is {stays}
queue.delete()
assert not queue.there
"""


@pytest.fixture
def broker() -> Iterator[socket.socket]:
    """A local port that is bound but not yet listening."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound


@pytest.mark.parametrize("resource_patches", [True, False], ids=["lab", "metal"])
@pytest.mark.parametrize(
    ("code", "listens", "stays"),
    [(541, False, True), (541, True, False), (404, False, False)],
    ids=["broker down", "queue broken", "other error"],
)
def test_a_queue_is_not_deleted_while_a_broker_is_down(
    broker: socket.socket, tmp_path: Path, code: int, listens: bool, stays: bool, resource_patches: bool
) -> None:
    for name, content in PACKAGES.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    (tmp_path / "startup.py").write_text(startup_source(resource_patches))
    (tmp_path / "startup.pth").write_text("import startup\n")
    if listens:
        broker.listen()
    start = f"import site; site.addsitedir({str(tmp_path)!r})\n"
    program = start + DELETE.format(port=broker.getsockname()[1], code=code, stays=stays)
    subprocess.run([sys.executable, "-ISc", program], check=True, timeout=60)
