"""Which queues oslo.messaging may delete. The real one is asked by tests/lab/test_lost.py."""

from __future__ import annotations

import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fournines.services.openstack.patches.startup import module

# What they use of these packages, as the real ones have it.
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
    """A port of this machine on which nobody listens yet."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound


@pytest.mark.parametrize(
    ("code", "listens", "stays"),
    [(541, False, True), (541, True, False), (404, False, False)],
    ids=["it waits for a broker", "it is broken", "another reason"],
)
def test_a_queue_stays_while_a_broker_is_away(
    broker: socket.socket, tmp_path: Path, code: int, listens: bool, stays: bool
) -> None:
    for name, content in PACKAGES.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    (tmp_path / "fournines_later.py").write_text(module())
    if listens:
        broker.listen()
    start = f"import sys; sys.path.insert(0, {str(tmp_path)!r}); import fournines_later\n"
    program = start + DELETE.format(port=broker.getsockname()[1], code=code, stays=stays)
    subprocess.run([sys.executable, "-c", program], check=True, timeout=60)
