"""Runs on a controller for bench_tokens.py: a Keystone and a keystonemiddleware with a memcached of their own.

Reads {users, service, lifetimes, seconds}. Prints the requests, CPU seconds and SQL statements of each kind of request.
"""

import json
import os
import runpy
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections import Counter
from importlib import import_module
from pathlib import Path
from typing import Any
from wsgiref.simple_server import WSGIRequestHandler, make_server

request: Any = json.load(sys.stdin)
totals: dict[str, Any] = {"logins": Counter(), "validations": Counter()}
statements = Counter[str]()


class Quiet(WSGIRequestHandler):
    def log_message(self, format: str, *args: Any) -> None:
        pass


def keystone(folder: str, memcached: str) -> str:
    """Starts it, and returns its URL."""

    def measured(environ: Any, start_response: Any) -> Any:
        began = time.thread_time()
        statements.clear()
        body = [*application(environ, start_response)]
        kind = "logins" if environ["REQUEST_METHOD"] == "POST" else "validations"
        totals[kind].update(requests=1, cpu_s=time.thread_time() - began, queries=statements["all"])
        return body

    server = make_server("127.0.0.1", 0, measured, handler_class=Quiet)
    url = f"http://127.0.0.1:{server.server_port}"
    seconds = request["lifetimes"]
    sections = (f"[{name}]\ncache_time = {seconds[name]}\n" for name in seconds.keys() - {"cache", "client"})
    Path(folder, "own.conf").write_text(
        f"[DEFAULT]\npublic_endpoint = {url}\n"
        f"[cache]\nmemcache_servers = {memcached}\nexpiration_time = {seconds['cache']}\n{''.join(sections)}"
    )
    os.environ["OS_KEYSTONE_CONFIG_FILES"] = f"/etc/keystone/keystone.conf;{folder}/own.conf"
    application = runpy.run_path("/usr/local/lib/fournines/keystone_public.py")["application"]
    sqlalchemy: Any = import_module("sqlalchemy")
    sqlalchemy.event.listen(sqlalchemy.Engine, "before_cursor_execute", lambda *_: statements.update(all=1))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"{url}/v3"


def log_in(url: str, account: Any) -> str:
    domain = {"name": "Default"}
    user = {"name": account["username"], "domain": domain, "password": account["password"]}
    scope = {"project": {"name": account["project_name"], "domain": domain}}
    body = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": scope}}
    call = urllib.request.Request(f"{url}/auth/tokens", json.dumps(body).encode(), {"Content-Type": "application/json"})  # noqa: S310
    with urllib.request.urlopen(call, timeout=60) as response:  # noqa: S310
        return response.headers["X-Subject-Token"]


def load(url: str, memcached: str) -> None:
    lifetime = request["lifetimes"]["client"]
    service = log_in(url, request["service"])
    options = {"memcached_servers": memcached, "token_cache_time": lifetime, "www_authenticate_uri": url}
    api: Any = import_module("keystonemiddleware.auth_token").AuthProtocol(
        None, {"auth_type": "admin_token", "endpoint": url, "token": service, **options}
    )
    api._token_cache.initialize({})
    tokens = [log_in(url, user) for user in request["users"]]
    # The first entries expire evenly over one lifetime, as they do in a cloud that has run for long.
    for number, token in enumerate(tokens):
        api._token_cache._cache_time = 1 + int(lifetime * (number + 0.5) / len(tokens))
        api.fetch_token(token)
    api._token_cache._cache_time = lifetime
    for each in totals.values():
        each.clear()
    began = time.monotonic()
    for second in range(1, request["seconds"] + 1):
        time.sleep(max(0, began + second - time.monotonic()))
        for token in tokens:
            api.fetch_token(token)
        log_in(url, request["users"][0])


def main() -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = str(free.getsockname()[1])
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen(["memcached", "-l", "127.0.0.1", "-p", port]) as cache,
    ):
        try:
            load(keystone(folder, f"127.0.0.1:{port}"), f"127.0.0.1:{port}")
        finally:
            cache.terminate()
    print(json.dumps(totals))


if __name__ == "__main__":
    main()
