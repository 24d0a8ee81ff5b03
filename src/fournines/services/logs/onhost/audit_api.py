"""WSGI middleware that logs each change, login and read of a secret as a CADF event.

keystonemiddleware's audit filter would log query strings, trusts a client's X-Forwarded-For, misses rejected tokens,
and has no maps for half of the APIs. This one copies only named fields: never a header, a query string or a body.
"""

import contextlib
import json
import re
import runpy
import syslog
from collections.abc import Callable, Iterable
from importlib import import_module
from io import BytesIO
from typing import Any

from fournines.services.logs.onhost.cadf import PRIORITY, event

_ACTIONS = {"POST": "create", "DELETE": "delete", "GET": "read"}
_LOGIN = re.compile(r"/v3/(auth/tokens|ec2tokens|s3tokens)/?$")
_FEDERATED = re.compile(r"/v3/(auth/)?OS-FEDERATION/identity_providers/[^/]+/protocols/[^/]+/(auth|websso)$")
_NAMED_ACTION = re.compile(r"/actions?/?$")
_SECRET = re.compile(r"/v1/secrets/.")
_TOKEN = re.compile(r"gAAAAA[\w=-]+")
_MAX_BODY = 1 << 20


def audited(application: Any, service: str, log: "Callable[[str], None]") -> "Callable[..., Iterable[bytes]]":
    def handle(environ: "dict[str, Any]", start: Any) -> "Iterable[bytes]":
        method, path = environ["REQUEST_METHOD"], environ.get("PATH_INFO", "")
        harmless = method in ("GET", "HEAD", "OPTIONS") and not (_SECRET.match(path) or _FEDERATED.match(path))
        if "REMOTE_ADDR" not in environ or harmless:
            return application(environ, start)
        # HAProxy appends the last address.
        address = environ.get("HTTP_X_FORWARDED_FOR", environ["REMOTE_ADDR"]).rpartition(",")[2].strip()
        request = _peek(environ) if _LOGIN.match(path) or _NAMED_ACTION.search(path) else None
        response: dict[str, Any] = {"status": "500", "headers": {}, "body": b""}

        def started(status: str, headers: "list[tuple[str, str]]", *more: Any) -> Any:
            response.update(status=status[:3], headers={name.lower(): value for name, value in headers})
            return start(status, headers, *more)

        body: Any = ()
        try:
            # Buffered, so that the event is logged even if the client has left. These responses are small.
            body = application(environ, started)
            response["body"] = b"".join(body)
            return [response["body"]]
        finally:
            log(_event(service, method, path, address, environ, request, response))
            getattr(body, "close", lambda: None)()

    return handle


def _event(service: str, method: str, path: str, address: str, environ: Any, request: Any, response: Any) -> str:
    action, target = _ACTIONS.get(method, "update"), _TOKEN.sub("***", path)[:300]
    token = _at(environ, "keystone.token_info", "token")
    answer = _parsed(response["body"]) if method == "POST" else None
    user, more = _at(token, "user"), {"requestPath": target}
    if method == "POST" and _LOGIN.match(path):
        action, token, claimed = "authenticate", _at(answer, "token"), _at(request, "auth", "identity")
        user = _at(token, "user") or _at(claimed, "password", "user") or _at(claimed, "application_credential")
    elif _FEDERATED.match(path):
        # A browser gets a page, which does not name the user.
        action = "authenticate"
        user = _at(_parsed(response["body"]), "token", "user") or {"name": environ.get("REMOTE_USER")}
    elif _NAMED_ACTION.search(path):
        action = f"update/{_first_key(request)}"
    else:
        target = _text(answer, "id") or _text(answer, _first_key(answer), "id") or _text(answer, "secret_ref") or target
    initiator = {
        "id": _text(user, "id"),
        "name": _text(user, "name"),
        "project_id": _text(token, "project", "id"),
        "request_id": _text(response, "headers", "x-openstack-request-id"),
        "host": {"address": address[:64]},
    }
    outcome = "success" if response["status"] < "400" else "failure"
    reason = {"reasonType": "HTTP", "reasonCode": response["status"]}
    return event(
        action, outcome, {key: it for key, it in initiator.items() if it}, service, target, reason=reason, **more
    )


def _peek(environ: "dict[str, Any]") -> Any:
    length = environ.get("CONTENT_LENGTH", "")
    if not (length.isdecimal() and int(length) <= _MAX_BODY):
        return None
    body = environ["wsgi.input"].read(int(length))
    environ["wsgi.input"] = BytesIO(body)
    return _parsed(body)


def _parsed(body: bytes) -> Any:
    with contextlib.suppress(ValueError, RecursionError):
        return json.loads(body)


def _at(value: Any, *keys: str) -> Any:
    for key in keys:
        value = value.get(key) if hasattr(value, "get") else None
    return value


def _text(value: Any, *keys: str) -> str:
    """Short enough that no client can make the event exceed a log line."""
    return found[:128] if isinstance(found := _at(value, *keys), str) else ""


def _first_key(value: Any) -> str:
    return next(iter(value), "")[:64] if hasattr(value, "get") else ""


if __name__ == "application":
    _options: Any = import_module("uwsgi").opt
    _inner = runpy.run_path(_options["audited"].decode(), run_name="application")["application"]
    application = audited(_inner, _options["audit-name"].decode(), lambda line: syslog.syslog(PRIORITY, line))
