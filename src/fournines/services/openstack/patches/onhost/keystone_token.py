"""Keeps each request's token apart in a Keystone with several threads.

Keystone 27.0's AuthContextMiddleware stores the validated token on itself, and all threads share it. A request can so
continue with the token of a concurrent one: its domain, its trust, and the roles that it may delegate. Tempest's
application credential tests show it: a member's request fails because of an administrator's roles.
"""

import threading
from typing import Any


def isolate_token(middleware: Any) -> None:
    """Makes the attribute `token` of that class thread-local."""
    local = threading.local()

    def store(_: object, token: object) -> None:
        local.token = token

    middleware.token = property(lambda _: getattr(local, "token", None), store)
