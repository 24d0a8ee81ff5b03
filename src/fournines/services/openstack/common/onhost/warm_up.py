"""Loads an API's unmodified WSGI script, and sends it one warm-up request before uWSGI accepts clients.

Neutron and Cinder load their policy during the first request without a lock, so a concurrent request finds no rules and
is refused. The first request also opens connections and maps tables, which takes seconds on a freshly booted
controller. The uWSGI option `first` holds the request as `METHOD PATH [BODY]`. A request without a body carries a token
of the service user.
"""

import runpy
import threading
from importlib import import_module
from io import BytesIO
from typing import Any
from wsgiref.util import setup_testing_defaults

from fournines.services.openstack.common.onhost.body_limit import limit_bodies
from fournines.services.openstack.common.onhost.work_markers import mark_requests

TIMEOUT_S = 20.0
"""The request may need something that is still down, such as the database after a cold start of the whole cloud."""


def token() -> str:
    loading, session, config = map(import_module, ("keystoneauth1.loading", "keystoneauth1.session", "oslo_config.cfg"))
    group = "keystone_authtoken"
    user = loading.load_auth_from_conf_options(config.CONF, group)
    return session.Session(user, verify=config.CONF[group].cafile, timeout=TIMEOUT_S).get_token()


def send(application: Any, method: str, path: str, body: str = "") -> None:
    results: list[str] = []

    def start(status: str, *_: Any) -> None:
        results.append(status)

    try:
        environ: dict[str, Any] = {"REQUEST_METHOD": method, "SCRIPT_NAME": "", "PATH_INFO": path}
        if body:
            environ |= {"CONTENT_TYPE": "application/json", "CONTENT_LENGTH": str(len(body.encode()))}
        else:
            environ["HTTP_X_AUTH_TOKEN"] = token()
        setup_testing_defaults(environ)
        environ["wsgi.input"] = BytesIO(body.encode())
        for _ in application(environ, start):
            pass
    except Exception as error:
        results.append(f"{type(error).__name__}: {error}")
    print(f"warm-up request {method} {path}: {results[-1]}", flush=True)


def load() -> Any:
    """The WSGI application of the script that the uWSGI option `application` names."""
    uwsgi: Any = import_module("uwsgi")
    application: Any = runpy.run_path(uwsgi.opt["application"].decode(), run_name="application")["application"]
    if "first" in uwsgi.opt:
        request = uwsgi.opt["first"].decode().split(" ", 2)
        thread = threading.Thread(target=send, args=(application, *request), daemon=True)
        thread.start()
        thread.join(TIMEOUT_S)
    if "body-limit" in uwsgi.opt:
        application = limit_bodies(application, int(uwsgi.opt["body-limit"]), uwsgi.opt.get("streamed", b"").decode())
    return mark_requests(application)
