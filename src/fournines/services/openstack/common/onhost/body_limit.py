"""WSGI middleware that limits the size of a request to an API.

WebOb copies a whole body to a temporary file before an API reads it, and only some APIs have a limit of their own.
"""

import json
import re
from collections.abc import Callable
from importlib import import_module
from typing import Any

_CHUNK = 1 << 16


class LimitedInput:
    """A body of unknown length. It is read only on demand, so that a slow stranger holds no thread."""

    def __init__(self, stream: Any, limit: int) -> None:
        self._stream = stream
        self._limit = limit
        self._count = 0

    def read(self, size: "int | None" = -1) -> bytes:
        if size is None or size < 0:
            return b"".join(iter(lambda: self.read(_CHUNK), b""))
        data: bytes = self._stream.read(size)
        self._count += len(data)
        if self._count > self._limit:
            raise import_module("webob.exc").HTTPRequestEntityTooLarge(explanation=_reason(self._limit))
        return data


def limit_bodies(application: Any, limit: int, streamed: str = "") -> "Callable[..., Any]":
    """`streamed`: a pattern for the `METHOD PATH` of the requests that the application does not buffer."""

    def limited(environ: "dict[str, Any]", start: Any) -> Any:
        if re.fullmatch(streamed, f"{environ['REQUEST_METHOD']} {environ.get('PATH_INFO')}"):
            return application(environ, start)
        if int(environ.get("CONTENT_LENGTH") or 0) > limit:
            body = json.dumps({"error": {"code": 413, "message": _reason(limit)}}).encode()
            headers = [("Content-Type", "application/json"), ("Content-Length", str(len(body)))]
            start("413 Request Entity Too Large", headers)
            return [body]
        if "HTTP_TRANSFER_ENCODING" in environ:
            environ["wsgi.input"] = LimitedInput(environ["wsgi.input"], limit)
            if streamed:
                # Glance would copy a `chunked` body from uWSGI to a file, past that limit, and only then refuse it.
                environ["HTTP_TRANSFER_ENCODING"] = "identity"
        return application(environ, start)

    return limited


def _reason(limit: int) -> str:
    return f"The request is larger than {limit} bytes."
