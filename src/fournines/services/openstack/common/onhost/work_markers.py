"""Marks the requests that a process is working on, for `recovery_agent.py`.

A marker is an open memfd. It can be read from outside while the process is frozen, and vanishes with the process.
"""

import os
import time
from collections.abc import Callable
from typing import Any

MARKER = "fournines-work"
TRACKED, WORK, POST = "tracked", "work", "post"
"""The kinds of marker: the process marks its work; a request; an HTTP request that may create a resource."""


def mark(kind: str, text: object = "") -> int:
    """Returns the descriptor to close. `text` contains the IDs of the request's resources."""
    marker = os.memfd_create(MARKER)
    os.write(marker, f"{kind} {time.monotonic()} {text}".encode(errors="replace"))
    return marker


def mark_requests(application: Any) -> "Callable[..., Any]":
    """WSGI middleware. OpenStack's APIs finish a change before they return the response's iterator."""

    def marked(environ: "dict[str, Any]", start: Any) -> Any:
        if (method := environ["REQUEST_METHOD"]) in ("GET", "HEAD", "OPTIONS"):
            return application(environ, start)
        marker = mark(POST if method == "POST" else WORK, environ.get("PATH_INFO"))
        try:
            return application(environ, start)
        finally:
            os.close(marker)

    return marked
