"""Has oslo.messaging delete no queue that only waits for brokers.

A quorum queue without a majority answers 541, and oslo.messaging takes it for broken: it deletes it, and declares it
anew. But a broker that is off remembers the old one, and takes part in the new one with that when it returns. The
members no longer hold the same; what is sent is lost for good, and nothing looks ill. One that is really broken may go
while all brokers are there.
"""

import socket
import sys
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import SourceFileLoader
from types import ModuleType
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import LOADERS

DRIVER = "oslo_messaging._drivers.impl_rabbit"
_BROKEN = 541


def all_there() -> bool:
    """Whether each broker that this program is told of listens: those that are on their way do not."""
    configuration: Any = import_module("oslo_config.cfg").CONF
    try:
        for broker in import_module("oslo_messaging").TransportURL.parse(configuration).hosts:
            socket.create_connection((broker.hostname, broker.port), timeout=2).close()
    except OSError:
        return False
    return True


def kept(delete: "Callable[..., Any]") -> "Callable[..., Any]":
    """`delete` of a queue, but not on account of that answer while a broker is away."""

    def unless_it_waits(queue: Any, *arguments: Any, **options: Any) -> Any:
        if getattr(sys.exc_info()[1], "code", None) == _BROKEN and not all_there():
            return None
        return delete(queue, *arguments, **options)

    return unless_it_waits


class Driver(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        queue: Any = import_module("kombu.entity").Queue
        queue.delete = kept(queue.delete)


LOADERS[DRIVER] = lambda loader: Driver(loader.name, loader.path)
