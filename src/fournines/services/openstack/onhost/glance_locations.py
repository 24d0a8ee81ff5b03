"""WSGI middleware that shows images' locations only to administrators and services (OSSN-0090).

Nova and Cinder need the location to clone an image. Glance can only show it to all callers or to none, and upstream's
remedy is a second deployment.
"""

import json
import runpy
from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.glance_free_space import keep_free
from fournines.services.openstack.patches.onhost.glance_import import patch_imports

_FIELDS = ("direct_url", "locations")
_PRIVILEGED = {"HTTP_X_ROLES": "admin", "HTTP_X_SERVICE_ROLES": "service"}
"""keystonemiddleware sets these from valid tokens, after it has removed the client's own."""


def hiding_locations(application: Any) -> "Callable[..., Iterable[bytes]]":
    def handle(environ: "dict[str, Any]", start: Any) -> "Iterable[bytes]":
        held: list[Any] = []

        def started(status: str, headers: "list[tuple[str, str]]", *more: Any) -> Any:
            kind = next((value for name, value in headers if name.lower() == "content-type"), "")
            if not kind.startswith("application/json") or _is_privileged(environ):
                return start(status, headers, *more)
            held[:] = status, headers
            return None

        # Glance's applications start their response before they return. Image data stays a stream.
        body: Any = application(environ, started)
        if not held:
            return body
        try:
            text = b"".join(body)
        finally:
            getattr(body, "close", lambda: None)()
        status, headers = held
        if any(f'"{name}"'.encode() in text for name in _FIELDS):
            text = _without_locations(text)
            headers = [each for each in headers if each[0].lower() != "content-length"]
            headers.append(("Content-Length", str(len(text))))
        start(status, headers)
        return [text]

    return handle


def _is_privileged(environ: "dict[str, Any]") -> bool:
    return any(role in environ.get(key, "").lower().split(",") for key, role in _PRIVILEGED.items())


def _without_locations(text: bytes) -> bytes:
    """`text`: an image, a list of images, or another object, which has no such field at those levels."""
    found = json.loads(text)
    images: Any = found.get("images")
    # An image may have a property `images`, which is a string.
    for image in (found, *(images if hasattr(images, "append") else ())):
        for name in _FIELDS:
            image.pop(name, None)
    return json.dumps(found).encode()


if __name__ == "application":
    application = hiding_locations(runpy.run_path("/usr/bin/glance-wsgi-api", run_name="application")["application"])
    patch_imports()
    if reserve := import_module("uwsgi").opt.get("keep-free"):
        keep_free(int(reserve))
