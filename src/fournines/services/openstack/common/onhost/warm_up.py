"""Loads an API's own WSGI script, unchanged, and sends it one request before uWSGI lets clients in.

Neutron and Cinder load their policy during the first request, without a lock: a second thread finds no rules meanwhile,
and refuses its request. The first request also opens connections and maps tables, which takes seconds on a controller
that has just booted. `first` in uWSGI's file is the request, as METHOD PATH [BODY]. Without a body it carries a token
of the service's own user.
"""

import runpy
import threading
from importlib import import_module
from io import BytesIO
from typing import Any
from wsgiref.util import setup_testing_defaults

BOUND_S = 20.0
"""The answer may need who is not there yet, such as the database of a cloud that was switched on as a whole."""


def token() -> str:
    loading, session, config = map(import_module, ("keystoneauth1.loading", "keystoneauth1.session", "oslo_config.cfg"))
    group = "keystone_authtoken"
    user = loading.load_auth_from_conf_options(config.CONF, group)
    return session.Session(user, verify=config.CONF[group].cafile, timeout=BOUND_S).get_token()


def ask(application: Any, method: str, path: str, body: str = "") -> None:
    said: list[str] = []

    def start(status: str, *_: Any) -> None:
        said.append(status)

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
        said.append(f"{type(error).__name__}: {error}")
    print(f"asked itself {method} {path}: {said[-1]}", flush=True)


def load() -> Any:
    """The WSGI application of the script that `application` in uWSGI's file names."""
    uwsgi: Any = import_module("uwsgi")
    application: Any = runpy.run_path(uwsgi.opt["application"].decode(), run_name="application")["application"]
    if "first" in uwsgi.opt:
        request = uwsgi.opt["first"].decode().split(" ", 2)
        asking = threading.Thread(target=ask, args=(application, *request), daemon=True)
        asking.start()
        asking.join(BOUND_S)
    return application
