"""Makes RPC clients fail over from an unresponsive broker.

oslo.messaging consumes for at most 5 s at a time, and kombu waits 5 s for a connection. So the consumer's timeout is
raised from kombu's error callback, before kombu selects the next broker, and each retry goes to the same one. That ends
only when connecting fails sooner, as after the ARP entry expires; with a hung broker it never does.
"""

from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

TCP_CONNECT_S = 2
"""Allows for one lost SYN. The broker's kernel answers it, whatever the load; TLS and AMQP keep their 5 s."""


def switch_when_aborted(module: Any) -> None:
    ensure: Callable[..., Any] = module.Connection._ensure_connection

    def ensure_or_switch(connection: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return ensure(connection, *arguments, **options)
        except Exception:
            connection.maybe_switch_next()
            raise

    module.Connection._ensure_connection = ensure_or_switch


def shorten_tcp_connect(module: Any) -> None:
    connect: Callable[..., None] = module._AbstractTransport._connect

    def connect_briefly(transport: Any, host: str, port: int, timeout: "float | None") -> None:
        connect(transport, host, port, min(timeout or TCP_CONNECT_S, TCP_CONNECT_S))

    module._AbstractTransport._connect = connect_briefly


after_import("kombu.connection", switch_when_aborted)
after_import("amqp.transport", shorten_tcp_connect)
