"""Stops oslo.messaging from deleting a quorum queue that has merely lost its majority.

Such a queue returns error 541, so oslo.messaging considers it broken, deletes it and declares it again. A broker that
was down still has the old queue's log, and joins the new queue with it. The replicas then diverge, and messages are
lost without any sign of a fault. With this patch, the queue is deleted only while all brokers are up.
"""

import socket
import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

DRIVER = "oslo_messaging._drivers.impl_rabbit"
_INTERNAL_ERROR = 541


def all_brokers_up() -> bool:
    """Whether every broker in the transport URL accepts connections. A broker that is still starting does not."""
    configuration: Any = import_module("oslo_config.cfg").CONF
    try:
        for broker in import_module("oslo_messaging").TransportURL.parse(configuration).hosts:
            socket.create_connection((broker.hostname, broker.port), timeout=2).close()
    except OSError:
        return False
    return True


def guard_delete(delete: "Callable[..., Any]") -> "Callable[..., Any]":
    """Wraps `Queue.delete` to do nothing while error 541 is being handled and a broker is down."""

    def guarded(queue: Any, *arguments: Any, **options: Any) -> Any:
        if getattr(sys.exc_info()[1], "code", None) == _INTERNAL_ERROR and not all_brokers_up():
            return None
        return delete(queue, *arguments, **options)

    return guarded


def guard_queues(_driver: object) -> None:
    queue: Any = import_module("kombu.entity").Queue
    queue.delete = guard_delete(queue.delete)


after_import(DRIVER, guard_queues)
